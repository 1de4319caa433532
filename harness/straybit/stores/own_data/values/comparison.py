"""Compare the values of an application after an update with its baseline."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from msgspec.structs import replace

from straybit.chaos.history.own_data import EMPTIED_SHARE
from straybit.chaos.history.values import ColumnLoss, DatabaseValues, HiddenValues
from straybit.stores.own_data.values.baseline import Baseline
from straybit.stores.own_data.values.inventory import Address, Inventory
from straybit.stores.own_data.values.losses import Whereabouts, trace_values
from straybit.stores.own_data.values.pages import PageText, find_hidden, locate_pieces
from straybit.stores.own_data.values.roles import is_record_of_framework
from straybit.stores.own_data.values.tables import Database
from straybit.stores.own_data.values.times import find_lost_times
from straybit.stores.own_data.values.twins import find_twins, looks_abandoned


class PageViews(NamedTuple):
    """One page of a `service`, as it was at rest `before` an update, and `after` it."""

    service: str
    page: str
    before: PageText
    after: PageText


@dataclass(frozen=True, kw_only=True)
class ValueComparison:
    """A comparison with the inventory `after` an update, `elapsed_s` after the baseline.

    `written` are the databases that the new version is known to use.
    """

    baseline: Baseline
    after: Inventory
    elapsed_s: float = 0.0
    written: Collection[Database] = ()
    pages: Sequence[PageViews] = ()

    @property
    def _before(self) -> Inventory:
        return self.baseline.inventory

    @property
    def may_be_routine(self) -> bool:
        """Whether any values are missing that a mere restart may replace, too."""
        results = (one for one in self.results.values() if not one.is_emptied)
        return any(not (loss.is_cut or loss.is_dropped) for one in results for loss in one.losses)

    @cached_property
    def results(self) -> dict[Database, DatabaseValues]:
        """What has become of each database of the baseline."""
        results = {}
        for database in self._before.databases:
            result = self._summarize(database, self._live, self._whereabouts)
            if twins := self._twins[database]:
                result = self._consider_twins(database, result, twins)
            shown = self._shown[database]
            hidden = tuple(one for one in shown if one.count)
            results[database] = replace(
                result, shown=sum(one.total for one in shown), hidden=hidden
            )
        return results

    def find_destination(self, database: Database) -> Database | None:
        """Return the other database that has got most of the values of one, if there is any."""
        moved = Counter[Database]()
        for address, found in self._whereabouts.items():
            if address.table.database == database and found.heirs:
                moved[found.heirs[0].table.database] += found.moved
        total = sum(self._list_owed(database).values())
        others = (one for one, count in moved.items() if one != database and 2 * count > total)
        return next(others, None)

    @cached_property
    def _twins(self) -> dict[Database, list[Database]]:
        return {one: find_twins(one, self._before, self.after) for one in self._before.databases}

    @cached_property
    def _live(self) -> Inventory:
        return self.after.without(twin for twins in self._twins.values() for twin in twins)

    @cached_property
    def _whereabouts(self) -> dict[Address, Whereabouts]:
        return trace_values(self._before, self._live)

    def _consider_twins(
        self, database: Database, result: DatabaseValues, twins: Sequence[Database]
    ) -> DatabaseValues:
        """Judge the best twin instead of a database that the application seems to have left."""
        if result.is_emptied:
            return replace(result, twin=_name_beside(twins[0], database))
        shown = self._shown[database]
        is_read = bool(shown) and not any(one.count for one in shown)
        is_used = database in self.written or result.losses
        if is_used or not looks_abandoned(database, self._before, self.after):
            return result
        outcomes = []
        for twin in twins:
            view = self.after.with_successor(database, twin)
            outcome = self._summarize(database, view, trace_values(self._before, view))
            name = _name_beside(twin, database)
            outcomes.append(replace(outcome, twin=name, is_abandoned=True))
        best = min(outcomes, key=lambda one: one.lost)
        return best if best.losses and not (best.is_emptied and is_read) else result

    def _list_owed(self, database: Database) -> dict[Address, int]:
        """Return the number of compared values at each address of a database."""
        return {
            address: values.bag.size
            for address, values in self._before.values.items()
            if address.table.database == database and values.is_owed
            if not self.after.why_unread(address.table)
        }

    def _summarize(
        self, database: Database, after: Inventory, whereabouts: Mapping[Address, Whereabouts]
    ) -> DatabaseValues:
        owed = self._list_owed(database)
        traced = {address: whereabouts[address] for address in owed if address in whereabouts}
        lost = {address: one for address, one in traced.items() if one.lost}
        routine = [address for address, one in lost.items() if self._is_routine(address, one)]
        harmed = {address: one for address, one in lost.items() if address not in routine}
        vacated = (address for address, one in traced.items() if one.moved)
        of_times = list(find_lost_times(database, self._before, after))
        compared = sum(owed.values()) + sum(loss.total for loss in of_times)
        result = DatabaseValues(
            name=database.name,
            compared=compared - sum(lost[address].lost for address in routine),
            moved=sum(one.moved for one in traced.values()),
            vacated=tuple(dict.fromkeys(_name_place(address, after) for address in vacated)),
            losses=(*_list_losses(harmed, owed, after), *of_times),
            restless=tuple(dict.fromkeys(map(_name_column, routine))),
        )
        has_few_rows = 2 * _count_rows(after, database) <= _count_rows(self._before, database)
        is_emptied = has_few_rows and result.lost >= EMPTIED_SHARE * result.compared > 0
        return replace(result, is_emptied=is_emptied)

    def _is_routine(self, address: Address, found: Whereabouts) -> bool:
        return not found.is_cut and found.lost <= self.baseline.count_routine(
            address, self.elapsed_s
        )

    @cached_property
    def _shown(self) -> dict[Database, list[HiddenValues]]:
        """A value that the update has lost is reported as that, and not for each page again."""
        shown = defaultdict(list)
        pieces = {piece for views in self.pages for piece in views.before.pieces}
        located = locate_pieces(pieces, self._before)
        candidates = {piece for own in located.values() for piece in own}
        kept = {piece for own in locate_pieces(candidates, self.after).values() for piece in own}
        for views in self.pages:
            for database, own in located.items():
                values = own & kept & views.before.pieces
                count = len(find_hidden(values, views.before, views.after))
                if count or any(map(views.after.shows, values)):
                    shown[database].append(
                        HiddenValues(views.service, views.page, count, len(values))
                    )
        return shown


def _list_losses(
    harmed: Mapping[Address, Whereabouts], owed: Mapping[Address, int], after: Inventory
) -> Iterator[ColumnLoss]:
    """Yield a loss for each column. The keys of its JSON may be data, so they are not named."""
    totals = Counter[Address]()
    for address, count in owed.items():
        totals[address._replace(key="")] += count
    wholly_lost = {address for address, one in harmed.items() if one.lost == owed[address]}
    with_values = {address.table for address in owed.keys() - wholly_lost}
    by_column = defaultdict(list)
    for address in harmed:
        by_column[address._replace(key="")].append(address)
    for column, addresses in by_column.items():
        yield ColumnLoss(
            table=column.table.database.name_table(column.table.name),
            column=column.column,
            count=sum(harmed[address].lost for address in addresses),
            total=totals[column],
            is_whole=wholly_lost.issuperset(addresses),
            is_cut=any(harmed[address].is_cut for address in addresses),
            is_replaced=all(after.bag_at(one).size >= owed[one] for one in addresses),
            is_dropped=not after.has_column(column),
            is_of_table=column.table not in with_values,
        )


def _count_rows(inventory: Inventory, database: Database) -> int:
    own = (table for table in inventory.tables if table.database == database)
    tables = (table for table in own if not is_record_of_framework(table.short_name))
    return sum(inventory.tables[table].rows for table in tables)


def _name_column(address: Address) -> str:
    return f"{address.table.database.name_table(address.table.name)}.{address.column}"


def _name_place(address: Address, after: Inventory) -> str:
    table = address.table
    return _name_column(address) if table in after.tables else table.database.name_table(table.name)


def _name_beside(database: Database, other: Database) -> str:
    return (
        database.name if database.owner == other.owner else f"{database.name} in {database.owner}"
    )
