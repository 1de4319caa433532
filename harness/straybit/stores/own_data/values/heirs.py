"""Find the columns that have got the values which another column lacks after an update.

Theory of operation.
Only what a column has *gained* counts, so a value that a history table always had is still lost.
A long value is recognised anywhere. A number or a short text is in many columns by chance,
so it needs more evidence: a related table, the same name, or many different values.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property

from straybit.stores.own_data.values.bags import Bag, split_work
from straybit.stores.own_data.values.inventory import Address, Inventory
from straybit.stores.own_data.values.roles import Role
from straybit.stores.own_data.values.tables import Table

MIN_VARIETY = 5
"""So many different short values are in no related column by chance."""

Bags = Mapping[Address, Bag]


@dataclass(frozen=True)
class Overlaps:
    """How many different values each old and each new bag has, and how many each pair shares."""

    old: Counter[Address] = field(default_factory=Counter)
    new: Counter[Address] = field(default_factory=Counter)
    shared: dict[Address, Counter[Address]] = field(default_factory=lambda: defaultdict(Counter))

    @classmethod
    def of(cls, old: Bags, new: Bags) -> Overlaps:
        """Compare each `old` bag with each `new` one."""
        overlaps = cls()
        for slices in split_work([*old.values(), *new.values()]) if old and new else ():
            wanted = {address: bag.read_set(slices) for address, bag in old.items()}
            overlaps.old.update({address: len(digests) for address, digests in wanted.items()})
            for heir, bag in new.items():
                offered = bag.read_set(slices)
                overlaps.new[heir] += len(offered)
                for address, digests in wanted.items():
                    if count := len(digests & offered):
                        overlaps.shared[address][heir] += count
        return overlaps


class Heirs:
    """Knows what is `missing` at each address of the user's data, and what others have `gained`."""

    def __init__(self, before: Inventory, after: Inventory) -> None:
        self._before = before
        self._after = after
        self.missing: dict[Address, Bag] = {}
        for address, values in before.values.items():
            is_compared = values.is_owed and not after.why_unread(address.table)
            if is_compared and (bag := values.bag.minus(after.bag_at(address))):
                self.missing[address] = bag
        self.gained: dict[Address, Bag] = {}
        for address, values in after.values.items() if self.missing else ():
            if not self._may_have_gained(address):
                continue
            if bag := values.bag.minus(before.bag_at(address)):
                self.gained[address] = bag
        self._overlaps = Overlaps.of(self.missing, self.gained)

    def _may_have_gained(self, address: Address) -> bool:
        """Sizes show without another read that a column has only lost values."""
        if self._before.why_unread(address.table):
            return False
        kept = self._before.bag_at(address).size - self.missing.get(address, Bag()).size
        return address not in self.missing or self._after.bag_at(address).size > kept

    def of(self, address: Address) -> list[Address]:
        """Return the heirs of an address, the one with the most values first."""
        candidates = self._overlaps.shared[address].most_common()
        return [heir for heir, _ in candidates if self._is_heir(address, heir)]

    def _is_heir(self, address: Address, heir: Address) -> bool:
        if (address.table, address.column) == (heir.table, heir.column):
            return True
        if not self._shares_enough(address, heir):
            return False
        values = self._before.values[address]
        if values.are_distinctive:
            return True
        is_same_name = _name_of(address) == _name_of(heir)
        if self._after.values[heir].role is Role.KEY and not is_same_name:
            return False  # the numbers from 1 to n include any small number

        overlaps = self._overlaps
        variety = overlaps.shared[address][heir]
        is_copy = self.missing[address] == self.gained[heir]
        if heir.table in self._related[address.table]:
            has_same_choices = overlaps.old[address] == variety == overlaps.new[heir] > 1
            return is_same_name or is_copy or has_same_choices or variety >= MIN_VARIETY
        has_all_words = not values.are_numbers and variety == overlaps.old[address] > 1
        return has_all_words or (is_copy and (is_same_name or variety >= MIN_VARIETY))

    def _shares_enough(self, address: Address, heir: Address) -> bool:
        """A few common values are chance, and so are those of a column that another has filled."""
        overlaps = self._overlaps
        shared = overlaps.shared[address][heir]
        if shared == overlaps.old[address]:
            return True
        if shared < overlaps.new[heir] == self._largest_shares[heir]:
            return False
        return 2 * shared >= min(overlaps.old[address], overlaps.new[heir])

    @cached_property
    def _largest_shares(self) -> Counter[Address]:
        """The most different values that each heir has from any one address."""
        largest = Counter[Address]()
        for shares in self._overlaps.shared.values():
            largest |= shares
        return largest

    @cached_property
    def _related(self) -> dict[Table, set[Table]]:
        """The tables that may have got the rows of each table with missing values."""
        related = {address.table: {address.table} for address in self.missing}
        for address in self.missing:
            if self._before.values[address].are_distinctive:
                heirs = self._overlaps.shared[address]
                tables = (one.table for one in heirs if self._shares_enough(address, one))
                related[address.table].update(tables)
        new_tables = [table for table in self._after.tables if table not in self._before.tables]
        for table in related.keys() - self._after.tables.keys():
            related[table].update(one for one in new_tables if self._looks_renamed(table, one))
        return related

    def _looks_renamed(self, old: Table, new: Table) -> bool:
        before, after = self._before.tables[old], self._after.tables[new]
        has_same_columns = before.columns <= after.columns
        return old.short_name == new.short_name or has_same_columns or before.rows == after.rows

    def successor_of(self, table: Table) -> Table | None:
        """Return the table that has the rows of one with missing values now, if there is any."""
        if table in self._after.tables:
            return table
        return self._successors.get(table)

    @cached_property
    def _successors(self) -> dict[Table, Table]:
        """The successor of a table has got the most of its values, as far as its rows go."""
        votes: dict[Table, Counter[Table]] = defaultdict(Counter)
        for address, bag in self.missing.items():
            for heir in self.of(address):
                if heir.table in self._after.tables:
                    votes[address.table][heir.table] += min(bag.size, self.gained[heir].size)
        return {table: counts.most_common(1)[0][0] for table, counts in votes.items()}


def _name_of(address: Address) -> str:
    """Return the name of a column or a key, without the difference of `user_id` and `userId`."""
    return (address.key or address.column).replace("_", "").lower()
