"""Encodings that hide other bytes: base64, masks and compression.

brotli and zstd are only read if their packages are installed. straybit does not depend on them,
because HTTP clients ask for these codings as soon as they can import them.
"""

from __future__ import annotations

import binascii
import re
import zlib
from bisect import bisect_left
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from importlib import import_module
from types import ModuleType
from typing import NamedTuple

from straybit_faults.values.leaf import MAX_UNPACKED, LayerStep, LimitError
from straybit_faults.values.lz77 import decompress_lz4, decompress_snappy
from straybit_faults.values.text import ESCAPES, escaped_offset, unescape
from straybit_faults.wires import lzw

MASK_SIZE = 4

PYTHON_DECODERS = {"lzw": lzw.decompress, "snappy": decompress_snappy, "lz4": decompress_lz4}
"""The compressed formats that are unpacked without a library."""

_BASE64 = re.compile(rb"[A-Za-z0-9+/]+={0,2}|[A-Za-z0-9_-]+={0,2}")
_ALPHANUMERIC = re.compile(rb"[A-Za-z0-9]+={0,2}")
_FLUSH = b"\x00\x00\xff\xff"
"""What a WebSocket sender removes from the end of each compressed message (RFC 7692, 7.2.1)."""
_TOO_LARGE = f"it unpacks to more than {MAX_UNPACKED // 1024} KiB"


class Unpacked(NamedTuple):
    """The content of a layer. `refused_by` names the check that makes a receiver discard it."""

    content: bytes
    refused_by: str = ""


def unpack(step: LayerStep, data: bytes) -> Unpacked:
    """Return the content of `data`, which may end early. Raises ValueError and LimitError."""
    if step.layer in ESCAPES:
        return Unpacked(unescape(step.layer, data))
    unpacked = _UNPACKERS[step.layer](data, step.context)
    if len(unpacked.content) > MAX_UNPACKED:
        raise LimitError(_TOO_LARGE)
    return unpacked


def locate(step: LayerStep, data: bytes, start: int, stop: int) -> tuple[int, int]:
    """Return the part of `data` that may hold the bytes from `start` to `stop` of its content."""
    if step.layer in ESCAPES:
        return escaped_offset(step.layer, data, start), escaped_offset(step.layer, data, stop)
    if step.layer == "base64":
        return 4 * start // 3, min(len(data), -(-4 * stop // 3))
    if step.layer == "mask":
        return start, stop

    def size_after(count: int) -> int:
        with suppress(ValueError):
            return len(unpack(step, data[:count]).content)
        return 0

    # Compressors that work in blocks give nothing until a block is complete.
    last = bisect_left(range(len(data)), stop, key=size_after)
    first = bisect_left(range(last), start, key=size_after)
    is_gradual = size_after(first) < stop or step.layer not in ("zstd", "br")
    return max(0, first - 2) if is_gradual else 0, last


def is_compression(layer: str) -> bool:
    """Return whether a layer is a compressed format."""
    return layer in ("gzip", "zlib", "deflate", "deflate-stream", "br", "zstd", *PYTHON_DECODERS)


def compression_of(data: bytes) -> str:
    """Return the compressed format that `data` begins like, or an empty string."""
    if data.startswith(b"\x1f\x8b\x08"):
        return "gzip"
    if data.startswith(b"\x28\xb5\x2f\xfd"):
        return "zstd"
    return "zlib" if data.startswith((b"\x78\x01", b"\x78\x5e", b"\x78\x9c", b"\x78\xda")) else ""


def base64_alphabet(data: bytes) -> bytes | None:
    """Return the two extra characters that base64 text uses, if any; None if it is not base64."""
    if _BASE64.fullmatch(data) is None:
        return None
    if _ALPHANUMERIC.fullmatch(data):
        return b""
    return b"+/" if b"+" in data or b"/" in data else b"-_"


# -- the formats -----------------------------------------------------------------------------------


def _base64(data: bytes, alphabet: bytes) -> Unpacked:
    # If the sender's alphabet is unknown, only letters and digits are certain to be valid.
    if base64_alphabet(data) not in (b"", alphabet):
        raise ValueError("not base64")
    standard = data.rstrip(b"=").translate(bytes.maketrans(b"-_", b"+/"))
    return Unpacked(binascii.a2b_base64(standard + b"=" * (-len(standard) % 4), strict_mode=True))


def _mask(data: bytes, context: bytes) -> Unpacked:
    key = (context[:MASK_SIZE] * (len(data) // MASK_SIZE + 1))[: len(data)]
    return Unpacked((int.from_bytes(data) ^ int.from_bytes(key)).to_bytes(len(data)))


def _inflate(data: bytes, window: bytes = b"") -> tuple[bytes, bytes | None]:
    """Return the content of raw deflate data, and what follows; None if it has not ended."""
    inflater = zlib.decompressobj(-zlib.MAX_WBITS, window)
    try:
        content = inflater.decompress(data, MAX_UNPACKED + 1)
    except zlib.error as error:
        raise ValueError(str(error)) from None
    return content, inflater.unused_data if inflater.eof else None


def _with_checksum(
    name: str, head: int, checksum: Callable[[bytes], bytes], data: bytes
) -> Unpacked:
    content, trailer = _inflate(data[head:])
    is_intact = trailer is not None and trailer.startswith(checksum(content))
    return Unpacked(content, "" if is_intact else f"{name}'s checksum")


def _gzip(data: bytes, _: bytes) -> Unpacked:
    """See RFC 1952, 2.3. The library would not hand over content whose checksum is wrong."""
    flags = int.from_bytes(data[3:4])
    head = 10
    if flags & 0x04:
        head += 2 + int.from_bytes(data[head : head + 2], "little")
    for text_flag in (0x08, 0x10):
        if flags & text_flag:
            head = data.index(b"\0", head) + 1
    if flags & 0x02:
        head += 2
    return _with_checksum("gzip", head, lambda data: zlib.crc32(data).to_bytes(4, "little"), data)


def _zlib(data: bytes, _: bytes) -> Unpacked:
    return _with_checksum("zlib", 2, lambda content: zlib.adler32(content).to_bytes(4), data)


def _deflate(data: bytes, _: bytes) -> Unpacked:
    content, rest = _inflate(data)
    return Unpacked(content, "deflate's decoder" if rest is None else "")


def _deflate_stream(data: bytes, window: bytes) -> Unpacked:
    return Unpacked(_inflate(data + _FLUSH, window)[0])


def _in_python(layer: str, data: bytes, _: bytes) -> Unpacked:
    content, is_complete = PYTHON_DECODERS[layer](data, MAX_UNPACKED + 1)
    return Unpacked(content, "" if is_complete else f"{layer}'s decoder")


def _optional(module: str, coding: str) -> ModuleType:
    try:
        return import_module(module)
    except ImportError:
        raise LimitError(f"it is compressed with {coding}; pip install {module}") from None


def _brotli(data: bytes, _: bytes) -> Unpacked:
    brotli = _optional("brotli", "brotli")
    decompressor = brotli.Decompressor()
    if not hasattr(decompressor, "can_accept_more_data"):  # it cannot limit its output
        raise LimitError("it is compressed with brotli; pip install 'brotli>=1.2'")
    try:
        content = decompressor.process(data, output_buffer_limit=MAX_UNPACKED + 1)
    except brotli.error as error:
        raise ValueError(str(error)) from None
    return Unpacked(content, "" if decompressor.is_finished() else "brotli's decoder")


_ZSTD_CHECKSUM_FLAG = 0x04
_ZSTD_MAX_WINDOW = 1 << 23
"""The largest window that HTTP allows (RFC 9659)."""


def _zstd(data: bytes, _: bytes) -> Unpacked:
    zstandard = _optional("zstandard", "zstd")
    read = partial(_read_zstd, zstandard)
    with suppress(ValueError):
        return read(data)
    # Tell the decoder that there is no checksum, to learn whether that is what it refuses.
    if len(data) < 9 or not data[4] & _ZSTD_CHECKSUM_FLAG:
        raise ValueError("not valid zstd")
    unchecked = data[:4] + bytes([data[4] ^ _ZSTD_CHECKSUM_FLAG]) + data[5:-4]
    return Unpacked(read(unchecked).content, "zstd's checksum")


def _read_zstd(zstandard: ModuleType, data: bytes) -> Unpacked:
    decompressor = zstandard.ZstdDecompressor(max_window_size=_ZSTD_MAX_WINDOW)
    try:
        content = decompressor.stream_reader(data).read(MAX_UNPACKED + 1)
        if len(content) > MAX_UNPACKED:
            return Unpacked(content)
        # Only this interface says whether the frame is complete, but it has no limit of its own.
        frame = decompressor.decompressobj()
        frame.decompress(data)
    except zstandard.ZstdError as error:
        raise ValueError(str(error)) from None
    return Unpacked(content, "" if frame.eof else "zstd's decoder")


_UNPACKERS: dict[str, Callable[[bytes, bytes], Unpacked]] = {
    "base64": _base64,
    "mask": _mask,
    "gzip": _gzip,
    "zlib": _zlib,
    "deflate": _deflate,
    "deflate-stream": _deflate_stream,
    "br": _brotli,
    "zstd": _zstd,
    **{layer: partial(_in_python, layer) for layer in PYTHON_DECODERS},
}
