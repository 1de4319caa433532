"""The writes to a replicated system, and how far each server has applied them.

Theory of operation.
Servers apply writes in order, and no write repeats an earlier one.
So the newest write that a server holds shows the server's position in the history.
The ledger judges its contents like a read that began just after that write,
so a server that lacks only later writes is lagging, and not wrong.
No clock is involved, so a slow machine cannot make a server look wrong.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from typing import NamedTuple

from straybit.chaos.checkers.register import ReadVerdict
from straybit.search.ledger import Ledger


class StoredValue(NamedTuple):
    """A value and its metadata.

    `stamp` is metadata that the system adds, such as a revision. All servers must agree on it.
    """

    value: str
    stamp: str = ""


Contents = Mapping[str, StoredValue]


class History:
    """Writes that follow each other. A position is a `mark` of the `ledger`."""

    def __init__(self) -> None:
        self.ledger = Ledger()
        self._positions: dict[tuple[str, str | None], int] = {}

    def record(self, key: str, value: str | None, send: Callable[[str, str | None], None]) -> None:
        """Send a write, which is acknowledged unless `send` raises. None deletes the key."""
        write = self.ledger.begin(key, _encode(value))
        send(key, value)
        self.ledger.ack(write)
        self._positions[key, value] = self.ledger.mark()

    def position(self, held: Contents) -> int:
        """Return the position of the newest acknowledged write in `held`, or 0 if there is none."""
        positions = (self._positions.get((key, stored.value), 0) for key, stored in held.items())
        return max(positions, default=0)

    def compare(self, held: Contents) -> dict[str, str]:
        """Describe each wrong value in `held`, by key, as in `99.99 instead of 19.99`."""
        position = self.position(held)
        latest = dict(write for write, at in self._positions.items() if at <= position)
        wrong = {}
        for key in dict.fromkeys((*held, *latest)):
            value = held[key].value if key in held else None
            if self.ledger.check(key, _encode(value), position) is not ReadVerdict.RIGHT:
                wrong[key] = f"{_format_value(value)} instead of {_format_value(latest.get(key))}"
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


def _encode(value: str | None) -> bytes | None:
    return None if value is None else value.encode(errors="surrogatepass")


def _format_value(value: str | None) -> str:
    if value is None:
        return "nothing"
    if value and value.isprintable():
        return value
    return ascii(value)
