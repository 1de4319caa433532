"""What the drivers of keys share."""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterator

from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.keys import (
    BatchReader,
    ConditionalWriter,
    Deleter,
    KeyConnection,
)
from straybit.stores.driver import C, Driver
from straybit.stores.node import S

KEYS_PER_REQUEST = 1000
BATCH = 16
"""The `max_batch` of a driver that has batches."""
ABSENT_KEY = "absent"
"""A key that nothing writes."""


class KeyDriver(Driver[S, C], KeyConnection, BatchReader, Deleter, ConditionalWriter):
    """Uses only the keys of its own run.

    Its `read` shows the copy of its own node, or says with `RelayedValues` that there is none.
    """

    kinds = frozenset(
        {Kind.ADD, Kind.SCAN, Kind.PUT, Kind.GET, Kind.DELETE, Kind.IF_MATCH, Kind.IF_NONE_MATCH}
    )

    def require_login(self) -> None:
        """See Driver."""
        self.get(ABSENT_KEY)


def batches_of(keys: Collection[str]) -> Iterator[list[str]]:
    """Yield the keys for each request. Even a read of no keys must show that a node answers."""
    remaining = iter(keys or [ABSENT_KEY])
    while batch := list(itertools.islice(remaining, KEYS_PER_REQUEST)):
        yield batch


def ranges_of(keys: Collection[str]) -> list[tuple[str, str]]:
    """Return the first and last key of ranges that cover these keys.

    Each has at most 256 keys that count in hex.
    """
    groups = itertools.groupby(sorted(keys or [ABSENT_KEY]), lambda key: key[:-2])
    return [(group[0], group[-1]) for group in (list(keys) for _, keys in groups)]
