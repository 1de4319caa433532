"""The wire `http1`: HTTP/1.x, according to RFC 9112.

Requests travel upstream; replies, including 1xx replies, travel downstream.
Kinds: `request`, `reply`, `continue` (any 1xx but 101),
and `upgrade` (101), after which `websocket` reads the kinds `frame` and `control`.
Fields: `method`, `target`, `version`, `status`, `reason`, `header.NAME` (in lower case;
the value is trimmed)
and `body`, which comes in parts if it is chunked.
Identity: `METHOD target`; a reply has the identity of its request.
The action of an API of AWS is added as a fragment, as in `POST /#SendMessage`.

The parsers share a queue of requests, because a reply to HEAD has no body (RFC 9112, 6.3).
A client that sent `Expect: 100-continue` may leave out the body if it gets a final reply first.
Such a message is open until the client sends the body, or the next request.
A connection becomes unreadable after CONNECT, an upgrade to anything but WebSocket,
or anything else that would require guessing.
"""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping
from typing import ClassVar

import msgspec

from straybit_faults.about import ProtocolInfo, Value, WholeMessage, whole
from straybit_faults.operation import CallPart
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
from straybit_faults.wires import aws_actions, websocket
from straybit_faults.wires.bounded import Pending
from straybit_faults.wires.content_codings import body_encoding, parse_codings
from straybit_faults.wires.header_names import header_class
from straybit_faults.wires.http1_skimming import Skimmer, is_reply
from straybit_faults.wires.http_operations import http_operation

MAX_HEAD = 65_536
"""Maximum size of a head in bytes; most servers allow 8 to 64 KiB."""

MAX_LINE = 4_096
"""Maximum size in bytes of a chunk's size line, and of all trailers together."""

MAX_PIPELINED = 1_024
"""Maximum number of requests without a reply;
beyond that, replies can no longer be matched to requests.
"""

_REQUEST = re.compile(rb"([!#$%&'*+.^_`|~0-9A-Za-z-]+) ([^ \r\n]+) (HTTP/1\.[0-9])\r?\n")
_VALUE = (
    rb"[^\r\n]*(?:\r?\n[ \t][^\r\n]*)*"  # a line that begins with a space continues the one before
)
_HEADERS = re.compile(rb"(?:[!#$%&'*+.^_`|~0-9A-Za-z-]+[ \t]*:" + _VALUE + rb"\r?\n)*\r?\n")
_FRAMING = re.compile(
    rb"\n(content-length|transfer-encoding)([ \t]*):(" + _VALUE + rb")", re.IGNORECASE
)
_HEADER = re.compile(rb"([!#$%&'*+.^_`|~0-9A-Za-z-]+)[ \t]*:[ \t]*(" + _VALUE + rb")\r?\n")
_EXPECTS = re.compile(rb"\nexpect[ \t]*:[ \t]*100-continue[ \t]*\r?\n", re.IGNORECASE)
_HOST = re.compile(rb"\nhost[ \t]*:[ \t]*([^\r\n]*)", re.IGNORECASE)
_BLANK = re.compile(rb"\r?\n")
_END = re.compile(rb"\r?\n\r?\n")
_TRAILERS = re.compile(rb"(?:[^\r\n]+\r?\n)*\r?\n")
_SIZE = re.compile(rb"0*([0-9A-Fa-f]{1,15})[ \t]*(?:;[^\r\n]*)?\r?\n")

_HEADERS_OF = {
    FieldClass.LENGTH: "content-length transfer-encoding x-amz-decoded-content-length",
    FieldClass.CHECKSUM: "content-md5 x-amz-content-sha256 digest content-digest etag",
    FieldClass.ADDRESS: "host",
    FieldClass.FLAGS: "expect connection upgrade",
    FieldClass.TYPE: "content-type content-encoding",
}
_CLASSES = {name: cls for cls, names in _HEADERS_OF.items() for name in names.split()}

_CHUNKED, _OTHER_CODING = -1, -2
"""Stand for the length of a body that has a transfer coding."""

_METHODS = (b"GET", b"HEAD", b"POST", b"PUT", b"DELETE", b"PATCH", b"OPTIONS")
"""The methods by which a request after a refused upload is told apart from its body."""


class _Request(msgspec.Struct, eq=False):
    """A request without a final reply."""

    method: bytes = b"GET"
    target: bytes = b""
    action: str = ""
    host: bytes = b""
    is_invited: bool = False
    """Whether the server asked for the body with `100 Continue`."""
    is_refused: bool = False
    """Whether a final reply came first, so that the client may leave the body out."""

    @property
    def identity(self) -> str:
        """`METHOD target`, or nothing for a request that was not seen."""
        if not self.target:
            return ""
        identity = f"{self.method.decode()} {self.target.decode('latin-1')}"
        return f"{identity}#{self.action}" if self.action else identity


class _Requests(Pending[_Request]):
    """The requests that wait for a reply, and why either side can no longer be read."""

    __slots__ = ("frames", "is_replying", "lost_down", "lost_up")

    def __init__(self, limit: int = MAX_PIPELINED) -> None:
        super().__init__(limit)
        self.lost_up = ""
        self.lost_down = ""
        self.is_replying = False
        """Whether more chunks of a reply will follow."""
        self.frames: dict[str, websocket.FrameParser] | None = None
        """The parser for each sender after an upgrade to WebSocket."""


class _Parser(BaseParser, ABC):
    """The parser of one direction.

    Subclasses name each message and determine how its body is delimited.
    """

    sender: ClassVar[str]
    """`client` or `server`."""
    line: ClassVar[re.Pattern[bytes]]
    """Matches the complete first line."""
    parts: ClassVar[tuple[tuple[str, FieldClass], ...]]
    """The fields of the first line, in the order of the pattern's groups."""
    begin: ClassVar[re.Pattern[bytes]]
    """Matches an incomplete first line."""

    def __init__(self, requests: _Requests) -> None:
        self.requests = requests
        self._searched = 0  # number of bytes already searched for the end of the head
        self._in_chunks = False
        self._late = 0  # size of a body that may come later, or never
        self._is_empty = False  # whether the next message is a queue's reply without a job

    @property
    def is_open(self) -> bool:
        """Return whether more chunks of the latest message will follow."""
        return self._in_chunks

    def read(self, data: bytes) -> Message | Part | int:
        """Return the next message, a part of its body, or a blank line between messages."""
        if self._in_chunks:
            return self._chunk(data)
        if self._late:
            late, self._late = self._late, 0
            return Part(late, "body", 0, late, last=True)
        if self.requests.frames:
            return self.requests.frames[self.sender].read(data)
        blank = _BLANK.match(data)  # RFC 9112, 2.2: a line end before a head is ignored
        return self._message(data) if blank is None else Part(blank.end())

    @abstractmethod
    def describe(self, line: re.Match[bytes], headers: bytes) -> tuple[str, str, int | None, bytes]:
        """Return a message's kind, identity and body length.

        Also return what the sender waits for before it sends the body.
        `headers` begins with the end of the first line.
        The length is None if the body ends with the stream.
        """

    @abstractmethod
    def preview(self, line: re.Match[bytes], headers: bytes, body: memoryview) -> bool:
        """Note what the start of a body says about its message; return False if it is too short."""

    def _message(self, data: bytes) -> Message | int:
        line = self.line.match(data)
        if line is None and (b"\n" in data or self.begin.match(data) is None):
            raise ValueError(f"{data[:20]!r} where a head should be")
        end = _END.search(data, max(0, self._searched - 3))
        if (len(data) if end is None else end.end()) > MAX_HEAD:
            raise ValueError(f"a head of more than {MAX_HEAD} bytes")
        if line is None or end is None:
            self._searched = len(data)
            return len(data) + 1
        self._searched = 0
        headers = _HEADERS.match(data, line.end())
        if headers is None or headers.end() != end.end():
            raise ValueError(f"{data[line.end() : line.end() + 20]!r} where a header should be")
        head = data[line.end() - 1 : end.end()]
        if not self.preview(line, head, memoryview(data)[end.end() :]):
            return len(data) + 1
        kind, identity, length, awaits = self.describe(line, head)
        self._in_chunks = length == _CHUNKED
        self._late = max(0, length or 0) if awaits else 0
        size = None if length is None else end.end() + max(0, length) - self._late
        layout = self._layout(line, data, end.end(), length)
        return Message(
            kind,
            size,
            layout,
            identity,
            open=self._in_chunks or self._late > 0,
            awaits=awaits,
            is_empty=self._is_empty,
        )

    def _layout(
        self, line: re.Match[bytes], data: bytes, stop: int, length: int | None
    ) -> Iterator[Field]:
        """Yield the parts of the first line, the non-empty headers, and the body."""
        for index, (name, cls) in enumerate(self.parts, 1):
            if line[index]:
                yield Field(name, line.start(index), len(line[index]), cls)
        codings: list[bytes] = []
        content_type = b""
        for match in _HEADER.finditer(data, line.end(), stop):
            size = len(match[2].rstrip())
            if size:
                name = match[1].decode().lower()
                if name in ("content-encoding", "transfer-encoding"):
                    codings.append(match[2])
                elif name == "content-type":
                    content_type = match[2]
                found = (
                    FieldClass.CHECKSUM
                    if name.startswith("x-amz-checksum-")
                    else _CLASSES.get(name)
                )
                yield Field(f"header.{name}", match.start(2), size, found or header_class(name))
        if length != 0:
            names = parse_codings(b",".join(codings).decode("latin-1"))
            encoding = body_encoding(names, content_type.decode("latin-1"))
            yield Field("body", stop, None if length == _CHUNKED else length, encoding=encoding)

    def _chunk(self, data: bytes) -> Part | int:
        """Return the next chunk (RFC 9112, 7.1).

        The line end after its data is counted, but not checked.
        """
        line = data.find(b"\n") + 1
        size = _SIZE.match(data) if line else None
        if (line and size is None) or (not line and len(data) > MAX_LINE):
            raise ValueError(f"{data[:20]!r} where a chunk's size should be")
        if size is None:
            return len(data) + 1
        length = int(size[1], 16)
        if length:
            return Part(line + length + 2, "body", line, length)
        trailers = _TRAILERS.match(data, line)
        if trailers is None:
            if len(data) > line + MAX_LINE:
                raise ValueError(f"trailers of more than {MAX_LINE} bytes")
            return len(data) + 1
        self._in_chunks = False
        return Part(trailers.end(), last=True)


def _body_length(headers: bytes) -> int | None:
    """Return the body's length from the headers (RFC 9112, 6.3), or None if they have none."""
    codings: list[bytes] = []
    lengths: set[bytes] = set()
    for name, space, value in _FRAMING.findall(headers):
        if space:
            raise ValueError(
                f"a space after {name.decode()}, where receivers disagree about the body's length"
            )
        items = [item.strip().lower() for item in value.split(b",")]
        if name[:1] in b"Tt":
            codings += items
        else:
            lengths.update(items)
    if codings:
        return _CHUNKED if codings[-1] == b"chunked" else _OTHER_CODING
    if not lengths:
        return None
    text = lengths.pop()
    if lengths or not text.isdigit() or len(text) > 15:
        raise ValueError("a Content-Length that is not one number")
    return int(text)


class _Up(_Parser):
    sender = "client"
    line = _REQUEST
    begin = re.compile(rb"[!#$%&'*+.^_`|~0-9A-Za-z-]{0,32}(?: [^\r\n]*)?\r?\Z")
    parts = (
        ("method", FieldClass.TYPE),
        ("target", FieldClass.ADDRESS),
        ("version", FieldClass.PROTOCOL),
    )

    def __init__(self, requests: _Requests) -> None:
        super().__init__(requests)
        self._unsent: _Request | None = None  # the request whose body may never come
        self._skimmer = Skimmer()
        self._action = ""  # that of the next request

    @property
    def unanswered(self) -> int:
        """Return the number of requests whose reply has not begun."""
        return len(self.requests)

    def read(self, data: bytes) -> Message | Part | int:
        """Return the next message, chunk or late body.

        If the client left out a body, end its message.
        """
        if self.requests.lost_up:
            raise ValueError(self.requests.lost_up)
        request = self._unsent
        has_heard = self.requests.lost_down == self.requests.lost == ""
        if request is not None and (request.is_refused or not (has_heard or request.is_invited)):
            is_next = self._is_next(data, request)
            if is_next is None:
                return len(data) + 1
            if is_next:
                self._unsent, self._in_chunks, self._late = None, False, 0
                return Part(0, last=True)
        self._unsent = None
        return super().read(data)

    @property
    def _expects_head(self) -> bool:
        """Whether the next bytes are certain to be the head of a request."""
        is_within = self._in_chunks or self._late or self._unsent
        return not (is_within or self.requests.lost_up or self.requests.frames)

    def skim(self, data: bytes) -> bool:
        """Take `data` if it is one ordinary request."""
        if not (self._expects_head and self._skimmer.is_request(data)):
            return False
        method, target, _ = data.split(b" ", 2)
        if method == b"POST" and aws_actions.may_have_action(data):
            return False
        self.requests.add(_Request(method, target))
        return True

    def exchange_skimmer(self) -> Callable[[bytes, bytes], bool] | None:
        """Return the check for an ordinary exchange, if all earlier ones are complete."""
        requests = self.requests
        is_idle = self._expects_head and not (requests or requests.lost or requests.is_replying)
        return self._skimmer.is_exchange if is_idle else None

    def stop(self, reason: str) -> None:
        """Stop matching replies once the known requests have theirs."""
        self.requests.lost_up = self.requests.lost_up or reason

    def preview(self, line: re.Match[bytes], headers: bytes, body: memoryview) -> bool:
        self._action = ""
        if line[1] != b"POST" or not aws_actions.may_have_action(headers):
            return True
        self._action = aws_actions.action_in_headers(headers)
        if self._action or _EXPECTS.search(headers):
            return True
        length = max(_body_length(headers) or 0, 0)
        needed = min(length, aws_actions.MAX_FORM)
        if len(body) < needed:
            return False
        self._action = aws_actions.action_in_form(bytes(body[:needed]))
        return True

    def describe(self, line: re.Match[bytes], headers: bytes) -> tuple[str, str, int | None, bytes]:
        if line[1] == b"CONNECT":
            raise ValueError("a CONNECT, after which bytes are not HTTP")
        request = _Request(line[1], line[2], self._action)
        self.requests.add(request)
        length = _body_length(headers) or 0
        if length == _OTHER_CODING:
            raise ValueError("a request whose last transfer coding is not chunked")
        if not length or _EXPECTS.search(headers) is None:
            return "request", request.identity, length, b""
        request.host = _host(headers)
        self._unsent = request
        return "request", request.identity, length, b"HTTP/1.1 100 Continue\r\n\r\n"

    def _is_next(self, data: bytes, refused: _Request) -> bool | None:
        """Return whether `data` begins the next request instead of the body of a refused one.

        None if it is too short.
        Raises ValueError if it may be either: a body can look like a request.
        """
        if self._in_chunks and _SIZE.match(data):
            return False
        text = data.lstrip(b"\r\n")
        method, space, _ = text.partition(b" ")
        if not any(one == method if space else one.startswith(method) for one in _METHODS):
            return False
        line, end = _REQUEST.match(text), _END.search(text)
        if line is None and b"\n" in text:
            return False
        if (line is None or end is None) and len(data) < MAX_HEAD:
            return None
        if line is not None and end is not None and refused.host == _host(text[: end.end()]) != b"":
            return True
        raise ValueError("after a refused upload, either its body or the next request")


def _host(headers: bytes) -> bytes:
    found = _HOST.search(headers)
    return b"" if found is None else found[1].strip()


def _header(headers: bytes, name: bytes) -> str:
    """Return the values of all headers with this name, separated by commas."""
    values = [value.strip() for key, value in _HEADER.findall(headers) if key.lower() == name]
    return b",".join(values).decode("latin-1")


class _Down(_Parser):
    sender = "server"
    line = re.compile(rb"(HTTP/1\.[0-9]) ([1-9][0-9][0-9])(?: ([^\r\n]*))?\r?\n")
    begin = re.compile(rb"(?:H(?:T(?:T(?:P(?:/(?:1[^\r\n]*)?)?)?)?)?)?\r?\Z")
    parts = (
        ("version", FieldClass.PROTOCOL),
        ("status", FieldClass.TYPE),
        ("reason", FieldClass.PAYLOAD),
    )

    def read(self, data: bytes) -> Message | Part | int:
        """Return the next message or chunk."""
        found = super().read(data)
        self.requests.is_replying = self._in_chunks
        return found

    def skim(self, data: bytes) -> bool:
        """Take `data` if it is one ordinary reply to a known request."""
        requests = self.requests
        if self._in_chunks or not requests or requests.frames:
            return False
        request = requests[0]
        if not is_reply(data, request.method == b"HEAD"):
            return False
        request.is_refused = not request.is_invited
        requests.popleft()
        return True

    def stop(self, reason: str) -> None:
        """Tell the other side that it can no longer know which uploads are refused."""
        self.requests.lost_down = reason

    def preview(self, line: re.Match[bytes], headers: bytes, body: memoryview) -> bool:
        self._is_empty = False
        if not self.requests or self.requests[0].action != aws_actions.RECEIVE or line[2] != b"200":
            return True
        length = _body_length(headers)
        if length == _OTHER_CODING:
            return True
        is_empty = aws_actions.lacks_job(bytes(body), length=length, is_chunked=length == _CHUNKED)
        self._is_empty = bool(is_empty)
        return is_empty is not None

    def describe(self, line: re.Match[bytes], headers: bytes) -> tuple[str, str, int | None, bytes]:
        status = line[2]
        if self.requests.lost or (self.requests.lost_up and not self.requests):
            raise ValueError(
                self.requests.lost or f"the request cannot be read: {self.requests.lost_up}"
            )
        if status == b"101":
            return "upgrade", self._upgrade(headers), 0, b""
        length = _body_length(headers)
        request = self.requests[0] if self.requests else _Request()
        if status.startswith(b"1"):
            request.is_invited = request.is_invited or status == b"100"
            return "continue", request.identity, 0, b""
        request.is_refused = not request.is_invited
        if self.requests:
            self.requests.popleft()
        if request.method == b"HEAD" or status in (b"204", b"304"):
            length = 0
        return "reply", request.identity, None if length == _OTHER_CODING else length, b""

    def _upgrade(self, headers: bytes) -> str:
        """Switch both directions to WebSocket, and return the identity of the request.

        Raises ValueError for any other protocol.
        """
        protocol = _header(headers, b"upgrade")
        if protocol.lower() != "websocket":
            named = f" to {protocol:.60}" if protocol else ""
            self.requests.lost_up = f"an upgrade{named}, after which bytes are not HTTP/1"
            raise ValueError(self.requests.lost_up)
        request = self.requests.popleft() if self.requests else _Request()
        target = request.identity.partition(" ")[2]
        extensions = _header(headers, b"sec-websocket-extensions")
        self.requests.frames = {
            sender: websocket.FrameParser(target, extensions, sender)
            for sender in (_Up.sender, _Down.sender)
        }
        return request.identity


# -- what the messages mean ------------------------------------------------------------------------

_QUERY = re.compile(rb"[?&]([^=&#]+)=([^&#]+)")
_ACCESS = re.compile(
    r"^(?:x-amz-|x-goog-|signature|sig$|expires|awsaccesskeyid)|password|secret", re.IGNORECASE
)
"""Parts of a signed URL, and credentials that `header_class` does not know. They are not data."""


def _data(message: WholeMessage) -> Iterator[Value]:
    """Yield the body or a frame's payload, and the arguments in the target.

    Headers are about the message.
    """
    for field in message.fields:
        if field.name == "body" or (field.name == "payload" and message.kind == "frame"):
            yield whole(message, field, field.name)
        elif field.name == "target":
            for match in _QUERY.finditer(message.data, field.at, field.at + (field.length or 0)):
                name = match[1].decode("latin-1")
                if header_class(name) is FieldClass.PAYLOAD and not _ACCESS.search(name):
                    yield Value(name, field.name, match.start(2), len(match[2]))


def _unread(message: WholeMessage) -> Iterator[str]:
    if message.kind == "frame" and websocket.continues_message(message.data):
        yield websocket.FRAGMENTED


def _status(message: WholeMessage) -> str:
    is_reply = message.kind in ("reply", "continue", "upgrade")
    return message.data[9:12].decode("latin-1") if is_reply else ""


def _part(message: WholeMessage) -> CallPart:
    if message.kind == "request":
        return CallPart(begins=True, awaits_reply=True)
    is_final = message.kind in ("reply", "upgrade")
    return CallPart(ends_reply=is_final, is_optional=message.kind == "continue")


def _error(message: WholeMessage) -> str:
    """Return the status, or the code of a WebSocket's close frame, if it is an error.

    404 and 410 do not count, because a flipped name just looks like a missing one.
    """
    if message.kind == "control":
        return websocket.close_error(message.data)
    status = _status(message)
    return status if status.startswith(("4", "5")) and status not in ("404", "410") else ""


def _is_setup(message: WholeMessage) -> bool:
    """Return whether a message only opens, keeps or closes a WebSocket.

    A close frame with an error does not count, because errors in set-up messages are ignored.
    """
    return message.kind in ("upgrade", "control") and not _error(message)


_HTTP_REMEDY = (
    "use https, or send a digest of the body: Content-MD5, or x-amz-checksum-crc32c with S3"
)


class Http1Wire(BaseWire):
    """HTTP/1.0 and 1.1, and WebSocket."""

    name = "http1"
    kinds: Mapping[str, Direction | None] = {
        "request": Direction.UP,
        **dict.fromkeys(("reply", "continue", "upgrade"), Direction.DOWN),
        **dict.fromkeys(websocket.KINDS),
    }
    identity = "PUT /bucket/key"
    # or a long target
    opening = rb"(?:\r?\n)?[A-Z]+ (?:[^ \r\n]+ HTTP/1\.[01]\r?\n|(?:/|https?://)[^ \r\n]*\Z)"
    about = ProtocolInfo(
        values=_data,
        error=_error,
        is_setup=_is_setup,
        unread=_unread,
        schemes={"http": 80, "https": 443, "ws": 80, "wss": 443},
        remedy="use TLS (https or wss), or send a checksum with each message and verify it",
        remedies={
            **dict.fromkeys(("request", "reply"), _HTTP_REMEDY),
            "frame": "WebSocket has no checksum: use wss, or send a checksum in each message",
        },
        operation=http_operation,
        part=_part,
        redelivery_s=aws_actions.visibility_timeout_s,
        http_status=_status,
        has_errors_in_body=True,
    )

    def open(self) -> Conversation:
        """Return a conversation for a new connection."""
        requests = _Requests(MAX_PIPELINED)
        return Conversation(_Up(requests), _Down(requests))

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """Return the first line's parts, any header (`header.NAME`, lower case), and the body."""
        if kind in websocket.KINDS:
            return websocket.frame_fields(kind)
        names = (_Up if kind == "request" else _Down).parts
        rest = (
            ("header.NAME", FieldClass.PAYLOAD),
            *(() if kind in ("continue", "upgrade") else (("body", FieldClass.PAYLOAD),)),
        )
        return tuple((name, cls, None) for name, cls in (*names, *rest))


WIRE = Http1Wire()
