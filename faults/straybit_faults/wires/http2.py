"""The wire `http2`: HTTP/2 without TLS (RFC 9113), and gRPC.

Kinds have the names of the frames in lower case: `headers`, `data`, `settings`, ...
Identity: the path of a gRPC call, such as `/shop.Orders/Place`, or else method and path, as in `POST /orders`.
Fields: `header.NAME`, unless it refers to an earlier header; `body`, or the numbers of a gRPC message, as in `field.3`.
A flipped header changes later requests on the connection as well, since they refer to it.
"""

from __future__ import annotations

import re
from collections import OrderedDict
from collections.abc import Callable

import msgspec
from hpack import Decoder, HPACKError

from straybit_faults.about import About, payload
from straybit_faults.wire import Direction, Field, Message
from straybit_faults.wire import FieldClass as C
from straybit_faults.wires.framed import Framed, Frames, Kind, Kinds, Part, number
from straybit_faults.wires.grpc_messages import HEAD, Messages
from straybit_faults.wires.header_block import positions_in

MAX_STREAMS = 4_096  # requests on a connection that are remembered
MAX_CONTENT = 1 << 20  # bytes in a block of headers, and in a DATA frame that is searched for messages

_PADDED, _PRIORITY, _END_HEADERS = 0x08, 0x20, 0x04
_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
_NAMES = (
    *("data", "headers", "priority", "rst_stream", "settings"),
    *("push_promise", "ping", "goaway", "window_update", "continuation"),
)
_CONTENT = {"rst_stream": (number("error", 4, C.TYPE),), "data": (Part("body"),)}
_HEAD = {"data": 0, "headers": 0, "continuation": 0, "push_promise": 4, "rst_stream": 0}
"""Frames that belong to a request, and the size of what precedes their content."""

_NO_ERRORS = (0, 8)  # of RST_STREAM: the request has ended, or nobody needs the answer any more

_FRAMES = Frames(
    length_size=3,
    length_adds=9,
    parts=(
        number("length", 3, C.LENGTH),
        number("type", 1, C.TYPE),
        number("flags", 1, C.FLAGS),
        number("stream", 4, C.PROTOCOL),
    ),
    kinds=Kinds(
        3,
        {
            bytes([code]): Kind(
                name, _CONTENT.get(name, (Part("content", cls=C.PROTOCOL),)), piece=9 * (name == "data")
            )
            for code, name in enumerate(_NAMES)
        },
        other=Kind("other", (Part("content", cls=C.PROTOCOL),)),
    ),
)
_FIRST = Frames(
    first=b"P",
    length_size=0,
    length_adds=len(_PREFACE),
    kinds=Kind("preface", (Part("preface", cls=C.PROTOCOL),)),
    otherwise=_FRAMES,
)


class _Stream:
    """One request: its name, and the gRPC messages of both directions."""

    def __init__(self) -> None:
        self.identity: str | None = None
        self.is_grpc = False
        self.messages = {direction: Messages() for direction in Direction}


class _Session:
    """Decodes the headers of both directions, and names frames after their request."""

    direction = Direction.UP

    def __init__(self) -> None:
        self.streams: OrderedDict[bytes, _Stream] = OrderedDict()
        self.decoders = {direction: Decoder(MAX_CONTENT) for direction in Direction}
        for decoder in self.decoders.values():
            decoder.max_allowed_table_size = MAX_CONTENT
        self.blocks = dict.fromkeys(Direction, b"")  # headers that continue in the next frame

    def name(self, message: Message, text: Callable[..., bytes]) -> Message:
        """Name a frame after its request, and find its headers or its gRPC messages."""
        kind, fields = message.kind, tuple(message.fields)
        if kind not in _HEAD:
            return message
        flags, key = text(fields[2])[0], text(fields[3])
        body, size = (fields[4], fields[4].length or 0) if len(fields) > 4 else (fields[3], 0)
        stream = self.streams.get(key) or self._begin(key)
        padding = bool(flags & _PADDED) and kind != "continuation"
        messages, limit = stream.messages[self.direction], MAX_CONTENT
        if kind == "data" and not padding:
            if not stream.is_grpc or messages.skip(size):
                return Message(kind, message.size, fields, stream.identity)
            limit = messages.needs(text(body, HEAD), size)
        content = text(body, limit) if size else b""
        start = padding + _HEAD[kind] + 5 * (kind == "headers" and bool(flags & _PRIORITY))
        if padding or start:
            content = content[start : len(content) - padding * sum(content[:1])]
            size = len(content)
        error, found = "", list[Field]()
        if kind == "rst_stream":
            code = int.from_bytes(content, "big")
            error = "" if code in _NO_ERRORS else f"RST_STREAM {code}"
        elif kind != "data":
            earlier = self.blocks[self.direction]
            headers = self._headers(content, is_last=bool(flags & _END_HEADERS))
            found = [one for one in positions_in(earlier + content, headers) if one.at >= len(earlier)]
            error, start = _note(stream, dict(headers)), start - len(earlier)
        elif stream.is_grpc:
            fields, found = fields[:4], messages.read(content, size)
        moved = [
            Field(one.name, fields[3].at + 4 + start + one.at, one.length, one.cls, form=one.form) for one in found
        ]
        return msgspec.structs.replace(message, identity=stream.identity, layout=(*fields, *moved), error=error)

    def pass_over(self, head: bytes, count: int) -> int:
        """Count DATA frames up to the one in which a gRPC message ends."""
        stream, size, flags = self.streams[head[5:]], int.from_bytes(head[:3]), head[4]
        if stream.is_grpc:
            messages = stream.messages[self.direction]
            count = min(count, messages.missing // size) if size and not flags else 0
            messages.skip(count * size)
        return count

    def _begin(self, key: bytes) -> _Stream:
        self.streams[key] = _Stream()
        if len(self.streams) > MAX_STREAMS:
            self.streams.popitem(last=False)
        return self.streams[key]

    def _headers(self, block: bytes, *, is_last: bool) -> list[tuple[str, str]]:
        """Return the headers that end with this block. Raises ValueError if they cannot be decoded."""
        block = self.blocks[self.direction] + block
        self.blocks[self.direction] = b"" if is_last else block
        try:
            found = self.decoders[self.direction].decode(block, raw=True) if is_last else []
        except HPACKError as error:
            raise ValueError(f"headers that cannot be decoded: {error}") from error
        return [(name.decode("latin-1"), value.decode("latin-1")) for name, value in found]


def _note(stream: _Stream, headers: dict[str, str]) -> str:
    """Take the name of a request from its headers. Return the code of an error that they report."""
    if ":path" in headers:
        stream.is_grpc = headers.get("content-type", "").startswith("application/grpc")
        path = headers[":path"]
        stream.identity = path if stream.is_grpc else f"{headers.get(':method', '')} {path}"
    status, grpc = headers.get(":status", ""), headers.get("grpc-status", "0")
    if grpc != "0":
        return f"grpc-status {grpc}"
    return status if status >= "400" and status not in ("404", "410") else ""


WIRE = Framed(
    "http2",
    _FIRST,
    down=_FRAMES,
    opening=re.escape(_PREFACE),
    greeting=rb"\x00..\x04\x00\x00{4}",  # settings, which a server may send before the client has begun
    setup=("preface", "settings", "ping", "priority", "window_update", "goaway"),
    session=_Session,
    identity="/shop.Orders/Place",
    renamed={"content": "header.NAME", "body": "field.N"},
    about=About(
        values=lambda message: (one for one in payload(message) if not one.field.startswith("header.")),
        schemes={"grpc": 50051},
        usual=("data", "data"),
        readable="connect without TLS, for example with grpc.insecure_channel",
        remedy="use TLS, or compress messages: the decompressor verifies a checksum",
    ),
)
