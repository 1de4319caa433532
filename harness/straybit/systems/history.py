"""The writes to a replicated system, and the values that each server may hold as a result; pure.

Theory of operation.
Servers apply writes in order, and no write repeats an earlier one.
So the newest write that a server holds tells
how far it has got. If it lacks a write from before that one, it is wrong;
if it lacks only later ones, it is late.
No clock is involved, so a slow machine cannot make a server look wrong.
A write that was not acknowledged may be applied at any time, or never.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import NamedTuple


class StoredValue(NamedTuple):
    """A value, and what the system added to it, such as a revision.

    All servers must have the same `stamp`.
    """

    value: str
    stamp: str = ""


class ClientWrite(NamedTuple):
    """A write; the value None deletes the key."""

    key: str
    value: str | None
    is_acknowledged: bool


Contents = Mapping[str, StoredValue]


class History(list[ClientWrite]):
    """All writes, in order."""

    def position(self, held: Contents) -> int:
        """Return the number of writes up to the newest acknowledged one that a server holds."""
        there = {ClientWrite(key, stored.value, True) for key, stored in held.items()}
        return max((number for number, write in enumerate(self, 1) if write in there), default=0)

    def compare(self, held: Contents) -> dict[str, str]:
        """Return what is wrong at a server, by key, as in `99.99 instead of 19.99`."""
        position = self.position(held)
        due = {write.key: write.value for write in self[:position] if write.is_acknowledged}
        possible = {
            write[:2]
            for at, write in enumerate(self)
            if at >= position or not write.is_acknowledged
        }
        found = {key: held[key].value if key in held else None for key in (*held, *due)}
        return {
            key: f"{_show(value)} instead of {_show(due.get(key))}"
            for key, value in found.items()
            if value != due.get(key) and (key, value) not in possible
        }


def compare_stamps(held: Contents, everywhere: list[Contents]) -> dict[str, str]:
    """Return the stamps at a server that differ from those of the same value on most servers."""
    found = {}
    for key, (value, stamp) in held.items():
        stamps = Counter(
            one[key].stamp for one in everywhere if key in one and one[key].value == value
        )
        ((usual, count),) = stamps.most_common(1)
        if count > stamps[stamp]:
            found[key] = f"{value} with {stamp} instead of {usual}"
    return found


def _show(value: str | None) -> str:
    return "nothing" if value is None else value if value.isprintable() and value else ascii(value)
