"""The writes to a replicated system, and the values that each server may hold as a result; pure.

Theory of operation.
Servers apply writes in order, and no write repeats an earlier one.
So the newest write that a server holds shows how far it has got.
If it lacks an earlier write, it is wrong. If it lacks only later ones, it is late.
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
        applied = {ClientWrite(key, stored.value, True) for key, stored in held.items()}
        return max((number for number, write in enumerate(self, 1) if write in applied), default=0)

    def compare(self, held: Contents) -> dict[str, str]:
        """Return what is wrong at a server, by key, as in `99.99 instead of 19.99`."""
        position = self.position(held)
        due = {write.key: write.value for write in self[:position] if write.is_acknowledged}
        possible = {
            (write.key, write.value)
            for index, write in enumerate(self)
            if index >= position or not write.is_acknowledged
        }

        wrong = {}
        for key in (*held, *due):
            value = held[key].value if key in held else None
            if value != due.get(key) and (key, value) not in possible:
                wrong[key] = f"{_format_value(value)} instead of {_format_value(due.get(key))}"
        return wrong


def compare_stamps(held: Contents, everywhere: list[Contents]) -> dict[str, str]:
    """Return the stamps at a server that differ from those of the same value on most servers."""
    wrong = {}
    for key, (value, stamp) in held.items():
        copies = [contents[key] for contents in everywhere if key in contents]
        stamps = Counter(copy.stamp for copy in copies if copy.value == value)
        majority, count = stamps.most_common(1)[0]
        if count > stamps[stamp]:
            wrong[key] = f"{value} with {stamp} instead of {majority}"
    return wrong


def _format_value(value: str | None) -> str:
    if value is None:
        return "nothing"
    if value and value.isprintable():
        return value
    return ascii(value)
