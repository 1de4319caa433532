"""A steady stream of client requests, region by region, and the share of them that succeeds."""

from __future__ import annotations

import itertools
import threading
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Protocol, Self, TypeVar

import msgspec

T = TypeVar("T")
U = TypeVar("U")

CLIENTS_PER_REQUEST = 4
"""Clients per request that a region starts within one request timeout.

Additional clients would only wait in a queue.
"""
MIN_CLIENTS = 4


class RequestResult(msgspec.Struct, frozen=True):
    """One finished request: when it began, on the run's clock, and whether it succeeded."""

    region: str
    at_s: float
    ok: bool


class Success(msgspec.Struct, frozen=True):
    """Requests that began in a period: how many, and how many of them succeeded."""

    ok: int
    total: int

    @property
    def share(self) -> float:
        """Share of successful requests, 0 to 1; 0 if there were none."""
        return self.ok / self.total if self.total else 0.0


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
    """The part of a cluster's clock that a load uses."""

    def now(self) -> float:
        """Return the monotonic time in seconds."""

    def event(self) -> Signal:
        """Return a new event."""

    def workers(self, size: int, name: str) -> WorkerPool:
        """Return `size` new workers."""


class Load:
    """Sends requests at a constant rate per region, without waiting for earlier ones to finish.

    Use it as a context manager.
    `request(region, number)` performs one request within `deadline_s` and returns True on success.
    `rates` has the requests per second by region.
    `now` returns the time of the run in seconds; `started_s` is when the load was created.
    Requests that cannot start because every client is busy count as failed,
    as if the clients had given up.
    """

    def __init__(
        self,
        request: Callable[[str, int], bool],
        *,
        rates: Mapping[str, float],
        deadline_s: float,
        now: Callable[[], float],
        clock: Scheduler,
    ) -> None:
        self._request = request
        self._rates = dict(rates)
        self._client_limits = {region: width(rate, deadline_s) for region, rate in rates.items()}
        self._now = now
        self._clock = clock
        self._samples: list[RequestResult] = []
        self._in_progress: dict[tuple[str, int], float] = {}
        self._lock = threading.Lock()
        self.started_s = now()

    def __enter__(self) -> Self:
        """Start sending requests."""
        self._stop = self._clock.event()
        self._clients = self._clock.workers(sum(self._client_limits.values()), "straybit-load")
        self._pacers = self._clock.workers(len(self._rates), "straybit-pace")
        for region in self._rates:
            self._pacers.submit(partial(self._pace, region))
        return self

    def __exit__(self, *_: object) -> None:
        """Start no more requests, and wait for those in progress."""
        self._stop.set()
        self._pacers.close()
        self._clients.close()

    @property
    def regions(self) -> tuple[str, ...]:
        """The regions that get requests."""
        return tuple(self._rates)

    def samples(self) -> tuple[RequestResult, ...]:
        """Return all finished requests, in the order in which they finished."""
        with self._lock:
            return tuple(self._samples)

    def settled_s(self) -> float:
        """Return a time such that all requests that began before it have finished."""
        now = self._now()
        with self._lock:
            return min(self._in_progress.values(), default=now)

    def success(self, region: str, since_s: float, until_s: float) -> Success:
        """Count the region's requests that began in [since_s, until_s) and have finished."""
        with self._lock:
            results = [
                sample.ok
                for sample in self._samples
                if sample.region == region and since_s <= sample.at_s < until_s
            ]
        return Success(ok=sum(results), total=len(results))

    def worst(self, since_s: float, until_s: float) -> float:
        """Return the lowest share of success of any region in that period."""
        return min(self.success(region, since_s, until_s).share for region in self.regions)

    def best(self, since_s: float, until_s: float) -> float:
        """Return the highest share of success of any region in that period."""
        return max(self.success(region, since_s, until_s).share for region in self.regions)

    def _pace(self, region: str) -> None:
        due = self._clock.now()
        for number in itertools.count():
            if self._stop.wait(max(0.0, due - self._clock.now())):
                return
            if self._begin(region, number):
                self._clients.submit(partial(self._perform, region, number))
            due += 1 / self._rates[region]

    def _perform(self, region: str, number: int) -> None:
        ok = False
        with suppress(Exception):  # a request that raises has failed, and the others continue
            ok = self._request(region, number)
        self._end(region, number, ok)

    def _begin(self, region: str, number: int) -> bool:
        """Count a request, and return whether there is a client for it."""
        at_s = self._now()
        with self._lock:
            busy_clients = sum(other_region == region for other_region, _ in self._in_progress)
            if busy_clients >= self._client_limits[region]:
                self._samples.append(RequestResult(region, at_s, ok=False))
                return False
            self._in_progress[region, number] = at_s
            return True

    def _end(self, region: str, number: int, ok: bool) -> None:
        with self._lock:
            began_s = self._in_progress.pop((region, number))
            self._samples.append(RequestResult(region, began_s, ok))


def width(rate: float, deadline_s: float) -> int:
    """Return the maximum number of concurrent requests in a region."""
    return max(MIN_CLIENTS, int(CLIENTS_PER_REQUEST * rate * deadline_s))
