"""Compare all items of a large dataset through a few thousand sums.

Theory of operation.
The hash of an item's key puts it into a bucket. A bucket has the count of its items, and the sums
of their hashes. A server of SQL computes those itself, so that straybit's memory does not grow.
A new item can hide a difference only in its own bucket. So the counts of differences are lower
bounds, and new items in one bucket do not hide a loss in another.
"""

from __future__ import annotations

import zlib
from collections.abc import Hashable, Iterable, Mapping
from typing import NamedTuple

from straybit.backends.clock import LIVE

MIN_BUCKETS = 1_024


class Bucket(NamedTuple):
    """How many items it has, and the sums of the hashes of their keys, values and versions."""

    size: int
    keys: int
    values: int
    versions: Hashable = None


EMPTY = Bucket(0, 0, 0)
Buckets = Mapping[int, Bucket]
"""Those that have any item, by number."""


def add_up(items: Iterable[tuple[bytes, bytes]], *, count: int, timeout_s: float) -> Buckets:
    """Return `count` buckets of keys and values, for a store that cannot hash them itself.

    Raises TimeoutError.
    """
    deadline = LIVE.now() + timeout_s
    sizes, keys, values = [0] * count, [0] * count, [0] * count
    for key, value in items:
        if LIVE.now() > deadline:
            raise TimeoutError(f"reading all of it took over {timeout_s:g} s")
        key_hash = zlib.crc32(key)
        number = key_hash % count
        sizes[number] += 1
        keys[number] += _mix(key_hash)
        values[number] += _mix(zlib.crc32(value, key_hash))
    buckets = enumerate(map(Bucket, sizes, keys, values))
    return {number: bucket for number, bucket in buckets if bucket.size}


def _mix(checksum: int) -> int:
    """A CRC is linear, so the same change of two items could cancel out in a plain sum."""
    return checksum * checksum
