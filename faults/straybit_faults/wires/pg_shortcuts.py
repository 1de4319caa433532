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

from collections.abc import Callable
from struct import Struct
from struct import error as StructError  # noqa: N812 - an exception

from straybit_faults.wire import BaseParser, Conversation, Message
from straybit_faults.wires.framed import Framed, FramedParser
from straybit_faults.wires.pg_session import PostgresSession

MAX_FORMS = 64
"""Maximum number of exchanges that are kept unread for each connection."""

_head_at = Struct(">BI").unpack_from
"""Returns the type and the length of a message. The length counts itself, but not the type."""

_QUERY, _PARSE, _BIND, _ROW, _COMPLETE, _COPIED = b"QPBDCd"
_ROW_TYPES = {"data_row": _ROW, "copy_data": _COPIED}
_READY = frozenset(b"Z\0\0\0\5" + status for status in (b"I", b"T"))
_EXECUTE = b"E\0\0\0\x09\0\0\0\0\0" + b"S\0\0\0\4"  # all rows of the unnamed portal, then `sync`
_DESCRIBE_AND_EXECUTE = b"D\0\0\0\6P\0" + _EXECUTE
_BOUND = b"2\0\0\0\4"


_Reply = tuple[bytes, bytes, bool]
"""How an ordinary reply begins.

It has fixed bytes, then one of these types of description, and whether that is required.
"""

_TO_QUERY: _Reply = (b"", b"T", False)
_TO_PARSE: _Reply = (b"1\0\0\0\4" + _BOUND, b"Tn", True)
_TO_BIND: dict[bytes, _Reply] = {
    _EXECUTE: (_BOUND, b"", False),
    _DESCRIBE_AND_EXECUTE: (_BOUND, b"Tn", True),
}
"""The replies to a prepared statement, by what follows its `bind`."""


def _classify(request: bytes) -> tuple[object, _Reply] | None:
    """Return the form of an ordinary request and the reply to expect; None for other bytes."""
    try:
        kind, length = _head_at(request)
        end = length + 1
        if kind == _QUERY:
            return (kind, _TO_QUERY) if end == len(request) else None
        if length < 6 or request[5]:  # it names its portal or its new statement
            return None
        if kind == _BIND:
            statement = request[6 : request.index(0, 6, end)]
            reply = _TO_BIND.get(request[end:])
            return ((statement, len(request) - end), reply) if statement and reply else None
        following, length = _head_at(request, end)
    except (StructError, IndexError, ValueError):  # it is incomplete
        return None
    is_bound = following == _BIND and length > 5 and request[end + 5 : end + 7] == b"\0\0"
    if kind == _PARSE and is_bound and request[end + length + 1 :] == _DESCRIBE_AND_EXECUTE:
        return request[:end], _TO_PARSE
    return None


def _is_success(reply: bytes, expected: _Reply) -> bool:
    """Return whether the bytes are a whole, ordinary reply."""
    opening, descriptions, needs_description = expected
    at = len(opening)
    if reply[:at] != opening:
        return False
    try:
        kind, length = _head_at(reply, at)
        if kind in descriptions and length >= 4:
            at += length + 1
            kind, length = _head_at(reply, at)
        elif needs_description:
            return False
        while kind == _ROW and length >= 4:
            at += length + 1
            kind, length = _head_at(reply, at)
    except StructError:  # it is incomplete
        return False
    return kind == _COMPLETE and length >= 4 and reply[at + length + 1 :] in _READY


class _Backlog:
    """The ordinary exchanges of a connection that the session has not seen yet."""

    def __init__(self, up: FramedParser, down: FramedParser, session: PostgresSession) -> None:
        self.session = session
        self.is_behind = False
        self.speaker: object = None
        """The parser that has read last."""
        self._up, self._down = up, down
        self._plain_frames = up.frames
        self._exchanges: dict[object, tuple[int, bytes, bytes]] = {}
        """The number, the request and the reply of the latest exchange of each form."""
        self._count = 0
        self._unanswered = b""  # a request that was kept, until its reply comes
        self._failure = ""

    @property
    def is_plain(self) -> bool:
        """Whether the connection is not encrypted, and is not about to be."""
        answers = self._down.answers
        return self._up.frames is self._plain_frames and not (answers or answers.lost)

    @property
    def is_idle(self) -> bool:
        """Whether every request so far has its complete reply."""
        if self.is_behind:
            return not (self._unanswered or self._failure)
        session = self.session
        return self.is_plain and not (session.waiting or session.waiting.lost or session.copies)

    def skim_request(self, data: bytes) -> bool:
        """Keep `data` if it is an ordinary request, and no other one waits for a reply."""
        if not self.is_idle or _classify(data) is None:
            return False
        self._unanswered = data
        self.is_behind = True
        return True

    def skim_reply(self, data: bytes) -> bool:
        """Keep `data` if it is the ordinary reply to the request that was kept."""
        if not (self._unanswered and self.skim_exchange(self._unanswered, data)):
            return False
        self._unanswered = b""
        return True

    def skim_exchange(self, request: bytes, reply: bytes) -> bool:
        """Keep both if they are an ordinary exchange. No earlier one may be incomplete."""
        found = _classify(request)
        if found is None or not _is_success(reply, found[1]):
            return False
        self._count += 1
        self._exchanges[found[0]] = self._count, request, reply
        self.is_behind = True
        if len(self._exchanges) > MAX_FORMS:
            self._read_oldest()
        return True

    def catch_up(self) -> None:
        """Read everything that was kept. Raises ValueError if any of it is malformed."""
        while self._exchanges:
            self._read_oldest()
        self._read(self._up, self._unanswered)
        self._unanswered = b""
        if self._failure:
            raise ValueError(self._failure)
        self.is_behind = False

    def _read_oldest(self) -> None:
        oldest = min(self._exchanges, key=self._exchanges.__getitem__)
        _, request, reply = self._exchanges.pop(oldest)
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


class PostgresParser(BaseParser):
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

    def exchange_skimmer(self) -> Callable[[bytes, bytes], bool] | None:
        """Return the function that keeps an ordinary exchange, if all earlier ones are complete."""
        return self._backlog.skim_exchange if self._backlog.is_idle else None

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
