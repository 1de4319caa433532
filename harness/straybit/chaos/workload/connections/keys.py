"""The capabilities of a `Connection` to a store of keys."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Collection, Mapping
from contextlib import AbstractContextManager

from straybit.chaos.workload.connections.connection import Connection, Kind

KEY_KINDS = frozenset({Kind.ADD, Kind.SCAN, Kind.GET_MANY, Kind.PUT, Kind.GET, Kind.DELETE})
"""The plain writes and reads of keys."""


class CountedValues(dict[str, bytes]):
    """The result of a read that can show a key several times, with the `counts` by key."""

    def __init__(self, values: Mapping[str, bytes], counts: Mapping[str, int]) -> None:
        super().__init__(values)
        self.counts = counts


class RelayedValues(dict[str, bytes]):
    """The result of a read through a node that is not meant to have a copy, and has asked others.

    A node that should have a replica never returns this: its read fails instead.
    """


class KeyConnection(Connection):
    """A connection that can put, get and add keys."""

    @abstractmethod
    def put(self, key: str, value: bytes) -> None:
        """Store or replace a value."""

    @abstractmethod
    def get(self, key: str) -> bytes | None:
        """Return a value as an application would get it, or None if the key is absent."""

    def add(self, key: str, value: bytes) -> None:
        """Store a value under a new key."""
        self.put(key, value)

    def add_many(self, values: Mapping[str, bytes]) -> None:
        """Store up to `max_batch` new keys with one request. A refusal holds for all of them."""
        ((key, value),) = values.items()
        self.add(key, value)


class BatchReader(Connection):
    """A connection that can read many keys with one request."""

    @abstractmethod
    def read(self, keys: Collection[str]) -> Mapping[str, bytes]:
        """Return the values of those keys that exist, and perhaps of others.

        `CountedValues` and `RelayedValues` tell more than a plain mapping.
        """


class Deleter(Connection):
    """A connection that can delete a key."""

    @abstractmethod
    def delete(self, key: str) -> None:
        """Remove a key, if it exists."""


class ConditionalWriter(Connection):
    """A connection that can write a key only if it has an expected value, or none."""

    @abstractmethod
    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        """Store a value if the key has the `expected` one, which was read or acknowledged before.

        None stands for an absent key. Raises UnmetError if the key has another one.
        """


class Lister(Connection):
    """A connection that can list keys with their sizes."""

    @abstractmethod
    def list_sizes(self, prefix: str) -> Mapping[str, int]:
        """Return the size of each value whose key has this prefix."""


class StagedWriter(Connection):
    """A connection that can write a key by a copy or a multipart upload."""

    @abstractmethod
    def staged(
        self, kind: Kind, key: str, value: bytes
    ) -> AbstractContextManager[Callable[[], None]]:
        """Upload the parts or the source of a copy, and yield the one step that changes the key."""
