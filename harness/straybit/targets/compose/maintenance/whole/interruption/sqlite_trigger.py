"""Kill an SQLite migration while a helper locks the database against another commit."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.disks.agent import AgentProcess
from straybit.targets.compose.maintenance.whole.interruption.kills import (
    Kill,
    KillPoint,
    SqliteKill,
)
from straybit.targets.compose.maintenance.whole.interruption.migrators import Migrators
from straybit_faults.disk import update_protocol as protocol
from straybit_faults.disk.update_protocol import Commits

POLL_S = 0.25


class SqliteTrigger:
    """Kills a migration of SQLite between two commits, by watching its database files.

    Methods raise BackendError.
    """

    def __init__(self, agent: AgentProcess, copy: ApplicationCopy, migrators: Migrators) -> None:
        self._agent = agent
        self._migrators = migrators
        self._points: dict[str, dict[str, str]] = defaultdict(dict)
        """For each volume, the mount point in each service that can write to it."""
        for name, summary in copy.by_name().items():
            for mount in summary.mounts:
                if mount.name and mount.is_writable:
                    self._points[mount.name][service_of(name)] = mount.destination.rstrip("/")
        self._volumes = [one for one in self._points if self._migrators_in(one)]
        self.paths = agent.ask(protocol.FindDatabases(self._volumes), list[str])

    def _migrators_in(self, path: str) -> list[str]:
        return sorted(self._migrators.services.intersection(self._points[_volume_of(path)]))

    def locate(self, path: str, service: str = "") -> tuple[str, str]:
        """Translate a file's path in a volume into a service that mounts it, and its path there.

        The given path begins with the name of the volume.
        """
        service = service or self._migrators_in(path)[0]
        volume = _volume_of(path)
        return service, self._points[volume][service] + path.removeprefix(volume)

    def find_changed(self) -> list[str]:
        """Return the volumes that were written to since the application's update began.

        Only the volumes of the services that the update starts count.
        """
        return self._agent.ask(protocol.ListChanged(self._volumes), list[str])

    def count(self) -> list[Commits]:
        """Count each SQLite database's commits since the latest attempt of a migration began."""
        return self._agent.ask(protocol.CountCommits(), list[Commits])

    @contextmanager
    def armed(self, point: KillPoint, on_kill: Callable[[Kill], None]) -> Iterator[None]:
        """Kill an SQLite migration if it gets as far as the given point during a `with` block."""
        if not self.paths:
            yield
            return
        starting = [path for path in self.paths if self._has_only_migrators(path)]

        def step() -> None:
            commits = self._agent.ask(protocol.AwaitLimit(POLL_S), Commits | None)  # type: ignore[arg-type]
            if commits is None:
                return
            path = commits.path
            running = self._migrators.find_running().intersection(self._migrators_in(path))
            if commits.since_schema_change or all(map(self._migrators.is_starting, running)):
                if kill := self._kill(running, path, point, is_starting=path in starting):
                    on_kill(kill)
            else:  # those were the writes of an application that works
                starting.remove(path)
                self._agent.do(protocol.SetLimit(commits=point.commits, starting=starting))

        self._agent.do(protocol.WatchCommits(self.paths))
        self._agent.do(protocol.SetLimit(commits=point.commits, starting=starting))
        try:
            with LIVE.often(step, 0.0):
                yield
        finally:
            self._agent.do(protocol.SetLimit(commits=0))

    def _has_only_migrators(self, path: str) -> bool:
        return self._migrators.services.issuperset(self._points[_volume_of(path)])

    def _kill(
        self, running: set[str], path: str, point: KillPoint, *, is_starting: bool
    ) -> SqliteKill | None:
        """Kill the services that are migrating an SQLite database, and release straybit's lock.

        Return a record of the kill, or None if they had already finished. straybit locks the
        database to prevent another commit. A program that does not wait for that lock fails at once
        instead, which leaves the same data as a kill.
        """
        self._migrators.kill(running)
        commits = next(one for one in self.count() if one.path == path)
        count = commits.count if is_starting else commits.since_schema_change
        failed = self._migrators.find_failed().intersection(self._migrators_in(path))
        if not (writers := sorted(running or failed)):
            return None
        return SqliteKill(
            service=" and ".join(writers),
            path=self.locate(path, writers[0])[1],
            commits=count,
            is_late=count > point.commits,
            had_failed=not running,
        )


def _volume_of(path: str) -> str:
    return path.partition("/")[0]
