"""The one protocol for clients. Commands, S3 and a user's own client each implement it."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Mapping
from contextlib import AbstractContextManager
from enum import StrEnum

_OPTIONAL = "optional: a store lists the kinds that each of its nodes takes"


class Kind(StrEnum):
    """A kind of operation, by the name that users see."""

    ADD = "write"
    """Store a value under a new key."""
    SCAN = "read"
    """Show every key in the node's own copy. An application may be shown something else."""
    GET_MANY = "batch read"
    GET = "GET"
    PUT = "PUT"
    DELETE = "DELETE"
    LIST = "LIST"
    COPY = "COPY"
    MULTIPART = "multipart upload"
    IF_MATCH = "If-Match"
    IF_NONE_MATCH = "If-None-Match"
    LEADER = "leader"
    SEND = "send"
    RECEIVE = "receive"
    READ_LOG = "read of the log"


class RefusedError(OSError):
    """Raised by a client if a request has failed, and certainly had no effect.

    After any other exception, a write may still take effect.
    """


class UnmetError(RefusedError):
    """The store says that the condition of a write does not hold."""


class CountedValues(dict[str, bytes]):
    """The result of a read that can show a key several times, with the `counts` by key."""

    def __init__(self, values: Mapping[str, bytes], counts: Mapping[str, int]) -> None:
        super().__init__(values)
        self.counts = counts


class Connection(ABC):
    """A client of one node, for one thread at a time. It never retries.

    A method raises RefusedError only if its request certainly had no effect,
    and TimeoutError if it got no answer.
    """

    starts_processes = False
    """Whether its operations take processor time, so that more of them make each one slower."""
    max_batch = 1
    """How many values `add_many` takes."""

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
        """Store values under new keys, with one request. A refusal holds for all of them."""
        ((key, value),) = values.items()
        self.add(key, value)

    def read(self, keys: Collection[str]) -> Mapping[str, bytes]:
        """Return the values of those keys that exist, and perhaps of others: SCAN or GET_MANY."""
        raise NotImplementedError(_OPTIONAL)

    def delete(self, key: str) -> None:
        """Remove a key, if it exists."""
        raise NotImplementedError(_OPTIONAL)

    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        """Store a value if the key has the `expected` one, which was read or acknowledged before.

        None stands for an absent key. Raises UnmetError if the key has another one.
        """
        raise NotImplementedError(_OPTIONAL)

    def list_sizes(self, prefix: str) -> Mapping[str, int]:
        """Return the size of each value whose key has this prefix."""
        raise NotImplementedError(_OPTIONAL)

    def staged(
        self, kind: Kind, key: str, value: bytes
    ) -> AbstractContextManager[Callable[[], None]]:
        """Upload the parts or the source of a copy, and yield the one step that changes the key."""
        raise NotImplementedError(_OPTIONAL)

    def require_leader(self) -> None:
        """Raise any exception unless the node is a leader."""
        raise NotImplementedError(_OPTIONAL)

    def close(self) -> None:  # noqa: B027 - some connections have nothing to close
        """Release its socket or its thread."""
