"""The real-time clock, through which a run waits and does concurrent work.

The `sim` backend replaces it with virtual time, so one scenario file runs on every backend.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from datetime import UTC, datetime
from typing import TypeVar

import tenacity

from straybit.backends.stalls import HostWatch
from straybit.backends.threads import Workers
from straybit.chaos.workload import pacer
from straybit_faults.client import ProxyServer

T = TypeVar("T")


class Clock:
    """Real time, with threads.

    A clock on virtual time overrides the methods from `now` to `watch_host`;
    the remaining methods are implemented in terms of those.
    """

    def now(self) -> float:
        """Return the monotonic time in seconds. Logs and receipts use the same clock."""
        return time.monotonic()

    def pause(self, seconds: float) -> None:
        """Wait for this many seconds."""
        time.sleep(seconds)

    def date(self) -> datetime:
        """Return the current date and time."""
        return datetime.now(UTC)

    def event(self) -> pacer.Signal:
        """Return an event that workers and others can wait for."""
        return threading.Event()

    def workers(self, size: int, name: str) -> pacer.WorkerPool:
        """Return a pool of `size` workers. The caller must close it."""
        return Workers(size, name)

    def watch_host(self, stall_s: float, proxy: ProxyServer | None = None) -> HostWatch:
        """Return an unstarted monitor that reports machine stalls of more than `stall_s`."""
        return HostWatch(stall_s, proxy=proxy)

    def wait_until(
        self, done: Callable[[], bool], within_s: float, *, every_s: float = 0.05
    ) -> bool:
        """Return whether `done()` became true within `within_s`.

        `done` is called at least once, and then every `every_s` seconds.
        """
        deadline = self.now() + within_s
        retrying = tenacity.Retrying(
            retry=tenacity.retry_if_result(lambda ok: not ok),
            wait=tenacity.wait_fixed(every_s),
            stop=lambda _: self.now() >= deadline,
            sleep=self.pause,
            retry_error_callback=lambda _: False,
        )
        return bool(retrying(done))

    def together(
        self, calls: Sequence[Callable[[], T]], *, at_once: int | None = None
    ) -> tuple[T, ...]:
        """Make all calls concurrently, or `at_once` at a time; return results in order.

        Raises the first error.
        """
        size = at_once or len(calls) or 1
        with closing(self.workers(size, "straybit-together")) as workers:
            return tuple(workers.each(lambda call: call(), calls))

    @contextmanager
    def often(self, callback: Callable[[], object], every_s: float) -> Iterator[None]:
        """Call `callback` every `every_s` seconds during the block.

        Calls never overlap. An error stops them, and is raised when the block ends.
        """
        stop = self.event()
        workers = self.workers(1, "straybit-often")
        errors: list[Exception] = []

        def repeat() -> None:
            try:
                while not stop.wait(every_s):
                    callback()
            except Exception as error:
                errors.append(error)

        workers.submit(repeat)
        try:
            yield
        finally:
            stop.set()
            workers.close()
        if errors:
            raise errors[0]


LIVE = Clock()
"""The clock of every backend that runs in real time."""
