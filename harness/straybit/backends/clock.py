"""How a run waits and works concurrently: in real time here, in virtual time in `sim`.

Scenarios do not depend on this, so one scenario file runs on every backend.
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
from straybit.workload import load

T = TypeVar("T")


class Clock:
    """Real time, with threads.

    A clock on virtual time overrides the methods from `now` to `watch_host`;
    the others are built on these.
    """

    def now(self) -> float:
        """Return seconds of a monotonic clock,
        which the cluster's views, logs and receipts also use.
        """
        return time.monotonic()

    def pause(self, seconds: float) -> None:
        """Wait for this many seconds."""
        time.sleep(seconds)

    def date(self) -> datetime:
        """Return the current date and time."""
        return datetime.now(UTC)

    def event(self) -> load.Signal:
        """Return an event that workers and others can wait for."""
        return threading.Event()

    def workers(self, size: int, name: str) -> load.WorkerPool:
        """Return `size` workers; close them at the end."""
        return Workers(size, name)

    def watch_host(self, stall_s: float) -> HostWatch:
        """Return a watch on the machine, not yet started.

        It reports stalls of more than `stall_s`.
        """
        return HostWatch(stall_s)

    def wait_until(
        self, done: Callable[[], bool], within_s: float, *, every_s: float = 0.05
    ) -> bool:
        """Return whether `done()` became true within `within_s`.

        It is called at least once, and `every_s` apart.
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
        with closing(self.workers(at_once or len(calls) or 1, "straybit-together")) as workers:
            return tuple(workers.each(lambda call: call(), calls))

    @contextmanager
    def often(self, look: Callable[[], object], every_s: float) -> Iterator[None]:
        """Call `look` every `every_s` seconds during the block, one at a time.

        Raises the first error at the end.
        """
        stop, workers = self.event(), self.workers(1, "straybit-often")
        errors: list[Exception] = []

        def watch() -> None:
            try:
                while not stop.wait(every_s):
                    look()
            except Exception as error:
                errors.append(error)

        workers.submit(watch)
        try:
            yield
        finally:
            stop.set()
            workers.close()
        if errors:
            raise errors[0]


LIVE = Clock()
