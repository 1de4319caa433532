"""Decoders of Snappy and LZ4, in which Kafka's clients compress records.

Both formats alternate literal bytes with copies of earlier output.
The libraries for them have native code, and return nothing of data that is cut off.
Each decoder here returns the content, and whether it is complete. It stops soon after `limit`
bytes, and raises ValueError for invalid data.
"""

from __future__ import annotations

from collections.abc import Callable

_XERIAL = b"\x82SNAPPY\0"
_XERIAL_HEAD_SIZE = 16
_SNAPPY_LONG_LITERAL = 60

_LZ4 = b"\x04\x22\x4d\x18"
_LZ4_DICTIONARY, _LZ4_CONTENT_SIZE, _LZ4_BLOCK_CHECKSUMS = 0x01, 0x08, 0x10
_LZ4_STORED = 1 << 31
_LZ4_MIN_COPY = 4


class _Decoder:
    """The input and the output so far. Its methods raise EOFError at the end of either."""

    def __init__(self, data: bytes, limit: int) -> None:
        self.data = data
        self.at = 0
        self.output = bytearray()
        self._limit = limit

    def run(self, decode: Callable[[_Decoder], None]) -> tuple[bytes, bool]:
        try:
            decode(self)
        except EOFError:
            return bytes(self.output), False
        return bytes(self.output), True

    def take(self, size: int) -> bytes:
        self.at += size
        if self.at > len(self.data) or len(self.output) >= self._limit:
            raise EOFError
        return self.data[self.at - size : self.at]

    def integer(self, size: int) -> int:
        return int.from_bytes(self.take(size), "little")

    def literal(self, size: int) -> None:
        self.output += self.data[self.at : self.at + size]
        self.take(size)

    def copy(self, distance: int, size: int) -> None:
        if not 0 < distance <= len(self.output):
            raise ValueError("a copy of bytes that do not exist")
        size = min(size, self._limit)
        start = len(self.output) - distance
        # A copy may overlap its own output, which repeats it.
        repeated = self.output[start : start + size] * (size // distance + 1)
        self.output += repeated[:size]


def decompress_snappy(data: bytes, limit: int) -> tuple[bytes, bool]:
    """Decode one block of Snappy, or several in the framing of Java's library."""
    return _Decoder(data, limit).run(_snappy)


def _snappy(decoder: _Decoder) -> None:
    if not decoder.data.startswith(_XERIAL):
        _snappy_block(decoder)
        return
    decoder.take(_XERIAL_HEAD_SIZE)
    while decoder.at < len(decoder.data):
        size = int.from_bytes(decoder.take(4))
        end = decoder.at + size
        _snappy_block(decoder)
        if decoder.at != end:
            raise ValueError("a block of another size than announced")


def _snappy_block(decoder: _Decoder) -> None:
    end = len(decoder.output)
    for shift in range(0, 32, 7):
        byte = decoder.integer(1)
        end += (byte & 0x7F) << shift
        if byte < 0x80:
            break
    while len(decoder.output) < end:
        size, kind = divmod(decoder.integer(1), 4)
        if kind == 0:
            if size >= _SNAPPY_LONG_LITERAL:
                size = decoder.integer(size - _SNAPPY_LONG_LITERAL + 1)
            decoder.literal(size + 1)
        elif kind == 1:
            high_byte, size = divmod(size, 8)
            decoder.copy(high_byte << 8 | decoder.integer(1), size + 4)
        else:
            decoder.copy(decoder.integer(2 if kind == 2 else 4), size + 1)
    if len(decoder.output) > end:
        raise ValueError("more content than announced")


def decompress_lz4(data: bytes, limit: int) -> tuple[bytes, bool]:
    """Decode a frame of LZ4. Its optional checksums are not verified."""
    return _Decoder(data, limit).run(_lz4)


def _lz4(decoder: _Decoder) -> None:
    if decoder.take(len(_LZ4)) != _LZ4:
        raise ValueError("not a frame of LZ4")
    flags = decoder.integer(1)
    decoder.take(1)  # maximum size of a block
    decoder.take(8 if flags & _LZ4_CONTENT_SIZE else 0)
    decoder.take(4 if flags & _LZ4_DICTIONARY else 0)
    decoder.take(1)  # checksum of the head
    while size := decoder.integer(4):
        if size & _LZ4_STORED:
            decoder.literal(size - _LZ4_STORED)
        else:
            _lz4_block(decoder, decoder.at + size)
        decoder.take(4 if flags & _LZ4_BLOCK_CHECKSUMS else 0)


def _lz4_block(decoder: _Decoder, end: int) -> None:
    while decoder.at < end:
        literal_size, copy_size = divmod(decoder.integer(1), 16)
        decoder.literal(_lz4_size(decoder, literal_size))
        if decoder.at < end:
            distance = decoder.integer(2)
            decoder.copy(distance, _lz4_size(decoder, copy_size) + _LZ4_MIN_COPY)
    if decoder.at > end:
        raise ValueError("a block of another size than announced")


def _lz4_size(decoder: _Decoder, size: int) -> int:
    """Return a size, which further bytes extend as long as all bits are set."""
    is_extended = size == 0x0F
    while is_extended:
        byte = decoder.integer(1)
        size += byte
        is_extended = byte == 0xFF
    return size
