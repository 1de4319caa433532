"""The elements of an array in PostgreSQL's binary format.

An array has a head, the size and the lower bound of each dimension, and its elements.
Each element follows its length, which is -1 for NULL. The head names the type of the elements,
so an array is known by its layout, also if its own type is not.
"""

from __future__ import annotations

import struct
from math import prod
from typing import NamedTuple

MAX_DIMENSIONS = 6
"""PostgreSQL's own limit."""

MAX_READ_BYTES = 65_536
"""Number of bytes of an array in which elements are looked for."""

_HEAD = struct.Struct(">III")  # the number of dimensions, whether there are NULLs, and the type
_DIMENSION = struct.Struct(">Ii")
_LENGTH = struct.Struct(">i")
_NULL = -1


class BinaryArray(NamedTuple):
    """`elements` has the offset and the length of each element other than NULL.

    `unread` is the number of bytes at the end that were not searched for elements.
    """

    element_type: int
    elements: list[tuple[int, int]]
    unread: int = 0


def read_array(data: bytes, at: int, length: int, *, may_end_early: bool) -> BinaryArray | None:
    """Return the array that fills `length` bytes at `at`, or None if they have another layout.

    With `may_end_early`, the array may continue beyond the end of `data`.
    """
    end = at + length
    stop = min(end, len(data), at + MAX_READ_BYTES)
    if at + _HEAD.size > stop:
        return None
    dimensions, has_nulls, element_type = _HEAD.unpack_from(data, at)
    first = at + _HEAD.size + dimensions * _DIMENSION.size
    if dimensions > MAX_DIMENSIONS or has_nulls > 1 or not element_type or first > stop:
        return None
    sizes = [size for size, _ in _DIMENSION.iter_unpack(data[at + _HEAD.size : first])]
    missing = prod(sizes) if sizes else 0

    array = BinaryArray(element_type, [])
    place = first
    while missing and place + _LENGTH.size <= stop:
        (size,) = _LENGTH.unpack_from(data, place)
        place += _LENGTH.size
        if size < _NULL:
            return None
        if size != _NULL:
            array.elements.append((place, min(size, end - place)))
            place += size
        missing -= 1
    if not missing and place == end:
        return array
    is_partial = (may_end_early and end >= len(data)) or (length > MAX_READ_BYTES and place <= end)
    if not (is_partial and array.elements):
        return None
    return array._replace(unread=max(0, end - place) if length > MAX_READ_BYTES else 0)
