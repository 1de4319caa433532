"""Fast ways through PostgreSQL's most common traffic, for messages that no toxic needs.

Theory of operation.
Rows come in long series, and only the first of a series can change what the session knows.
The others are just counted, by their lengths.

An ordinary exchange is a single statement and its complete, successful reply.
It overwrites what the previous exchange of the same form has left in the session.
So ordinary exchanges are only checked for their framing, and the latest of each form is kept.
These are read in their order before any other message, which brings the session up to date.
"""

from __future__ import annotations

from collections import OrderedDict
from struct import Struct
from struct import error as StructError  # noqa: N812 - an exception
from typing import NamedTuple

from straybit_faults.wire import Conversation, Message
from straybit_faults.wires.framed import Framed, FramedParser
from straybit_faults.wires.pg_session import PostgresSession

MAX_FORMS = 64
"""Maximum number of exchanges that are kept unread for each connection."""

_head_at = Struct(">BI").unpack_from
"""Returns the type and the length of a message. The length counts itself, but not the type."""

_QUERY, _PARSE, _BIND, _COLUMNS, _NO_DATA, _ROW, _COMPLETE, _COPIED = b"QPBTnDCd"
_ROW_TYPES = {"data_row": _ROW, "copy_data": _COPIED}
_READY = frozenset(b"Z\0\0\0\5" + status for status in (b"I", b"T"))
_EXECUTE = b"E\0\0\0\x09\0\0\0\0\0" + b"S\0\0\0\4"  # all rows of the unnamed portal, then `sync`
_DESCRIBE_AND_EXECUTE = b"D\0\0\0\6P\0" + _EXECUTE
_BOUND = b"2\0\0\0\4"


class _Reply(NamedTuple):
    """How an ordinary reply begins: with fixed bytes, and then perhaps with a description."""

    opening: bytes
    descriptions: tuple[int, ...]
    needs_description: bool


_TO_QUERY = _Reply(b"", (_COLUMNS,), needs_description=False)
_TO_PARSE = _Reply(b"1\0\0\0\4" + _BOUND, (_COLUMNS, _NO_DATA), needs_description=True)
_TO_BIND = {
    _EXECUTE: _Reply(_BOUND, (), needs_description=False),
    _DESCRIBE_AND_EXECUTE: _Reply(_BOUND, (_COLUMNS, _NO_DATA), needs_description=True),
}
"""The replies to a prepared statement, by what follows its `bind`."""


class _Backlog:
    """The ordinary exchanges of a connection that the session has not seen yet."""

    def __init__(self, up: FramedParser, down: FramedParser, session: PostgresSession) -> None:
        self.session = session
        self.is_behind = False
        self.speaker: object = None
        """The parser that has read last."""
        self._up, self._down = up, down
        self._plain_frames = up.frames
        self._exchanges: OrderedDict[object, tuple[bytes, bytes]] = OrderedDict()
        """The latest request and reply of each form, oldest first."""
        self._unanswered: tuple[object, bytes, _Reply] | None = None
        """The form and the bytes of a request without a reply, and the reply to expect."""
        self._failure = ""

    @property
    def is_plain(self) -> bool:
        """Whether the connection is not encrypted, and is not about to be."""
        answers = self._down.answers
        return self._up.frames is self._plain_frames and not (answers or answers.lost)

    def skim_request(self, data: bytes) -> bool:
        """Keep `data` if it is an ordinary request, and no other one waits for a reply."""
        if self._unanswered is not None or not (self.is_behind or self._is_idle()):
            return False
        form: object
        reply: _Reply | None
        try:
            kind, length = _head_at(data)
            end = length + 1
            if kind == _QUERY and end == len(data):
                form, reply = kind, _TO_QUERY
            elif kind == _BIND and length > 5 and data[5] == 0:  # to the unnamed portal
                statement = data[6 : data.index(0, 6, end)]
                reply = _TO_BIND.get(data[end:]) if statement else None
                form = statement, len(data) - end
            elif kind == _PARSE and length > 4 and data[5] == 0:  # as the unnamed statement
                kind, length = _head_at(data, end)
                binds_it = kind == _BIND and length > 5 and data[end + 5 : end + 7] == b"\0\0"
                is_ordinary = binds_it and data[end + length + 1 :] == _DESCRIBE_AND_EXECUTE
                form, reply = data[:end], _TO_PARSE if is_ordinary else None
            else:
                return False
        except (StructError, IndexError, ValueError):  # it is incomplete
            return False
        if reply is None:
            return False
        self._unanswered = form, data, reply
        self.is_behind = True
        return True

    def skim_reply(self, data: bytes) -> bool:
        """Keep `data` if it is the whole reply to the request that was kept, and a success."""
        if self._unanswered is None:
            return False
        form, request, (opening, descriptions, needs_description) = self._unanswered
        if not data.startswith(opening):
            return False
        at = len(opening)
        try:
            kind, length = _head_at(data, at)
            if kind in descriptions and length >= 4:
                at += length + 1
                kind, length = _head_at(data, at)
            elif needs_description:
                return False
            while kind == _ROW and length >= 4:
                at += length + 1
                kind, length = _head_at(data, at)
        except StructError:  # it is incomplete
            return False
        if kind != _COMPLETE or length < 4 or data[at + length + 1 :] not in _READY:
            return False
        self._unanswered = None
        exchanges = self._exchanges
        exchanges[form] = request, data
        exchanges.move_to_end(form)
        if len(exchanges) > MAX_FORMS:
            self._read_oldest()
        return True

    def catch_up(self) -> None:
        """Read everything that was kept. Raises ValueError if any of it is malformed."""
        while self._exchanges:
            self._read_oldest()
        if self._unanswered is not None:
            self._read(self._up, self._unanswered[1])
            self._unanswered = None
        if self._failure:
            raise ValueError(self._failure)
        self.is_behind = False

    def _is_idle(self) -> bool:
        session = self.session
        return self.is_plain and not (session.waiting or session.waiting.lost or session.copies)

    def _read_oldest(self) -> None:
        _, (request, reply) = self._exchanges.popitem(last=False)
        self._read(self._up, request)
        self._read(self._down, reply)

    def _read(self, parser: FramedParser, data: bytes) -> None:
        """Let the session see whole messages."""
        while data and not self._failure:
            try:
                message = parser.read(data)
            except ValueError as error:
                self._failure = f"an earlier message was malformed: {error}"
                return
            assert isinstance(message, Message)
            data = data[message.size :]


class PostgresParser:
    """Parses one direction; see the module."""

    row_kinds = frozenset(_ROW_TYPES)

    def __init__(self, frames: FramedParser, backlog: _Backlog, *, is_up: bool) -> None:
        self._frames = frames
        self._backlog = backlog
        self.skim = backlog.skim_request if is_up else backlog.skim_reply
        self._row_type: int | None = None  # of the latest message, if that is a row

    def read(self, data: bytes) -> Message | int:
        """Return the next message."""
        backlog = self._backlog
        if backlog.is_behind:
            backlog.catch_up()
        found = self._frames.read(data)
        backlog.speaker = self
        self._row_type = None if isinstance(found, int) else _ROW_TYPES.get(found.kind)
        return found

    def measure_rows(
        self, data: memoryview, *, max_count: int, max_size: int, whole: bool
    ) -> tuple[int, int]:
        """Return the size and the number of the rows at the start of `data`."""
        backlog, tag, head_at = self._backlog, self._row_type, _head_at
        may_have_changed = backlog.speaker is not self or backlog.is_behind
        if may_have_changed or not backlog.is_plain or backlog.session.is_replicating:
            return 0, 0
        at = count = length = 0
        try:
            for count in range(max_count):  # noqa: B007 - needed after the loop
                found, next_length = head_at(data, at)
                if found != tag or not 3 < next_length < max_size:
                    break
                length = next_length
                at += length + 1
            else:
                count = max_count
        except StructError:  # the end of the data
            pass
        if whole and at > len(data):
            return at - length - 1, count - 1
        return at, count


class PostgresWire(Framed):
    """A framed wire whose parsers take the shortcuts of this module."""

    def open(self) -> Conversation:
        """Return a conversation for a new connection."""
        both = super().open()
        up, down = both.up, both.down
        assert isinstance(up, FramedParser)
        assert isinstance(down, FramedParser)
        assert isinstance(up.session, PostgresSession)
        backlog = _Backlog(up, down, up.session)
        return Conversation(
            PostgresParser(up, backlog, is_up=True), PostgresParser(down, backlog, is_up=False)
        )
