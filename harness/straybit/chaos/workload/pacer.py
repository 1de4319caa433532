"""Start operations at a steady pace in the background, in real or virtual time."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterable
from contextlib import AbstractContextManager, ExitStack, closing
from functools import partial
from typing import Protocol, TypeVar

from straybit.target import Time

T = TypeVar("T")
U = TypeVar("U")


class Signal(Protocol):
    """An event that happens once, such as `threading.Event`."""

    def set(self) -> None:
        """Set the event."""

    def wait(self, timeout: float) -> bool:
        """Wait for the event for at most `timeout` seconds, and return whether it has happened."""


class WorkerPool(Protocol):
    """Workers that run at the same time."""

    def submit(self, work: Callable[[], object]) -> None:
        """Run `work` as soon as a worker is free."""

    def each(self, work: Callable[[T], U], items: Iterable[T]) -> list[U]:
        """Call `work` for every item and return the results in order.

        Waits for all calls, then raises the first error.
        """

    def close(self) -> None:
        """Wait for running work."""


class Scheduler(Protocol):
    """The part of a cluster's clock that runs concurrent work."""

    def now(self) -> float:
        """Return the monotonic time in seconds."""

    def event(self) -> Signal:
        """Return a new event."""

    def workers(self, size: int, name: str) -> WorkerPool:
        """Return `size` new workers."""


class WorkloadClock(Time, Scheduler, Protocol):
    """A system's clock, which also runs concurrent work."""


class Lane:
    """Runs up to `limit` operations at a time. Only one thread may start them."""

    def __init__(self, workers: WorkerPool, limit: int) -> None:
        self._workers = workers
        self._limit = limit
        self._in_flight: list[float] = []

    @property
    def in_flight(self) -> tuple[float, ...]:
        """The start time of each operation that is in progress."""
        return tuple(self._in_flight)

    def start(self, operate: Callable[[], object], now: float) -> bool:
        """Begin an operation, or return False if the lane is full."""
        if len(self._in_flight) >= self._limit:
            return False
        self._in_flight.append(now)
        self._workers.submit(partial(self._run, operate, now))
        return True

    def _run(self, operate: Callable[[], object], began: float) -> None:
        try:
            operate()
        finally:
            self._in_flight.remove(began)


class Pacer:
    """A scheduler of the clients of all workloads.

    Each takes turns, and says when its next one is due.
    """

    def __init__(self, clock: Scheduler) -> None:
        self._clock = clock
        self._stop = clock.event()
        self._pools = ExitStack()

    def lane(self, limit: int) -> Lane:
        """Return a new lane. Create it before the client that uses it."""
        return Lane(self._open_workers(limit, "straybit-load"), limit)

    def every(self, interval_s: float, tick: Callable[[int], None], *, after_s: float = 0) -> None:
        """Call `tick` with 0, 1, 2 and so on. A late call does not delay the following ones."""
        numbers = itertools.count()
        due = self._clock.now() + after_s

        def take_turn() -> float:
            nonlocal due
            tick(next(numbers))
            due += interval_s
            return due - self._clock.now()

        self.repeat(take_turn, after_s=after_s)

    def repeat(self, work: Callable[[], float], *, after_s: float) -> None:
        """Call `work` again and again. It returns how long to wait before the next call."""

        def loop() -> None:
            pause_s = after_s
            while not self._stop.wait(pause_s):
                pause_s = max(0.0, work())

        self._open_workers(1, "straybit-client").submit(loop)

    def hold(self, resource: AbstractContextManager[T]) -> T:
        """Enter a context that ends with `close`, after all work that is added later."""
        return self._pools.enter_context(resource)

    def close(self) -> None:
        """Begin no more operations, and wait for those in progress."""
        self._stop.set()
        self._pools.close()

    def _open_workers(self, size: int, name: str) -> WorkerPool:
        return self._pools.enter_context(closing(self._clock.workers(size, name)))
