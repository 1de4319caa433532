"""Start a workload's requests at a steady pace in the background, in real or virtual time."""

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
    """A flag that is set once and that threads can wait for, like `threading.Event`."""

    def set(self) -> None:
        """Set the event, which wakes all threads that wait for it."""

    def wait(self, timeout: float) -> bool:
        """Wait for the event for at most `timeout` seconds, and return whether it has happened."""


class WorkerPool(Protocol):
    """A pool of workers, such as threads, that run functions concurrently."""

    def submit(self, work: Callable[[], object]) -> None:
        """Call a function in this pool as soon as a worker is free, without waiting for it."""

    def each(self, work: Callable[[T], U], items: Iterable[T]) -> list[U]:
        """Call `work` for every item and return the results in order.

        Waits for all calls, then raises the first error.
        """

    def close(self) -> None:
        """Close the pool of workers, and wait until its running work has finished."""


class Scheduler(Protocol):
    """A clock, real or simulated, that also provides events and workers for concurrent work."""

    def now(self) -> float:
        """Return the monotonic time in seconds."""

    def event(self) -> Signal:
        """Return a new event that workers can set and wait for, like `threading.Event`."""

    def workers(self, size: int, name: str) -> WorkerPool:
        """Return a new pool of `size` workers that run functions concurrently."""


class WorkloadClock(Time, Scheduler, Protocol):
    """The real or simulated clock that workloads use to wait and to run concurrent work."""


class Lane:
    """Runs up to `limit` requests at a time in the background. Only one thread may start them."""

    def __init__(self, workers: WorkerPool, limit: int) -> None:
        self._workers = workers
        self._limit = limit
        self._in_flight: list[float] = []

    @property
    def in_flight(self) -> tuple[float, ...]:
        """The start time of each background request that is still in progress."""
        return tuple(self._in_flight)

    def start(self, operate: Callable[[], object], now: float) -> bool:
        """Start a request in the background, or return False if too many are in progress."""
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
    """Runs the clients of all workloads in the background.

    Each client is called repeatedly, and returns how long to wait before its next call.
    """

    def __init__(self, clock: Scheduler) -> None:
        self._clock = clock
        self._stop = clock.event()
        self._pools = ExitStack()

    def lane(self, limit: int) -> Lane:
        """Return an object that runs up to `limit` requests at a time in the background.

        Create it before the workload client that uses it.
        """
        return Lane(self._open_workers(limit, "straybit-load"), limit)

    def every(self, interval_s: float, tick: Callable[[int], None], *, after_s: float = 0) -> None:
        """Call a function at a fixed interval in the background, and pass it a counter from 0.

        A late call does not delay the following ones.
        """
        numbers = itertools.count()
        due = self._clock.now() + after_s

        def take_turn() -> float:
            nonlocal due
            tick(next(numbers))
            due += interval_s
            return due - self._clock.now()

        self.repeat(take_turn, after_s=after_s)

    def repeat(self, work: Callable[[], float], *, after_s: float) -> None:
        """Call `work` repeatedly in the background. It returns the pause before its next call."""

        def loop() -> None:
            pause_s = after_s
            while not self._stop.wait(pause_s):
                pause_s = max(0.0, work())

        self._open_workers(1, "straybit-client").submit(loop)

    def hold(self, resource: AbstractContextManager[T]) -> T:
        """Enter a context manager, and keep it open until the workloads' scheduler is closed.

        It exits only after all background work that is scheduled later has ended.
        """
        return self._pools.enter_context(resource)

    def close(self) -> None:
        """Stop starting background requests, and wait for those in progress."""
        self._stop.set()
        self._pools.close()

    def _open_workers(self, size: int, name: str) -> WorkerPool:
        return self._pools.enter_context(closing(self._clock.workers(size, name)))
