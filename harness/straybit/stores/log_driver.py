"""What a driver adds for `outrun_log`. The table `full_copy` of its facts has the rest."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection


class LogDriver(ABC):
    """The log of one node, from which its peers catch up. See `ReplicationLog`."""

    @abstractmethod
    def log_end(self) -> int:
        """Return a leader's latest position."""

    def has_dropped(self, position: int) -> bool:
        """Return whether it says that it can no longer send the log up to a position."""
        return False

    def log_size(self) -> int | None:
        """Return how much of its log it is set up to keep, if it tells."""
        return None

    @abstractmethod
    def write_filler(self) -> int:
        """Make the log longer, and store as little as possible. Return the bytes of the value."""

    def remove_filler(self) -> None:  # noqa: B027 - optional
        """Remove what that has stored."""

    def drop_replicas(self, hosts: Collection[str]) -> None:  # noqa: B027 - optional
        """Close the links over which it sends its log to these hosts."""

    def trim_log(self) -> None:  # noqa: B027 - optional
        """Drop now what a timer would drop later. Raises EndlessLogError."""
