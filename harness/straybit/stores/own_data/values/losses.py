"""Count the values of each column that an update has moved, and those that are nowhere."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from straybit.stores.own_data.values.bags import Bag
from straybit.stores.own_data.values.heirs import Heirs, Overlaps
from straybit.stores.own_data.values.inventory import Address, Inventory
from straybit.stores.own_data.values.roles import Role

MIN_CUT_LENGTH = 4
"""A shorter value is the beginning of another by chance."""
MAX_TRIMMED = 2
"""A cut may leave white space at the end, which is no part of a value."""


@dataclass(frozen=True, kw_only=True)
class Whereabouts:
    """What has become of the values that an address no longer has."""

    moved: int
    lost: int
    heirs: Sequence[Address] = ()
    is_cut: bool = False
    """Whether a limit of length has cut them short."""


def trace_values(before: Inventory, after: Inventory) -> dict[Address, Whereabouts]:
    """Return the whereabouts for each address of the user's data that lacks any value."""
    return dict(_Tracing(before, after).trace())


class _Tracing:
    def __init__(self, before: Inventory, after: Inventory) -> None:
        self._before = before
        self._after = after
        self._heirs = Heirs(before, after)

    def trace(self) -> Iterator[tuple[Address, Whereabouts]]:
        nowhere = {address: self._find_nowhere(address) for address in self._heirs.missing}
        redundant = self._find_redundant(nowhere)
        for address, missing in self._heirs.missing.items():
            heirs = self._heirs.of(address)
            lost = 0 if address in redundant else nowhere[address].size
            found = Whereabouts(moved=missing.size - lost, lost=lost, heirs=heirs)
            if lost and self._before.values[address].role is Role.LINK:
                found = replace(found, lost=min(lost, self._count_fewer_links(address)))
            elif lost:
                found = replace(found, is_cut=self._is_cut(address, heirs))
            yield address, found

    def _find_nowhere(self, address: Address) -> Bag:
        """The table's own rows owe each duplicate. Another table may have each value only once."""
        heirs = self._heirs
        successor = heirs.successor_of(address.table)
        in_rows = [heirs.gained[one] for one in heirs.of(address) if one.table == successor]
        elsewhere = [heirs.gained[one] for one in heirs.of(address) if one.table != successor]
        return heirs.missing[address].minus(*in_rows, without=elsewhere)

    def _find_redundant(self, nowhere: dict[Address, Bag]) -> set[Address]:
        """Return the dropped columns of texts that only repeated a column of their database."""
        dropped = {
            address: bag
            for address, bag in nowhere.items()
            if bag
            and not (self._after.has_column(address) or self._before.values[address].are_numbers)
            if self._heirs.successor_of(address.table)
        }
        texts = {at: one.bag for at, one in self._after.values.items() if not one.are_numbers}
        overlaps = Overlaps.of(dropped, texts)
        redundant = set()
        for address, shares in overlaps.shared.items():
            variety = overlaps.old[address]
            holders = (other for other, shared in shares.items() if shared == variety)
            is_telling = variety > 1 or self._before.values[address].are_distinctive
            if is_telling and address.table.database in (one.table.database for one in holders):
                redundant.add(address)
        return redundant

    def _count_fewer_links(self, address: Address) -> int:
        """Rows may have new numbers, so only the amounts of links and targets are compared."""
        before, after = self._before, self._after
        amount = before.bag_at(address).size
        successor = self._heirs.successor_of(address.table)
        if successor and after.has_column(same := address._replace(table=successor)):
            old, new = before.bag_at(address), after.bag_at(same)
            return max(0, old.size - new.size, old.count_different() - new.count_different())
        new_links = (
            values.bag
            for other, values in after.values.items()
            if values.role is Role.LINK and other not in before.values
            if successor in (other.table, None) or other.table not in before.tables
        )
        return 0 if any(bag.size == amount for bag in new_links) else amount

    def _is_cut(self, address: Address, heirs: Sequence[Address]) -> bool:
        """A column was cut if its longest values are now as long as the beginning of an old one."""
        old = self._before.values[address]
        successor = self._heirs.successor_of(address.table) or address.table
        for place in [address._replace(table=successor), *heirs[:1]]:
            if (new := self._after.values.get(place)) is None or place not in self._heirs.gained:
                continue
            shortest = max(MIN_CUT_LENGTH, new.max_length - MAX_TRIMMED)
            if self._heirs.gained[place].select(old.beginnings[shortest : new.max_length + 1]):
                return not old.are_numbers
        return False
