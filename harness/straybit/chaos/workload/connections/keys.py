"""The capabilities of a `Connection` to a store of keys."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Collection, Mapping
from contextlib import AbstractContextManager

from straybit.chaos.workload.connections.connection import Connection, Kind

KEY_KINDS = frozenset({Kind.ADD, Kind.SCAN, Kind.GET_MANY, Kind.PUT, Kind.GET, Kind.DELETE})
"""The plain writes and reads of keys."""


class CountedValues(dict[str, bytes]):
    """The keys and values that one read returned, and how often each key occurred in it.

    A key that occurs twice may show that a write was applied twice.
    """

    def __init__(self, values: Mapping[str, bytes], counts: Mapping[str, int]) -> None:
        super().__init__(values)
        self.counts = counts


class RelayedValues(dict[str, bytes]):
    """The values that a node fetched from other nodes, since it keeps no replica itself.

    A node that should have a replica never returns this: its read fails instead.
    """


class KeyConnection(Connection):
    """A connection to a store that can write and read single keys."""

    @abstractmethod
    def put(self, key: str, value: bytes) -> None:
        """Store a value under a key, replacing any earlier value."""

    @abstractmethod
    def get(self, key: str) -> bytes | None:
        """Return a key's value as an application would get it, or None if the key is absent."""

    def add(self, key: str, value: bytes) -> None:
        """Store a value under a new key."""
        self.put(key, value)

    def add_many(self, values: Mapping[str, bytes]) -> None:
        """Store up to `max_batch` new keys and their values with one request.

        If the store refuses the request, none of them is stored.
        """
        ((key, value),) = values.items()
        self.add(key, value)


class BatchReader(Connection):
    """A connection that can read many keys with one request."""

    @abstractmethod
    def read(self, keys: Collection[str]) -> Mapping[str, bytes]:
        """Read many keys at once, and return the values of those that exist.

        The result may include other keys. It may be a `CountedValues` or a `RelayedValues`, which
        also tell how often each key occurred, or that other nodes supplied the values.
        """


class Deleter(Connection):
    """A connection that can delete a key."""

    @abstractmethod
    def delete(self, key: str) -> None:
        """Remove a key, if it exists."""


class ConditionalWriter(Connection):
    """A connection that can write a key only if it has an expected value, or is absent."""

    @abstractmethod
    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        """Write a key only if its current value is `expected`, or else raise UnmetError.

        `expected` is a value that was read or acknowledged before. None stands for an absent key.
        """


class Lister(Connection):
    """A connection that can list keys with their sizes."""

    @abstractmethod
    def list_sizes(self, prefix: str) -> Mapping[str, int]:
        """Return the size of each value whose key has this prefix."""


class StagedWriter(Connection):
    """A connection that can write a key with S3's server-side copy or multipart upload."""

    @abstractmethod
    def staged(
        self, kind: Kind, key: str, value: bytes
    ) -> AbstractContextManager[Callable[[], None]]:
        """Prepare a server-side copy or a multipart upload, and yield a function to finish it.

        This uploads the copy's source or the parts. Only the yielded function changes the key.
        """
