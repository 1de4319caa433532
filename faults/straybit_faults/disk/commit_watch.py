"""Block the writer of an SQLite database after a number of commits. Linux only.

Theory of operation.
A kill through the engine takes as long as hundreds of commits. So the watch first takes one of
SQLite's own locks, without which no writer can commit. Locks belong to the file, and so work
between containers. inotify wakes the watch while the last commit is still being synced, and it
then waits in the kernel for the writer to unlock. On a busy machine, a quick writer may get further
all the same, so the commits are counted again afterwards.

The locks are those of https://www.sqlite.org/lockingv3.html and walformat.html.
"""

from __future__ import annotations

import ctypes
import fcntl
import os
import select
import threading
from collections.abc import Collection, Iterable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from straybit_faults.disk.files import CHUNK_BYTES
from straybit_faults.disk.sqlite_commits import CommitCounter

CLOSE_POLL_S = 0.2

_IN_MODIFY = 0x2
_READERS_BYTES = (510, 0x4000_0002)
"""The length and the start of the range that a commit with a rollback journal needs for itself."""
_WRITER_BYTE = (1, 120)
"""The same for any transaction that writes in WAL mode, in the file `-shm`."""
_LIBC = ctypes.CDLL(None, use_errno=True)


class CommitWatch:
    """Counts the commits to some databases until `close`. Raises OSError."""

    def __init__(self, paths: Collection[Path]) -> None:
        self._blocked: CommitCounter | None = None
        self._events = _watch_folders({path.parent for path in paths})
        self._counters = [CommitCounter(path) for path in paths]
        self._limit = 0
        self._starting: Collection[Path] = ()
        self._mutex = threading.Lock()
        self._reached = threading.Event()
        self._released = threading.Event()
        self._is_closed = False
        threading.Thread(target=self._follow, daemon=True).start()

    def set_limit(self, commits: int, starting: Collection[Path]) -> None:
        """See `SetLimit`."""
        with self._mutex:
            self._limit, self._starting = commits, starting
            self._blocked = None
            self._reached.clear()
            self._released.set()

    def await_limit(self, timeout_s: float) -> CommitCounter | None:
        """Return the counter of the database that has reached the limit, if one does in time.

        A writer that keeps its lock all the time is only reported at the end of that time.
        """
        self._reached.wait(timeout_s)
        return self._blocked

    def count(self) -> list[CommitCounter]:
        """Remove the limit, and return the counter of each database."""
        self.set_limit(0, ())
        with self._mutex:
            for counter in self._counters:
                counter.update()
        return self._counters

    def close(self) -> None:
        """Remove the limit, and stop counting."""
        self._is_closed = True
        self.set_limit(0, ())

    def _follow(self) -> None:
        _hurry()
        while not self._is_closed:
            if select.select([self._events], [], [], CLOSE_POLL_S)[0]:
                os.read(self._events, CHUNK_BYTES)
            with self._mutex:
                counter = self._find_at_limit()
                if counter is None:
                    continue
                released = self._released = threading.Event()
                self._blocked = counter
            with _locking(counter):
                if not released.is_set():
                    self._reached.set()
                released.wait()
        os.close(self._events)

    def _find_at_limit(self) -> CommitCounter | None:
        for counter in self._counters:
            counter.update()
            is_starting = counter.path in self._starting
            commits = counter.count if is_starting else counter.since_schema_change
            if 0 < self._limit <= commits:
                return counter
        return None


@contextmanager
def _locking(counter: CommitCounter) -> Iterator[None]:
    """Hold the lock of a database. The process loses it when it closes that file anywhere."""
    log_index = Path(f"{counter.path}-shm")
    with ExitStack() as stack:
        with suppress(FileNotFoundError):
            has_index = counter.has_log and log_index.exists()
            file = stack.enter_context((log_index if has_index else counter.path).open("rb"))
            fcntl.lockf(file, fcntl.LOCK_SH, *(_WRITER_BYTE if has_index else _READERS_BYTES))
        yield


def _hurry() -> None:
    """Let this thread run as soon as it is woken, if the engine allows that."""
    with suppress(PermissionError):
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))


def _watch_folders(folders: Iterable[Path]) -> int:
    events: int = _LIBC.inotify_init1(os.O_NONBLOCK)
    for folder in folders:
        if _LIBC.inotify_add_watch(events, bytes(folder), _IN_MODIFY) < 0:
            raise OSError(ctypes.get_errno(), "inotify cannot watch the folder of a database")
    return events
