"""What a driver may add for one fault or one drafted test. Methods raise OSError."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Collection, Mapping
from typing import NamedTuple

from straybit.chaos.workload.connections.connection import Connection
from straybit.stores.references import LoginSource


class Flusher(Connection):
    """For bit rot, in a store that may still move or rewrite its data after a stop."""

    @abstractmethod
    def flush(self) -> None:
        """Bring the data into its final form in the node's files."""


class LateSaver(Connection):
    """For the tests of disks, in a store whose new writes may be only in memory."""

    @abstractmethod
    def save_folder(self) -> str:
        """Return the folder to which the node will write them, or an empty string."""


class CandidacyQuery(Connection):
    """For the test of a failover, in a store that can bar a node from leading."""

    @abstractmethod
    def require_candidacy(self) -> None:
        """Raise OSError if the node is set up never to lead."""


class CacheSign(NamedTuple):
    """A clause on why a store may be a cache. A setting or an experiment makes that certain."""

    reason: str
    is_certain: bool = False


class CacheQuery(Connection):
    """For `init`, in a store that is often a cache."""

    @abstractmethod
    def find_cache_sign(self) -> CacheSign | None:
        """Return None if it has lasting data, and saves that."""

    @abstractmethod
    def require_no_jobs(self) -> None:
        """Raise OSError if anybody takes jobs from it, or it has a queue."""

    @abstractmethod
    def remove_users_data(self) -> None:
        """Remove all but straybit's data. This is only for a copy."""


class BackupStressor(Connection):
    """For the test of a backup: makes a small store behave as a large one does during a backup.

    That test discards its copy of the store, so nothing here has to be undone.
    """

    def prepare_backup(self) -> None:
        """Get the node ready. This is called once, about a second before a backup."""

    def churn(self) -> None:
        """Make the node checkpoint or compact. This is called repeatedly during a backup.

        A follower does what it can, which may be nothing.
        """

    def describe_archive(self) -> str:
        """Return a phrase if the node says that it does not archive its log now, or else ""."""
        return ""


class BackupPlanner(Connection):
    """For `init`, in a store whose usual commands for a backup depend on the server."""

    @abstractmethod
    def backup_values(self, source: LoginSource) -> Mapping[str, str]:
        """Return the text for each `<NAME>` in `BackupFacts`. An OSError says why none fits."""


class LogDriver(Connection):
    """For `outrun_log`: the log of one node, from which its peers catch up.

    See `ReplicationLog`. The table `full_copy` of the store's facts has the rest.
    """

    @abstractmethod
    def log_end(self) -> int:
        """Return a leader's latest position."""

    def has_dropped(self, position: int) -> bool:
        """Return whether it says that it can no longer send the log up to a position."""
        return False

    def window_end(self) -> int | None:
        """Return a position that its window has reached, or None if its log is no window.

        A window slides: the node keeps a fixed number of entries, and drops the older ones at once.
        """
        return None

    def log_size(self) -> int | None:
        """Return how much of its log it is set up to keep, if it tells."""
        return None

    @abstractmethod
    def write_filler(self) -> int:
        """Make the log longer, and store as little as possible. Return the bytes of the value."""

    def remove_filler(self) -> None:
        """Remove what that has stored."""

    def drop_replicas(self, hosts: Collection[str]) -> None:
        """Close the links over which it sends its log to these hosts."""

    def trim_log(self) -> None:
        """Drop now what a timer would drop later. Raises EndlessLogError."""
