"""What all clients have in common: drivers, commands, S3 and a user's own.

A client derives from a small subclass of `Connection` for each thing that it can do.
`keys.py` and `broker.py` have most of these *capabilities*.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from enum import StrEnum
from typing import Self


class Kind(StrEnum):
    """A kind of request to a store, such as GET. Its value is the name that users see."""

    ADD = "write"
    """Store a value under a new key."""
    SCAN = "read"
    """Show every key in the node's own replica. An application may be shown something else."""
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
    TRANSACTION = "transaction"


class RefusedError(OSError):
    """Raised by a client if a request has failed, and certainly had no effect.

    After any other exception, a write may still take effect.
    """


class UnmetError(RefusedError):
    """Raised if a store refuses a conditional write, because the condition does not hold."""


class Connection(ABC):  # noqa: B024 - the capabilities have the abstract methods
    """The base class of clients of one store node. It is not thread-safe, and never retries.

    A method raises RefusedError only if its request certainly had no effect,
    and TimeoutError if it got no answer.
    """

    starts_processes = False
    """Whether operations take processor time, so that more of them make each one slower."""
    reads_at_once = 1
    """How many threads may each `get` a key through this connection at the same time."""
    max_batch = 1
    """How many values one request can write."""

    @classmethod
    def of(cls, connection: Connection) -> Self:
        """Return a connection to a store, typed as this interface; raise TypeError if it lacks it.

        The kinds of operation that a node declares say which interfaces its connections implement.
        """
        if not isinstance(connection, cls):
            raise TypeError(f"{type(connection).__name__} is no {cls.__name__}")
        return connection

    def close(self) -> None:  # noqa: B027 - some connections have nothing to close
        """Release the connection's socket or thread."""


class LeaderQuery(Connection):
    """A connection that can tell whether its node is a leader."""

    @abstractmethod
    def require_leader(self) -> None:
        """Raise an exception, of any type, unless the connected node is a leader of its store."""
