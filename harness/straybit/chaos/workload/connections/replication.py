"""The replication log from which a store's replicas catch up, as `outrun_log` uses it."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection

from straybit.chaos.history.full_copy import LoggedLine


class EndlessLogError(Exception):
    """Raised if a store never trims its replication log, however long that gets.

    The message names the reason.
    """


class ReplicationLog(ABC):
    """The interface to the replication log from which a store's replicas catch up.

    Positions in that log only grow, and mean the same on all replicas. Methods raise OSError.
    """

    clients = 1
    """How many threads should call `write_filler`."""
    max_in_flight = 0
    """How many writes in a row a leader may send to a node that does not answer."""
    advice = ""
    """A sentence on the setting that makes the log shorter."""

    def require_possible(self, away: Collection[str]) -> None:  # noqa: B027 - optional
        """Raise UnsupportedError if straybit cannot force absent replicas to resync all data.

        That includes the cases in which it could, but must not.
        """

    def disconnect(self, node: str, away: Collection[str]) -> None:  # noqa: B027 - optional
        """Make a node drop its connections to unreachable replicas, as it would after a timeout."""

    @abstractmethod
    def end(self, leader: str) -> int:
        """Return a position in the replication log at or after every acknowledged write."""

    @abstractmethod
    def write_filler(self, leader: str) -> int:
        """Grow the replication log by one write that nobody reads, and return its value's size."""

    def trim(self, node: str) -> None:  # noqa: B027 - optional
        """Make a node trim its replication log now, as a timer would later.

        Raises EndlessLogError if the node never trims that log.
        """

    @abstractmethod
    def has_dropped(self, node: str, position: int) -> bool:
        """Return whether a node has dropped its replication log up to the given position."""

    def remove_filler(self, leader: str) -> None:  # noqa: B027 - optional
        """Remove the data that was written only to make the replication log grow."""

    @abstractmethod
    def find_receipt(self, node: str, *, since: float) -> LoggedLine | None:
        """Return a node's latest log line saying that it has finished a full resync, or None."""

    def find_refusal(self, node: str, *, since: float) -> LoggedLine | None:
        """Return a replica's latest log line saying that it cannot catch up, or None."""
        return None
