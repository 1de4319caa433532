"""Encodes messages as frames and decodes frames from a stream, with or without checksums.

With checksums, a frame is verified by its raw bytes before any of its content is used.
This includes the flags byte, so no bit of the frame can switch the check off.
The end of the frame depends on `length`,
so `guard` protects the bytes before it and is verified first.
Without checksums, an impossible length,
or one that contradicts the counts in the body, is a parse error
as soon as it can be detected.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Callable
from functools import lru_cache

import google_crc32c
import msgspec

from straybit_nodes.gossip import messages as m
from straybit_nodes.gossip.layout import (
    BODIES,
    BY_TYPE,
    CHECKSUM_AT,
    GUARD_AT,
    HEADER,
    MAGIC,
    MAX_BODY,
    PROTOCOL,
    Body,
)

_HEADER = HEADER.packed
_CHECKSUM_END = CHECKSUM_AT + 4
_ZERO = b"\0\0\0\0"
_NAME = re.compile(rb"([A-Za-z0-9._-]{1,16})\0*")
_LENGTH_AT, _FLAGS_AT, _TYPE_AT = (HEADER.offset(name) for name in ("length", "flags", "type"))
_DIGEST, _STATE = BODIES["digest"].fixed.packed, BODIES["state"].fixed.packed
(_ROW,) = (table.packed for _, table in BODIES["digest"].lists)
_ENTRY, _WANTED = (table.packed for _, table in BODIES["state"].lists)
_RECORDS: dict[str, Callable[..., m.Message]] = {kind: record for record, kind in m.KIND_OF.items()}
_SEALED = 1


class ValidFrame(msgspec.Struct, frozen=True):
    """A valid frame; `crc` is the CRC32C of its raw bytes."""

    kind: str
    sender: str
    message: m.Message
    crc: int


class Bad(msgspec.Struct, frozen=True):
    """A refused frame; `by` is `gossip-crc` or `parse`.

    `kind` is empty if it cannot be determined.
    """

    by: str
    why: str
    kind: str
    sender: str
    crc: int


class _Malformed(Exception):
    """Raised for a frame that contradicts the layout."""


def checksum(frame: bytes | bytearray) -> int:
    """Return the CRC32C of the frame, computed with its checksum field set to 0."""
    return int(google_crc32c.value(b"".join((frame[:CHECKSUM_AT], _ZERO, frame[_CHECKSUM_END:]))))


def reseal(frame: bytearray) -> bool:
    """Recompute the frame's guard and checksum in place.

    Return False if it has none or is too short.
    """
    if len(frame) < _HEADER.size or not frame[_FLAGS_AT] & _SEALED:
        return False
    frame[GUARD_AT:CHECKSUM_AT] = _guard(frame)
    frame[CHECKSUM_AT:_CHECKSUM_END] = checksum(frame).to_bytes(4)
    return True


def encode(message: m.Message, sender: str, *, sealed: bool) -> bytes:
    """Encode a message, with a checksum if `sealed`.

    Raises ValueError if a name or number does not fit.
    """
    kind = m.KIND_OF[type(message)]
    try:
        body = _pack_body(message)
        frame = _pack_header(kind, len(body), sender, sealed) + body
    except struct.error as error:
        raise ValueError(f"{kind} message does not fit its frame: {error}") from error
    if len(body) > MAX_BODY:
        raise ValueError(f"a {kind} message of {len(body)} bytes is over the bound of {MAX_BODY}")
    if not sealed:
        return frame
    crc: int = google_crc32c.value(frame)  # its checksum field is still 0
    return frame[:CHECKSUM_AT] + crc.to_bytes(4) + frame[_CHECKSUM_END:]


@lru_cache(maxsize=4096)
def _pack_header(kind: str, length: int, sender: str, sealed: bool) -> bytes:
    """Return a header whose checksum field is 0; it has its guard if `sealed`."""
    flags = _SEALED if sealed else 0
    header = _HEADER.pack(
        MAGIC, PROTOCOL, BODIES[kind].type, flags, 0, length, 0, 0, _pack_name(sender)
    )
    return header[:GUARD_AT] + _guard(header) + header[CHECKSUM_AT:] if sealed else header


def _guard(frame: bytes | bytearray) -> bytes:
    return int(google_crc32c.value(bytes(frame[:GUARD_AT]))).to_bytes(4)


class Framer:
    """Splits the bytes of one direction of a connection into frames.

    It ignores everything after a bad frame.
    """

    __slots__ = ("_buffer", "_checked", "_lost")

    def __init__(self, *, checked: bool) -> None:
        self._checked = checked
        self._buffer = bytearray()
        self._lost = False

    def feed(self, data: bytes | bytearray | memoryview) -> list[ValidFrame | Bad]:
        """Take the next bytes and return the complete frames; a `Bad` is always the last."""
        if self._lost:
            return []
        self._buffer += data
        found: list[ValidFrame | Bad] = []
        while self._buffer and not self._lost and (frame := self._next()) is not None:
            self._lost = isinstance(frame, Bad)
            found.append(frame)
        return found

    def end(self) -> Bad | None:
        """Handle the end of the stream; return a `Bad` if the last frame is incomplete."""
        if self._lost or not self._buffer:
            return None
        self._lost = True
        return self._bad("parse", f"cut short after {len(self._buffer)} bytes", bytes(self._buffer))

    def _next(self) -> ValidFrame | Bad | None:
        buffer = self._buffer
        if (
            self._checked
            and len(buffer) >= CHECKSUM_AT
            and (right := _guard(buffer)) != buffer[GUARD_AT:CHECKSUM_AT]
        ):
            why = f"guard {buffer[GUARD_AT:CHECKSUM_AT].hex()}, header has {right.hex()}"
            return self._bad("gossip-crc", why, bytes(buffer))
        if len(buffer) < _HEADER.size:
            return self._check_incomplete(_HEADER.size)
        length = int.from_bytes(buffer[_LENGTH_AT : _LENGTH_AT + 4])
        if length > MAX_BODY:
            return self._bad(
                "parse", f"length {length} is over the bound of {MAX_BODY}", bytes(buffer)
            )
        size = _HEADER.size + length
        if len(buffer) < size:
            return self._check_incomplete(size)
        raw = bytes(buffer[:size])
        del buffer[:size]
        return self._check_frame(raw)

    def _check_incomplete(self, size: int) -> Bad | None:
        """Return an error that is visible before `size` bytes have arrived.

        The result is always None if frames have checksums.
        """
        if self._checked:
            return None
        raw = bytes(self._buffer)
        if not MAGIC.startswith(raw[:2]):
            return self._bad("parse", "magic is wrong", raw)
        implied = implied_length(raw)
        if implied is not None and _HEADER.size + implied != size:
            return self._bad(
                "parse", f"length {size - _HEADER.size} contradicts the counts: {implied}", raw
            )
        return None

    def _check_frame(self, raw: bytes) -> ValidFrame | Bad:
        if self._checked:
            stored = int.from_bytes(raw[CHECKSUM_AT:_CHECKSUM_END])
            right = checksum(raw)
            if stored != right or not raw[_FLAGS_AT] & _SEALED:
                return self._bad(
                    "gossip-crc", f"checksum {stored:08x}, bytes have {right:08x}", raw
                )
        try:
            return _parse(raw)
        except _Malformed as error:
            return self._bad("parse", str(error), raw)

    def _bad(self, by: str, why: str, raw: bytes) -> Bad:
        kind, sender = "", ""
        if len(raw) >= _HEADER.size:
            _, _, number, *_, packed = _HEADER.unpack_from(raw)
            body = BY_TYPE.get(number)
            kind = body.kind if body is not None else ""
            found = _NAME.fullmatch(packed)
            sender = found[1].decode() if found else ""
        return Bad(by, why, kind, sender, int(google_crc32c.value(raw)))


def implied_length(frame: bytes | bytearray) -> int | None:
    """Return the body's length according to its kind and counts.

    Return None if the counts are missing or the kind is unknown.
    """
    if len(frame) < _HEADER.size:
        return None
    body = BY_TYPE.get(frame[_TYPE_AT])
    if body is None:
        return None
    fixed = body.fixed.packed
    if not body.lists:
        return fixed.size
    if len(frame) < _HEADER.size + fixed.size:
        return None
    # The counts are the last fixed fields, in the order of the lists.
    values, length = fixed.unpack_from(frame, _HEADER.size), fixed.size
    for at, (_, table) in enumerate(body.lists, -len(body.lists)):
        length += values[at] * table.packed.size
    return length


@lru_cache(maxsize=4096)
def _pack_name(name: str) -> bytes:
    packed = name.encode()
    if not _NAME.fullmatch(packed) or len(packed) > 16:
        raise ValueError(f"{name!r} cannot be a member's name; use 1 to 16 of A-Za-z0-9._-")
    return packed


@lru_cache(maxsize=4096)
def _unpack_name(packed: bytes) -> str:
    found = _NAME.fullmatch(packed)
    if found is None:
        raise _Malformed(f"{packed!r} is not a name")
    return found[1].decode()


def _parse(raw: bytes) -> ValidFrame:
    magic, protocol, number, *_, sender = _HEADER.unpack_from(raw)
    if magic != MAGIC or protocol != PROTOCOL:
        raise _Malformed(f"magic {magic.hex()} or protocol {protocol} is not ours")
    body = BY_TYPE.get(number)
    if body is None:
        raise _Malformed(f"there is no type {number}")
    return ValidFrame(
        body.kind, _unpack_name(sender), _unpack_body(body, raw), google_crc32c.value(raw)
    )


def _unpack_body(body: Body, raw: bytes) -> m.Message:
    length, implied = len(raw) - _HEADER.size, implied_length(raw)
    if implied != length:
        raise _Malformed(f"a {body.kind} of {length} bytes should have {implied}")
    fixed = body.fixed.packed.unpack_from(raw, _HEADER.size)
    lists = raw[_HEADER.size + body.fixed.packed.size :]
    if body.kind == "digest":
        rows = tuple(
            [m.DigestRow(_unpack_name(row[0]), *row[1:]) for row in _ROW.iter_unpack(lists)]
        )
        return m.Digest(rows, *fixed[:-1])
    if body.kind == "state":
        replace, everything, upto, count, _ = fixed
        split = count * _ENTRY.size
        entries = tuple(
            [
                m.GossipEntry(_unpack_name(row[0]), *row[1:])
                for row in _ENTRY.iter_unpack(lists[:split])
            ]
        )
        wanted = tuple([_unpack_name(row[0]) for row in _WANTED.iter_unpack(lists[split:])])
        return m.StateMessage(entries, wanted, bool(replace & 1), bool(everything & 1), upto)
    # The record of a kind without lists has the same fields, in the same order, as its layout.
    return _RECORDS[body.kind](
        *[_unpack_name(value) if isinstance(value, bytes) else value for value in fixed]
    )


def _pack_body(message: m.Message) -> bytes:
    if isinstance(message, m.Digest):
        rows = [
            _ROW.pack(_pack_name(row.owner), row.generation, row.version, row.hash)
            for row in message.rows
        ]
        return _DIGEST.pack(
            message.since, message.upto, message.heard, message.summary, len(rows)
        ) + b"".join(rows)
    if isinstance(message, m.StateMessage):
        entries = [
            _ENTRY.pack(
                _pack_name(e.owner), e.address, e.status, e.load, e.generation, e.version, e.digest
            )
            for e in message.entries
        ]
        wanted = [_WANTED.pack(_pack_name(name)) for name in message.wanted]
        head = _STATE.pack(
            message.replace, message.everything, message.upto, len(entries), len(wanted)
        )
        return b"".join([head, *entries, *wanted])
    values = [
        _pack_name(value) if isinstance(value, str) else value
        for value in msgspec.structs.astuple(message)
    ]
    return BODIES[m.KIND_OF[type(message)]].fixed.packed.pack(*values)
