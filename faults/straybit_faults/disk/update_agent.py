"""The program that watches and saves the volumes of a copy during an update.

It answers requests until its input ends.
"""

from __future__ import annotations

import shutil
import stat
import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path

import msgspec

from straybit_faults.disk import update_protocol as protocol
from straybit_faults.disk.commit_watch import CommitWatch
from straybit_faults.disk.folders import walk
from straybit_faults.disk.protocol import SNAPSHOT, VOLUMES, DiskError
from straybit_faults.disk.serving import serve
from straybit_faults.disk.snapshot import SPARE_BYTES, FolderSnapshot, megabytes, used_bytes
from straybit_faults.disk.sqlite_commits import MAGIC, CommitCounter
from straybit_faults.disk.update_protocol import Commits, UpdateRequest

MAX_ENTRIES = 200_000
"""How many entries of one volume are looked at, the least deep ones first."""
MAX_DATABASES = 20
"""Each write to one of them makes the watch read all."""
CLOCK_TICK_S = 0.02
"""The time of a file may lag this far behind the clock."""

_SMALLEST_PAGE_BYTES = 512


class UpdateAgent:
    """Works on the folders in `volumes`, and saves them in `store`."""

    def __init__(self, volumes: Path, store: Path) -> None:
        self._volumes = volumes
        self._store = store
        self._snapshot = FolderSnapshot(volumes, store)
        self._started_at = time.time() - CLOCK_TICK_S
        self._watch = CommitWatch(())

    def perform(self, request: UpdateRequest) -> object:
        """Return the result of a request. Raises DiskError and OSError."""
        match request:
            case protocol.FindDatabases(volumes):
                return list(islice(self._find_databases(volumes), MAX_DATABASES))
            case protocol.ListChanged(volumes):
                return list(filter(self._has_changed, volumes))
            case protocol.WatchCommits(paths):
                self._watch.close()
                self._watch = CommitWatch([self._volumes / path for path in paths])
            case protocol.SetLimit(commits=commits, starting=starting):
                self._watch.set_limit(commits, {self._volumes / path for path in starting})
            case protocol.AwaitLimit(timeout_s):
                blocked = self._watch.await_limit(timeout_s)
                return self._report(blocked) if blocked else None
            case protocol.CountCommits():
                return list(map(self._report, self._watch.count()))
            case protocol.CheckRoom(max_bytes):
                self._check_room(max_bytes)
            case protocol.SaveVolumes():
                self._snapshot.take()
            case protocol.LoadVolumes():
                self._watch.close()
                self._snapshot.restore()
        return None

    def close(self) -> None:
        """Stop watching."""
        self._watch.close()

    def _find_databases(self, volumes: Iterable[str]) -> Iterator[str]:
        for volume in volumes:
            for path, status in islice(walk(self._volumes / volume), MAX_ENTRIES):
                has_pages = status.st_size and not status.st_size % _SMALLEST_PAGE_BYTES
                is_candidate = stat.S_ISREG(status.st_mode) and has_pages and path.isprintable()
                if is_candidate and _is_database(self._volumes / volume / path):
                    yield f"{volume}/{path}"

    def _has_changed(self, volume: str) -> bool:
        entries = islice(walk(self._volumes / volume), MAX_ENTRIES)
        return any(status.st_mtime >= self._started_at for _, status in entries)

    def _report(self, counter: CommitCounter) -> Commits:
        return Commits(
            path=str(counter.path.relative_to(self._volumes)),
            count=counter.count,
            since_schema_change=counter.since_schema_change,
        )

    def _check_room(self, max_bytes: int) -> None:
        size = used_bytes(self._volumes)
        if size > max_bytes:
            raise DiskError(f"the volumes have more than {megabytes(max_bytes)}")
        if size + SPARE_BYTES > shutil.disk_usage(self._store).free:
            raise DiskError("the engine has no room to save the volumes")


def _is_database(path: Path) -> bool:
    with suppress(OSError), path.open("rb", buffering=0) as file:
        return file.read(len(MAGIC)) == MAGIC
    return False


def main() -> None:
    """Answer each request on standard input."""
    agent = UpdateAgent(Path(VOLUMES), Path(SNAPSHOT))
    serve(msgspec.json.Decoder(UpdateRequest), agent.perform)


if __name__ == "__main__":
    main()
