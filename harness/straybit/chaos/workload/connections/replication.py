"""The log from which the nodes of a store catch up, as `outrun_log` sees it."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection

from straybit.chaos.history.full_copy import LoggedLine


class EndlessLogError(Exception):
    """Raised if a store keeps its log however long it gets. The message names the reason."""


class ReplicationLog(ABC):
    """The log from which a store's replicas catch up. Methods raise OSError.

    Its positions only grow, and mean the same on all replicas.
    """

    clients = 1
    """How many threads should call `write_filler`."""
    max_in_flight = 0
    """How many writes in a row a leader may send to a node that does not answer."""
    advice = ""
    """A sentence on the setting that makes the log shorter."""

    def require_possible(self, away: Collection[str]) -> None:  # noqa: B027 - optional
        """Raise UnsupportedError if these nodes must not, or cannot, be tested."""

    def disconnect(self, node: str, away: Collection[str]) -> None:  # noqa: B027 - optional
        """Let a node close its links to those that are away, as it would after a timeout."""

    @abstractmethod
    def end(self, leader: str) -> int:
        """Return a position in the log that is at or after every acknowledged write."""

    @abstractmethod
    def write_filler(self, leader: str) -> int:
        """Make the log longer by a write that nobody reads. Return the bytes of its value."""

    def trim(self, node: str) -> None:  # noqa: B027 - optional
        """Make a node trim its log now, as a timer would later. Raises EndlessLogError."""

    @abstractmethod
    def has_dropped(self, node: str, position: int) -> bool:
        """Return whether a node can no longer send the log up to a position."""

    def remove_filler(self, leader: str) -> None:  # noqa: B027 - optional
        """Remove whatever `write_filler` has stored."""

    @abstractmethod
    def find_receipt(self, node: str, *, since: float) -> LoggedLine | None:
        """Return a node's latest report that it has installed a full copy."""

    def find_refusal(self, node: str, *, since: float) -> LoggedLine | None:
        """Return a node's latest report that it cannot catch up."""
        return None
