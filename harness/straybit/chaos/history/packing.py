"""Compress operations to save memory while nothing reads them."""

from __future__ import annotations

import zlib
from collections.abc import Sequence

import msgspec

from straybit.chaos.history.operations import Operation

_DECODER = msgspec.msgpack.Decoder(list[Operation])


def pack(operations: Sequence[Operation]) -> bytes:
    """Compress a list of logged requests to about a tenth of its size in memory."""
    return zlib.compress(msgspec.msgpack.encode(operations), level=1)


def unpack(packed: bytes) -> list[Operation]:
    """Decompress a list of logged requests that `pack` has compressed."""
    return _DECODER.decode(zlib.decompress(packed))
