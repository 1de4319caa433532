"""A reader, which runs a wire's parser on one direction of one connection."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from straybit_faults.proxy.predecessor import Predecessor
from straybit_faults.wire import Message, Parser, Part, Wire
from straybit_faults.wires import recognise_wire
from straybit_faults.wires.adapters import complete_parser, complete_wire

ENDLESS = 1 << 62
"""The end of a message that extends to the end of the stream, as a stream offset."""

MAX_HELD = 2_097_152
"""Maximum number of bytes of a message that are held back;
twice the size of the largest gossip frame.
"""

WINDOW = 1_024
"""Number of bytes first passed to a parser;
most messages need no more, and bulk data is not copied.
"""

WIDEST = 32_768
"""Maximum number of bytes first passed to a parser that has needed more than `WINDOW`
for the previous message.
"""

MAX_SKIMMED = 4_096
"""Maximum size of a read that a parser is asked to skim."""


class UnreadableError(Exception):
    """Raised when a wire cannot read the rest of a stream."""


class Reader:
    """Finds the messages of one wire in a stream.

    All bytes before the stream offset `at` belong to recognised messages;
    later bytes are held back until the next message is recognised.
    If the identities that the parser finds are unreliable, `unnamed` says why,
    and messages get none.
    """

    def __init__(self, wire: Wire, parser: Parser, at: int, *, unnamed: str = "") -> None:
        self._unnamed = unnamed
        self.wire = complete_wire(wire)
        self.at = at
        self.looked = at  # stream offset after the last byte that the parser was shown
        self.window = WINDOW
        self.is_late = False
        """Whether the editor has stopped waiting for the next message,
        because its rest did not arrive in time.
        """
        self.counted = 0
        """Number of messages that began while the editor had toxics."""
        self.predecessor = Predecessor()
        self.parser = complete_parser(parser)
        self._pass_over = self.parser.pass_over
        self._skim = self.parser.skim
        self.row_kinds = self.parser.row_kinds
        """The kinds of messages after which `pass_rows` may be called."""
        self._fed = at  # stream offset after the last byte that was fed
        self._head = bytearray()  # bytes from `at` on, too few to recognise the next message
        self._need = 1  # number of bytes the parser asked for
        self._wide = 0  # number of bytes that were enough for the previous message
        self._idle = 0  # number of consecutive results without any bytes

    def stop(self, reason: str) -> None:
        """Tell the parser that reading has ended, so the other direction stops relying on it."""
        self.parser.stop(reason)

    @property
    def has_part(self) -> bool:
        """Return whether a message has begun that is still too short to be recognised."""
        return bool(self._head)

    def skip(self, count: int) -> bool:
        """Skip the next bytes if they all belong to a recognised message.

        Otherwise return False.
        """
        if self._fed + count > self.at:
            return False
        self._fed += count
        return True

    @property
    def can_skim(self) -> bool:
        """Return whether the parser can skim, and the next byte begins a message."""
        return self._skim is not None and self.at == self._fed and not self.is_late

    def skim(self, data: bytes) -> bool:
        """Let the parser skim the next bytes, if it `can_skim`; return False if it declines."""
        if self._skim is None or not self._skim(data):
            return False
        self.add_skimmed(len(data))
        return True

    def add_skimmed(self, count: int) -> None:
        """Count bytes that the parser has skimmed."""
        self.at = self._fed = self._fed + count

    def unread_part(self, data: memoryview, *, is_fed: bool) -> memoryview:
        """Return the bytes of `data` from the start of the next message on, if it starts there.

        `data` is being fed, or is about to be.
        """
        index = self.at - self._fed + (len(data) if is_fed else 0)
        return data[index:] if index >= 0 and not self._head else data[:0]

    def pass_rows(
        self, data: memoryview, *, max_count: int, max_size: int, whole: bool
    ) -> tuple[int, int]:
        """Pass over rows like the latest one; return their size and number. See `BaseParser`."""
        measure = self.parser.measure_rows
        size, count = measure(data, max_count=max_count, max_size=max_size, whole=whole)
        self.at += size
        return size, count

    def feed(
        self, data: memoryview, *, brief: bool = False
    ) -> Iterator[tuple[int, Message | Part]]:
        """Take the next bytes of the stream, and yield the messages and parts that begin in them.

        Each comes with its offset.
        With `brief`, messages that only continue the previous one may be left out.
        Raises UnreadableError if the wire cannot read on.
        """
        start, self._fed = self._fed, self._fed + len(data)
        if self._head:
            self._head += data
            if len(self._head) < self._need:
                return
            start, data, self._head = self.at, memoryview(self._head), bytearray()
        window = max(self.window, self._wide, 2 * self._need)
        while self.at < self._fed:
            index = self.at - start
            try:
                if (
                    brief
                    and self._pass_over is not None
                    and (passed := self._pass_over(data[index:]))
                ):
                    self.at, self._need = self.at + passed, 1
                    continue
                text = bytes(data[index : index + window])
                self.looked = self.at + len(text)
                found = self.parser.read(text)
            except ValueError as error:
                text = bytes(data[index : index + window])
                spoken = recognise_wire(text) or recognise_wire(b"", text) if self.at == 0 else None
                is_other = spoken not in (None, self.wire.name)
                raise UnreadableError(
                    f"the connection speaks {spoken}" if is_other else str(error)
                ) from error
            except Exception as error:
                raise UnreadableError(f"the wire failed: {error!r}") from error
            if isinstance(found, int):
                self._need = max(found, len(text) + 1)
                if self._need > MAX_HELD:
                    reason = (
                        f"{self._need} bytes of a message would have to be held back, "
                        f"at most {MAX_HELD} can"
                    )
                    raise UnreadableError(reason)
                if self._need > len(data) - index:
                    self._head += data[index:]
                    return
                window = 2 * self._need
                continue
            if self._unnamed and isinstance(found, Message) and found.identity is not None:
                found = msgspec.structs.replace(found, identity=None, unnamed=self._unnamed)
            size = found.size
            self._idle = 0 if size != 0 else self._idle + 1
            if self._idle > 2:
                raise UnreadableError("the wire failed: it finds messages without bytes")
            self._need = 1
            if window > self.window:
                self._wide = window = max(self.window, min(window, size or 0, WIDEST))
            offset, self.at = self.at, ENDLESS if size is None else self.at + size
            yield offset, found
