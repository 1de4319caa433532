"""Puts off the decisions about a message of unknown size, for toxics that have a `min_size`."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

from straybit_faults.identity import matches
from straybit_faults.proxy.reader import ENDLESS, MAX_HELD, Reader
from straybit_faults.toxics import Content, Matcher
from straybit_faults.wire import Message, Part

Choose = Callable[[Reader, int, Message, int], None]
"""Lets the toxics decide about the message at a stream offset, given its size so far."""
Continue = Callable[[Reader, int, Part], None]
"""Handles the part at a stream offset."""


@dataclass(eq=False)
class _Unsized:
    """A message that is held back until it has `needed` bytes or ends, and its parts so far."""

    start: int
    message: Message
    needed: int
    parts: list[tuple[int, Part]] = field(default_factory=list)


class Sizer:
    """Measures the messages of one direction of one connection.

    The argument `fed` of its methods is the stream offset of the next byte to arrive.
    """

    def __init__(self, choose: Choose, go_on: Continue) -> None:
        self._choose = choose
        self._go_on = go_on
        self.pending: dict[Reader, _Unsized] = {}

    @property
    def barrier(self) -> int:
        """The stream offset from which bytes must be held back."""
        return min((one.start for one in self.pending.values()), default=ENDLESS)

    def begin(
        self, reader: Reader, start: int, message: Message, toxics: Iterable[Matcher]
    ) -> bool:
        """Hold a message back if it is too small so far for one of the toxics; return whether."""
        needed = _size_needed(reader.wire.name, message, toxics)
        if (message.size or 0) >= needed:
            return False
        self.pending[reader] = _Unsized(start, message, needed)
        return True

    def extend(self, reader: Reader, start: int, part: Part, fed: int) -> None:
        """Keep a part of a pending message, and decide about the message if it ends there."""
        self.pending[reader].parts.append((start, part))
        if part.last:
            self.finish(reader, fed)

    def measure(self, fed: int, *, is_final: bool = False) -> None:
        """Decide about the messages that are large enough by now, or about all."""
        for reader, unsized in tuple(self.pending.items()):
            has_no_end = reader.wire.anywhere
            if is_final or has_no_end or self._size_so_far(reader, fed) >= unsized.needed:
                self.finish(reader, fed)

    def finish(self, reader: Reader, fed: int) -> None:
        """Decide about a pending message by its size so far, and hand over its parts."""
        size = self._size_so_far(reader, fed)
        unsized = self.pending.pop(reader)
        self._choose(reader, unsized.start, unsized.message, size)
        for start, part in unsized.parts:
            self._go_on(reader, start, part)

    def _size_so_far(self, reader: Reader, fed: int) -> int:
        end = fed if reader.at == ENDLESS else reader.at
        return end - self.pending[reader].start


def _size_needed(wire: str, message: Message, toxics: Iterable[Matcher]) -> int:
    """Return the largest `min_size` of the toxics that may count this message."""
    needed = 0
    for matcher in toxics:
        toxic: Content = matcher.attributes
        if (toxic.wire, toxic.message) != (wire, message.kind):
            continue
        if toxic.identity is None or matches(toxic.identity, message.identity or ""):
            needed = max(needed, toxic.min_size or 0)
    return min(needed, MAX_HELD)
