"""What the mixed workload asks of a client."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from enum import StrEnum


class Kind(StrEnum):
    """A kind of operation, by the name that users see."""

    GET = "GET"
    PUT = "PUT"
    DELETE = "DELETE"
    LIST = "LIST"
    COPY = "COPY"
    MULTIPART = "multipart upload"
    IF_MATCH = "If-Match"
    IF_NONE_MATCH = "If-None-Match"


class KeyClient(ABC):
    """One client of one node, which never retries. It implements the methods of its `kinds`.

    A method raises RefusedError only if its request certainly had no effect.
    """

    kinds = frozenset({Kind.GET, Kind.PUT})
    stores_objects = False
    """Whether values may be large, and need not be text."""
    starts_processes = False
    """Whether its operations take processor time, so that more of them make each one slower."""

    @abstractmethod
    def put(self, key: str, value: bytes) -> None:
        """Store or replace a value."""

    @abstractmethod
    def get(self, key: str) -> bytes | None:
        """Return a value, or None if the key is absent."""

    def delete(self, key: str) -> None:
        """Remove a key, if it exists."""
        raise NotImplementedError("optional: a client lists what it implements in `kinds`")

    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        """Store a value if the key has the `expected` one, which was read or acknowledged before.

        None stands for an absent key. Raises UnmetError if the key has another one.
        """
        raise NotImplementedError("optional: a client lists what it implements in `kinds`")

    def list_sizes(self, prefix: str) -> Mapping[str, int]:
        """Return the size of each value whose key has this prefix."""
        raise NotImplementedError("optional: a client lists what it implements in `kinds`")

    def staged(
        self, kind: Kind, key: str, value: bytes
    ) -> AbstractContextManager[Callable[[], None]]:
        """Upload the parts or the source of a copy, and yield the one step that changes the key."""
        raise NotImplementedError("optional: a client lists what it implements in `kinds`")

    def close(self) -> None:  # noqa: B027 - most clients have nothing to close
        """Close any connection."""
