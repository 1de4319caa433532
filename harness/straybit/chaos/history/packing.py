"""Operations in little memory, for the time in which nothing reads them."""

from __future__ import annotations

import zlib
from collections.abc import Sequence

import msgspec

from straybit.chaos.history.operations import Operation

_DECODER = msgspec.msgpack.Decoder(list[Operation])


def pack(operations: Sequence[Operation]) -> bytes:
    """Return about a tenth of the memory that the operations take."""
    return zlib.compress(msgspec.msgpack.encode(operations), level=1)


def unpack(packed: bytes) -> list[Operation]:
    """Return what `pack` was given."""
    return _DECODER.decode(zlib.decompress(packed))
