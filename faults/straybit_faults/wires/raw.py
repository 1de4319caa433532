"""The wires `raw` and `turns`, for bytes without a known protocol.

`raw` treats a stream as one message, `stream`.
`turns` ends a message (`data`) when the other side begins to send.
Both have a single field, `payload`, which holds all bytes of the message.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass

from straybit_faults.about import ProtocolInfo, Value, WholeMessage
from straybit_faults.wire import (
    BaseParser,
    BaseWire,
    Conversation,
    Direction,
    Field,
    FieldClass,
    Message,
    Part,
)

_PAYLOAD = (Field("payload", 0, None),)


class RawParser(BaseParser):
    """One direction: the message begins with the first byte and never ends."""

    def read(self, data: bytes) -> Message:
        """Return the stream."""
        return Message("stream", None, _PAYLOAD)


class _Turn:
    """The side that sent last."""

    speaker: TurnsParser | None = None


class TurnsParser(BaseParser):
    """One direction: a message begins when this side sends after the other side has sent."""

    def __init__(self, turn: _Turn) -> None:
        self._turn = turn
        self._is_open = False

    def read(self, data: bytes) -> Message | Part:
        """Return all bytes as a part of the current message, or begin a new message first."""
        if self._turn.speaker is self:
            return Part(len(data), "payload", 0, len(data))
        if self._is_open:
            self._is_open = False
            return Part(0, last=True)
        self._is_open = True
        self._turn.speaker = self
        return Message("data", 0, _PAYLOAD, open=True)


_TEXT = re.compile(rb"[\x20-\x7e]{3,}")
_WORD = re.compile(rb"(\d[\d.]*)|[A-Za-z]+")


def _data(message: WholeMessage) -> Iterator[Value]:
    """Yield runs of digits and of text; JSON stays in one piece."""
    for run in _TEXT.finditer(message.data):
        if b'{"' in run[0]:
            yield Value("text", "payload", run.start(), len(run[0]))
            continue
        for word in _WORD.finditer(run[0]):
            yield Value(
                "numbers" if word[1] else "text",
                "payload",
                run.start() + word.start(),
                len(word[0]),
            )


@dataclass(eq=False)
class RawWire(BaseWire):
    """Bytes without a known protocol; there is one kind of message, with one field."""

    name: str
    kinds: dict[str, Direction | None]
    open: Callable[[], Conversation]
    identity = None
    anywhere = True
    about = ProtocolInfo(values=_data)

    def reseal(self, message: bytearray) -> bool:
        """Return False, since there is no checksum."""
        return False

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """Return the only field."""
        return (("payload", FieldClass.PAYLOAD, None),)


def _turns() -> Conversation:
    turn = _Turn()
    return Conversation(TurnsParser(turn), TurnsParser(turn))


WIRE = RawWire("raw", {"stream": None}, lambda: Conversation(RawParser(), RawParser()))
TURNS = RawWire("turns", {"data": None}, _turns)
