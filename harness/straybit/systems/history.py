"""The writes to a replicated system, and the values that each server may hold as a result.

Theory of operation.
Servers apply writes in order, and no write repeats an earlier one.
So the newest write that a server holds shows the server's position in the history.
A server that lacks an earlier write is wrong. A server that lacks only later writes is lagging.
No clock is involved, so a slow machine cannot make a server look wrong.
A write that was not acknowledged may be applied at any time, or never.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import NamedTuple


class StoredValue(NamedTuple):
    """A value and its metadata.

    `stamp` is metadata that the system adds, such as a revision. All servers must agree on it.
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
        """Return the 1-based number of the newest acknowledged write in `held`, or 0 if none is."""
        applied = {
            ClientWrite(key, stored.value, is_acknowledged=True) for key, stored in held.items()
        }
        return max((number for number, write in enumerate(self, 1) if write in applied), default=0)

    def compare(self, held: Contents) -> dict[str, str]:
        """Describe each wrong value in `held`, by key, as in `99.99 instead of 19.99`."""
        position = self.position(held)
        expected = {write.key: write.value for write in self[:position] if write.is_acknowledged}
        possible = {
            (write.key, write.value)
            for index, write in enumerate(self)
            if index >= position or not write.is_acknowledged
        }

        wrong = {}
        for key in (*held, *expected):
            value = held[key].value if key in held else None
            if value != expected.get(key) and (key, value) not in possible:
                wrong[key] = f"{_format_value(value)} instead of {_format_value(expected.get(key))}"
        return wrong


def compare_stamps(held: Contents, everywhere: list[Contents]) -> dict[str, str]:
    """Describe each stamp in `held` that differs from the majority's stamp for the same value.

    `everywhere` has the contents of all servers.
    """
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
