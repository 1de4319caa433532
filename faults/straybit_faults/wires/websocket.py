"""WebSocket frames (RFC 6455), which the wire `http1` reads after an upgrade; pure.

Kinds: `frame` (text, binary or a continuation) and `control` (close, ping or pong).
Fields: `opcode` (with FIN and the reserved bits), `length` (with the bit that announces a mask),
`extended_length`, `mask` and `payload`.
Identity: `WebSocket /path`, without the query, which often holds a token or a session id.

Theory of operation.
With permessage-deflate (RFC 7692), a message may refer to the sender's window:
the last bytes of its earlier messages, before compression.
So the parser waits for the whole of a compressed frame and inflates it, only to keep that window.
Each payload gets its mask and its window as `context`, and can be decoded without other frames.
If a frame cannot be inflated within the limits, the window is lost.
Frames are still found after that, but payloads that need the window are labelled as unread.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from typing import NamedTuple

from straybit_faults.wire import Field, FieldClass, Message

KINDS = ("frame", "control")

MAX_COMPRESSED = 1 << 20
"""Maximum size in bytes of a compressed payload that is held back and inflated."""

MAX_INFLATED = 4 << 20
"""Maximum number of bytes that one message is inflated to; that takes a few milliseconds."""

FRAGMENTED = "a WebSocket message is split into several frames; send it in one frame"
"""The reason why values may be missed: each frame is read alone."""

_MAX_LENGTH = 1 << 60  # the reader's offsets end at 1 << 62
_MAX_CONTROL = 125  # RFC 6455, 5.5

_FIN, _COMPRESSED, _RESERVED, _OPCODE = 0x80, 0x40, 0x70, 0x0F
_MASKED, _LENGTH = 0x80, 0x7F
_CONTINUATION, _TEXT, _BINARY, _CLOSE, _PING, _PONG = 0, 1, 2, 8, 9, 10
_OPCODES = frozenset({_CONTINUATION, _TEXT, _BINARY, _CLOSE, _PING, _PONG})
_EXTENDED = {126: 2, 127: 8}
"""The size of the extended length, by the length that announces it."""

_FLUSH = b"\0\0\xff\xff"
"""The end of a flushed DEFLATE block. Senders remove it from a message (RFC 7692, 7.2.1)."""

_WINDOW_SIZES = {str(bits): 1 << max(bits, 9) for bits in range(8, 16)}  # zlib makes 9 of 8
_ERRORS = frozenset({1002, 1003, 1007, 1008, 1009, 1011, *range(4000, 5000)})
"""Close codes with which an endpoint refuses what it got (RFC 6455, 7.4)."""


class _Head(NamedTuple):
    """The `size` bytes before a payload of `length` bytes; `first` is the first of them."""

    first: int
    size: int
    length: int
    mask: bytes

    @property
    def opcode(self) -> int:
        return self.first & _OPCODE

    @property
    def is_final(self) -> bool:
        return bool(self.first & _FIN)

    @property
    def end(self) -> int:
        return self.size + self.length

    def payload(self, frame: bytes) -> bytes:
        """Return the payload without its mask (RFC 6455, 5.3)."""
        data = frame[self.size : self.end]
        if not self.mask:
            return data
        key = (self.mask * (len(data) // 4 + 1))[: len(data)]
        return (int.from_bytes(data) ^ int.from_bytes(key)).to_bytes(len(data))


def _read_head(data: bytes) -> _Head | int:
    """Return the head of a frame, or the number of bytes needed."""
    if len(data) < 2:
        return 2
    length = data[1] & _LENGTH
    mask_at = 2 + _EXTENDED.get(length, 0)
    size = mask_at + 4 if data[1] & _MASKED else mask_at
    if len(data) < size:
        return size
    if length in _EXTENDED:
        length = int.from_bytes(data[2:mask_at])
    return _Head(data[0], size, length, data[mask_at:size])


class _Window:
    """The last bytes that one sender has compressed.

    `lost` says why they are unknown. Unless the window `is_kept`, each message begins without one.
    """

    def __init__(self, size: int, *, is_kept: bool) -> None:
        self.data = b""
        self.lost = ""
        self.is_kept = is_kept
        self.is_flushed = True
        """Whether the last frame ended with a block, so that the next one can be decoded alone."""
        self._size = size
        self._inflater: zlib._Decompress | None = None
        self._inflated = 0

    def begin_message(self) -> None:
        """Prepare for the first frame of a compressed message."""
        self._inflater, self._inflated, self.is_flushed = None, 0, True
        if not self.is_kept:
            self.data, self.lost = b"", ""

    def add(self, payload: bytes, *, is_final: bool) -> None:
        """Inflate the next payload of a message."""
        self._inflater = self._inflater or zlib.decompressobj(-zlib.MAX_WBITS, self.data)
        if is_final:
            payload += _FLUSH
        try:
            inflated = self._inflater.decompress(payload, MAX_INFLATED - self._inflated + 1)
        except zlib.error:
            self.lost = "a compressed WebSocket message is invalid"
            return
        self._inflated += len(inflated)
        if self._inflated > MAX_INFLATED:
            self.lost = f"a WebSocket message unpacks to more than {MAX_INFLATED} bytes"
        elif len(self._inflater.unused_data) > 1 + len(_FLUSH):  # RFC 7692, 7.2.3.4
            self.lost = "a compressed WebSocket message continues after its last block"
        self.data = (self.data + inflated[-self._size :])[-self._size :]
        if payload:
            self.is_flushed = payload.endswith(_FLUSH)
        if is_final or self.lost:
            self._inflater = None


class FrameParser:
    """Parses the frames of one `sender`, which is `client` or `server`.

    `extensions` is the header Sec-WebSocket-Extensions of the reply that accepted the upgrade.
    """

    def __init__(self, target: str, extensions: str, sender: str) -> None:
        self._identity = f"WebSocket {target.partition('?')[0]}".rstrip()
        self._window: _Window | None = None
        self._unknown = ""  # an extension that may change payloads in any way
        self._is_within_message = False
        self._is_compressed = False  # whether the current message is
        for extension in extensions.lower().split(","):
            self._accept(extension, sender)

    def _accept(self, extension: str, sender: str) -> None:
        name, *parameters = (part.strip() for part in extension.split(";"))
        if name != "permessage-deflate":
            self._unknown = self._unknown or name[:60]
            return
        options = {}
        for parameter in parameters:
            key, _, value = parameter.partition("=")
            options[key.strip()] = value.strip(' \t"')
        bits = options.get(f"{sender}_max_window_bits", "")
        self._window = _Window(
            _WINDOW_SIZES.get(bits, 1 << zlib.MAX_WBITS),
            is_kept=f"{sender}_no_context_takeover" not in options,
        )

    def read(self, data: bytes) -> Message | int:
        """Return the next frame."""
        self._check(data[0])
        head = _read_head(data)
        if isinstance(head, int):
            return head
        is_control = head.opcode >= _CLOSE
        if head.length > (_MAX_CONTROL if is_control else _MAX_LENGTH):
            raise ValueError(f"a WebSocket frame of type {head.opcode} with {head.length} bytes")
        if is_control:
            return Message("control", head.end, _layout(head, FieldClass.PROTOCOL), self._identity)

        if head.opcode != _CONTINUATION:
            self._is_compressed = bool(head.first & _COMPRESSED)
        encoding, context = "", b""
        if self._unknown:
            encoding = f"unread: the WebSocket uses the extension {self._unknown}"
        elif self._is_compressed and self._window is not None:
            label = _inflate(self._window, head, data)
            if isinstance(label, int):
                return label
            encoding, context = label
        self._is_within_message = not head.is_final
        layout = _layout(head, FieldClass.PAYLOAD, encoding, context)
        return Message("frame", head.end, layout, self._identity)

    def _check(self, first: int) -> None:
        """Raise ValueError unless the next frame can begin with this byte."""
        opcode = first & _OPCODE
        may_be_compressed = self._window is not None and opcode in (_TEXT, _BINARY)
        allowed = _RESERVED if self._unknown else _COMPRESSED * may_be_compressed
        if opcode >= _CLOSE:
            is_in_order = bool(first & _FIN)
        else:
            is_in_order = (opcode == _CONTINUATION) == self._is_within_message
        if opcode not in _OPCODES or first & _RESERVED & ~allowed or not is_in_order:
            raise ValueError(f"byte {first:#04x} where a WebSocket frame should begin")


def _inflate(window: _Window, head: _Head, data: bytes) -> tuple[str, bytes] | int:
    """Add a compressed frame to the window; return its encoding and the window before it.

    If `data` is too short, return the number of bytes needed.
    """
    if head.opcode != _CONTINUATION:
        window.begin_message()
        if head.is_final and not window.is_kept:
            return "deflate-stream", b""  # no other frame depends on this one
    if head.length > MAX_COMPRESSED and not window.lost:
        window.lost = f"a compressed WebSocket frame has more than {MAX_COMPRESSED} bytes"
    if window.lost:
        return f"unread: {window.lost}", b""
    if len(data) < head.end:
        return head.end

    before, was_flushed = window.data, window.is_flushed
    window.add(head.payload(data), is_final=head.is_final)
    if window.lost:
        return f"unread: {window.lost}", b""
    if not (was_flushed and window.is_flushed):
        return f"unread: {FRAGMENTED}", b""
    return "deflate-stream", before


def _layout(
    head: _Head, cls: FieldClass, encoding: str = "", context: bytes = b""
) -> Iterator[Field]:
    """Yield the fields of a frame. The other arguments describe its payload without the mask."""
    mask_at = head.size - len(head.mask)
    yield Field("opcode", 0, 1, FieldClass.TYPE, number=True)
    yield Field("length", 1, 1, FieldClass.LENGTH, number=True)
    if mask_at > 2:
        yield Field("extended_length", 2, mask_at - 2, FieldClass.LENGTH, number=True)
    if head.mask:
        yield Field("mask", mask_at, 4, FieldClass.PROTOCOL)
        if not encoding.startswith("unread"):
            encoding, context = f"mask {encoding}".rstrip(), head.mask + context
    if head.length:
        yield Field("payload", head.size, head.length, cls, encoding=encoding, context=context)


def frame_fields(kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
    """Return name, class and size in bits of the fields that a frame of this kind may have."""
    return (
        ("opcode", FieldClass.TYPE, 8),
        ("length", FieldClass.LENGTH, 8),
        *((("extended_length", FieldClass.LENGTH, None),) if kind == "frame" else ()),
        ("mask", FieldClass.PROTOCOL, 32),
        ("payload", FieldClass.PAYLOAD if kind == "frame" else FieldClass.PROTOCOL, None),
    )


def continues_message(frame: bytes) -> bool:
    """Return whether a frame adds bytes to earlier fragments. A last one is often empty."""
    head = _read_head(frame)
    return not isinstance(head, int) and head.opcode == _CONTINUATION and head.length > 0


def close_error(frame: bytes) -> str:
    """Return the code of a close frame if it reports an error, and otherwise an empty string."""
    head = _read_head(frame)
    if isinstance(head, int) or head.opcode != _CLOSE:
        return ""
    code = int.from_bytes(head.payload(frame)[:2])
    return f"WebSocket close {code}" if code in _ERRORS else ""
