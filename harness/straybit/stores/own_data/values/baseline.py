"""The values that an update owes: those that stay when there is no update."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field, replace

from straybit.stores.own_data.habits import MARGIN
from straybit.stores.own_data.values.inventory import Address, Inventory, TableFacts
from straybit.stores.own_data.values.roles import Role
from straybit.stores.own_data.values.tables import Table

RESTART_MARGIN = 2
"""The start of an update may replace this many times the values that another start replaces."""


@dataclass(frozen=True)
class Turnover:
    """How many values have left each address between two readings, and how many rows each table."""

    values: Counter[Address] = field(default_factory=Counter)
    rows: Counter[Table] = field(default_factory=Counter)

    @classmethod
    def between(cls, earlier: Inventory, later: Inventory) -> Turnover:
        """Compare two readings that have no update between them."""
        turnover = cls()
        for address, values in earlier.values.items():
            if not later.why_unread(address.table):
                gone = values.bag.minus(later.bag_at(address)).size
                turnover.values[address] = gone
                if values.role is Role.KEY and not address.key:
                    turnover.rows[address.table] = gone
        return turnover

    def at(self, address: Address) -> int:
        """Return how many values have left an address. A new row may repeat an old value."""
        return max(self.values[address], self.rows[address.table])


@dataclass(frozen=True, kw_only=True)
class Baseline:
    """The `inventory` has the values that two readings had, with `watched_s` between them."""

    inventory: Inventory
    turnover: Turnover = field(default_factory=Turnover)
    watched_s: float = 1.0
    at_restart: Turnover = field(default_factory=Turnover)
    """What a restart changes, if that has been tried."""

    @classmethod
    def of(cls, first: Inventory, second: Inventory, *, watched_s: float) -> Baseline:
        """Keep what both readings have. Anything newer comes from straybit's own traffic."""
        resting = {}
        for address, values in second.values.items():
            if first.why_unread(address.table):
                resting[address] = values
            elif bag := values.bag.minus(values.bag.minus(first.bag_at(address))):
                resting[address] = replace(values, bag=bag)
        tables = {
            table: _keep_resting_times(first.tables.get(table, facts), facts)
            for table, facts in second.tables.items()
        }
        return cls(
            inventory=replace(second, tables=tables, values=resting),
            turnover=Turnover.between(first, second),
            watched_s=watched_s,
        )

    def count_routine(self, address: Address, elapsed_s: float) -> float:
        """Return how many values an address may lose in some time without any update."""
        intervals = max(1.0, elapsed_s / self.watched_s)
        by_itself = MARGIN * intervals * self.turnover.at(address)
        by_restart = RESTART_MARGIN * self.at_restart.at(address)
        return by_itself + by_restart + self._count_expiring(address)

    def _count_expiring(self, address: Address) -> float:
        """A row may have several values at one address in JSON."""
        facts = self.inventory.tables[address.table]
        values_per_row = self.inventory.bag_at(address).size / max(1, facts.rows)
        return facts.expiring * max(1.0, values_per_row)


def _keep_resting_times(first: TableFacts, second: TableFacts) -> TableFacts:
    times = [
        column for column in second.times if second.filled[column] >= first.filled.get(column, 0)
    ]
    return second._replace(times=times)
