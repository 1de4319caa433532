"""The wire `http2`: HTTP/2 without TLS (RFC 9113), and gRPC.

Kinds have the names of the frames in lower case: `headers`, `data`, `settings`, ...
Identity: the path of a gRPC call, such as `/shop.Orders/Place`,
or else method and path, as in `POST /orders`.
Fields: `header.NAME`, unless it refers to an earlier header;
`body`, or the numbers of a gRPC message, as in `field.3`.
A flipped header changes later requests on the connection as well, since they refer to it.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator

from hpack import Decoder, HPACKError
from hpack.hpack import decode_integer

from straybit_faults.about import ProtocolInfo, WholeMessage, payload
from straybit_faults.operation import CallPart
from straybit_faults.wire import Direction, Field, Message
from straybit_faults.wire import FieldClass as C
from straybit_faults.wires.bounded import Recent
from straybit_faults.wires.content_codings import body_encoding, parse_codings
from straybit_faults.wires.framed import Framed, Frames, Kind, Kinds, Part, number
from straybit_faults.wires.grammar import BaseSession
from straybit_faults.wires.grpc_messages import HEAD, Messages
from straybit_faults.wires.header_names import header_class
from straybit_faults.wires.http_operations import http_operation

MAX_STREAMS = (
    4_096  # open requests on a connection that are remembered, and as many that have ended
)
MAX_CONTENT = 1 << 20  # bytes of a frame that are searched for headers or messages

_END_STREAM, _END_HEADERS, _PADDED, _PRIORITY = 0x01, 0x04, 0x08, 0x20
_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
_NO_ERRORS = (0, 8)  # codes of RST_STREAM: NO_ERROR and CANCEL
_BEFORE_CONTENT = {"data": 0, "headers": 0, "continuation": 0, "push_promise": 4, "rst_stream": 0}
"""Frames that belong to a request, and the size of what precedes their content."""

_NAMES = (
    "data headers priority rst_stream settings push_promise ping goaway window_update continuation"
)
_CONTENT = (Part("content", cls=C.PROTOCOL),)
_KINDS = {bytes([code]): Kind(name, _CONTENT) for code, name in enumerate(_NAMES.split())}
_KINDS[b"\0"] = Kind("data", (Part("body"),), piece=9)
_KINDS[b"\3"] = Kind("rst_stream", (number("error", 4, C.TYPE),))

_TYPE, _FLAGS = number("type", 1, C.TYPE), number("flags", 1, C.FLAGS)
_HEAD = (number("length", 3, C.LENGTH), _TYPE, _FLAGS, number("stream", 4, C.PROTOCOL))
_TAGS = Kinds(3, _KINDS, other=Kind("other", _CONTENT))
_FRAMES = Frames(length_size=3, length_adds=9, largest=0xFFFFFF + 9, parts=_HEAD, kinds=_TAGS)
_OPENING = Kind("preface", (Part("preface", cls=C.PROTOCOL),), then=_FRAMES)
_FIRST = Frames(
    first=b"P", length_size=0, length_adds=len(_PREFACE), kinds=_OPENING, otherwise=_FRAMES
)

MAX_BLOCK = 1 << 20
"""Maximum number of bytes in a block of headers, and in the table of earlier ones."""

_NO_DATA = frozenset({"content-type", "te", "grpc-status"})


class HeaderBlocks:
    """Decodes the header blocks of one direction (RFC 7541).

    A block may continue in the next frame.
    """

    def __init__(self) -> None:
        self._decoder = Decoder(MAX_BLOCK)
        self._decoder.max_allowed_table_size = MAX_BLOCK
        self._begun = b""

    def read(self, piece: bytes, *, is_last: bool) -> tuple[dict[str, str], list[Field]]:
        """Return the headers of a block that ends with `piece`, and the values in that piece.

        Raises ValueError.
        """
        earlier, block = len(self._begun), self._begun + piece
        if len(block) > MAX_BLOCK:
            raise ValueError(f"headers of more than {MAX_BLOCK} bytes")
        self._begun = b"" if is_last else block
        try:
            found = self._decoder.decode(block, raw=True) if is_last else []
        except HPACKError as error:
            raise ValueError(f"headers that cannot be decoded: {error}") from error
        headers = [(name.decode("latin-1"), value.decode("latin-1")) for name, value in found]
        values = _locate_headers(memoryview(block), (name for name, _ in headers))
        return dict(headers), [value.move(-earlier) for value in values if value.at >= earlier]


def _locate_headers(block: memoryview, names: Iterable[str]) -> Iterator[Field]:
    """Yield the values of headers, which the decoder does not locate.

    A repeated header may be just an index.
    """
    at = 0
    for name in names:
        while block[at] & 0xE0 == 0x20:  # an update of the table size
            at += decode_integer(block[at:], 5)[1]
        first = block[at]
        index, size = decode_integer(block[at:], 7 if first & 0x80 else 6 if first & 0x40 else 4)
        at, length = at + size, 0
        for _ in range(
            0 if first & 0x80 else 1 if index else 2
        ):  # the name, if it is new, and the value
            length, size = decode_integer(block[at:], 7)
            at += size + length
        if length:
            is_data = name == ":path" or not (name in _NO_DATA or name.startswith(":"))
            yield Field(
                f"header.{name}", at - length, length, header_class(name) if is_data else C.PROTOCOL
            )


class _Body:
    """The encoding of a body, which only holds for its first DATA frame."""

    def __init__(self, headers: dict[str, str]) -> None:
        codings = parse_codings(headers.get("content-encoding", ""))
        self._encoding = body_encoding(codings, headers.get("content-type", ""))
        self._later = "unread: a compressed body is split into several frames" if codings else ""
        if self._encoding.startswith("unread"):
            self._later = self._encoding

    def field(self, at: int, size: int) -> Field:
        """Return the field for the next piece of the body."""
        encoding = self._encoding
        if size:
            self._encoding = self._later
        return Field("body", at, size, encoding=encoding)


class _Stream:
    """One request: its name, and the bodies or gRPC messages of both directions."""

    def __init__(self) -> None:
        self.identity: str | None = None
        self.is_grpc = False
        self.messages = {direction: Messages() for direction in Direction}
        self.bodies: dict[Direction, _Body] = {}

    def body(self, direction: Direction, at: int, size: int) -> Field:
        """Return the field for the next piece of a body that is not gRPC."""
        body = self.bodies.get(direction)
        return Field("body", at, size) if body is None else body.field(at, size)

    def note(self, direction: Direction, headers: dict[str, str]) -> str:
        """Take the name of the request, and the encoding of a body, from headers.

        Return the code of an error that they report.
        """
        if self.identity is None and (
            path := headers.get(":path")
        ):  # a later path belongs to a PUSH_PROMISE
            self.is_grpc = headers.get("content-type", "").startswith("application/grpc")
            self.identity = path if self.is_grpc else f"{headers.get(':method', '')} {path}"
        if not self.is_grpc and (":method" if direction is Direction.UP else ":status") in headers:
            self.bodies[direction] = _Body(headers)
        status, grpc = headers.get(":status", ""), headers.get("grpc-status", "0")
        if grpc != "0":
            return f"grpc-status {grpc}"
        return status if status >= "400" and status not in ("404", "410") else ""


class _Session(BaseSession):
    """Decodes the headers of both directions, and names frames after their request."""

    def __init__(self, *, max_streams: int = MAX_STREAMS) -> None:
        self.streams: Recent[bytes, _Stream] = Recent(max_streams)
        self.ended: Recent[bytes, _Stream] = Recent(max_streams)
        """Kept apart, so that many short calls do not displace a long one."""
        self.blocks = {direction: HeaderBlocks() for direction in Direction}

    def _stream(self, key: bytes) -> _Stream:
        return (
            self.streams.get(key) or self.ended.get(key) or self.streams.setdefault(key, _Stream())
        )

    def name(self, message: Message, text: Callable[..., bytes]) -> Message:
        """Name a frame after its request, and find its headers or its gRPC messages."""
        kind, fields = message.kind, message.fields
        if kind not in _BEFORE_CONTENT:
            return message
        flags, key = text(fields[2])[0], text(fields[3])
        body = fields[4] if len(fields) > 4 else Field("", 9, 0)
        stream, size = self._stream(key), body.length or 0
        if kind == "rst_stream" or (flags & _END_STREAM and self.direction is Direction.DOWN):
            self.ended[key] = self.streams.pop(key, stream)
        padding = bool(flags & _PADDED) and kind != "continuation"
        messages, limit = stream.messages[self.direction], MAX_CONTENT
        if kind == "data" and not padding:
            if not stream.is_grpc and size:
                fields = (*fields[:4], stream.body(self.direction, body.at, size))
            if not stream.is_grpc or messages.skip(size):
                return Message(kind, message.size, fields, stream.identity)
            limit = messages.needs(text(body, HEAD), size)
        content = text(body, limit)
        start = (
            padding + _BEFORE_CONTENT[kind] + 5 * (kind == "headers" and bool(flags & _PRIORITY))
        )
        if start:
            content = content[start : len(content) - padding * sum(content[:1])]
            size = len(content)
        error, found, is_trailer = "", list[Field](), False
        if kind == "rst_stream":
            code = int.from_bytes(content, "big")
            error = "" if code in _NO_ERRORS else f"RST_STREAM {code}"
        elif kind != "data":
            headers, found = self.blocks[self.direction].read(
                content, is_last=bool(flags & _END_HEADERS)
            )
            error = stream.note(self.direction, headers)
            is_trailer = bool(headers) and not headers.keys() & {":method", ":status"}
        elif stream.is_grpc:
            fields, found = fields[:4], messages.read(content, size)
        else:
            fields, found = fields[:4], [stream.body(self.direction, 0, size)]
        fields += tuple(one.move(body.at + start) for one in found)
        return Message(
            kind, message.size, fields, stream.identity, error=error, is_trailer=is_trailer
        )

    def pass_over(self, data: memoryview, count: int) -> int:
        """Count DATA frames, unless they have flags, or the gRPC messages in them must be read."""
        stream, size = self._stream(bytes(data[5:9])), int.from_bytes(data[:3])
        if not stream.is_grpc:
            return count
        return 0 if data[4] else stream.messages[self.direction].pass_over(data[9:], size, 9, count)


def _part(message: WholeMessage) -> CallPart:
    """Return the place of a frame. Each stream is a call, apart from its flow control."""
    if message.kind not in _BEFORE_CONTENT:
        return CallPart()
    return CallPart(
        key=message.content_of("stream"),
        continues=True,
        is_optional=message.kind == "rst_stream",
        is_main=message.kind == "data",
    )


WIRE = Framed(
    "http2",
    _FIRST,
    down=_FRAMES,
    opening=re.escape(_PREFACE),
    # settings, which a server may send before the client has begun
    greeting=rb"\x00..\x04\x00\x00{4}",
    setup=("preface", "settings", "ping", "priority", "window_update", "goaway"),
    session=_Session,
    identity="/shop.Orders/Place",
    renamed={"content": "header.NAME", "body": "field.N"},
    about=ProtocolInfo(
        values=lambda message: (
            one for one in payload(message) if not one.field.startswith("header.")
        ),
        schemes={"grpc": 50051},
        usual=("data", "data"),
        readable="connect without TLS, for example with grpc.insecure_channel",
        remedy="use TLS, or compress messages: the decompressor verifies a checksum",
        operation=http_operation,
        part=_part,
        has_errors_in_body=True,
    ),
)
