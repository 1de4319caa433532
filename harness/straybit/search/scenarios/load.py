"""A steady stream of client requests, region by region, and the share of them that succeeds."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Self

import msgspec

from straybit.chaos.workload.pacer import Lane, Pacer, Scheduler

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
        self._deadline_s = deadline_s
        self._now = now
        self._clock = clock
        self._samples: list[RequestResult] = []
        self._lanes: dict[str, Lane] = {}
        self.started_s = now()

    def __enter__(self) -> Self:
        """Start sending requests."""
        self._pacer = Pacer(self._clock)
        for region, rate in self._rates.items():
            self._lanes[region] = self._pacer.lane(width(rate, self._deadline_s))
            self._pacer.every(1 / rate, partial(self._start, region))
        return self

    def __exit__(self, *_: object) -> None:
        """Start no more requests, and wait for those in progress."""
        self._pacer.close()

    @property
    def regions(self) -> tuple[str, ...]:
        """The regions that get requests."""
        return tuple(self._rates)

    def samples(self) -> tuple[RequestResult, ...]:
        """Return all finished requests, in the order in which they finished."""
        return tuple(self._samples)

    def settled_s(self) -> float:
        """Return a time such that all requests that began before it have finished."""
        now = self._now()
        return min((at_s for lane in self._lanes.values() for at_s in lane.in_flight), default=now)

    def success(self, region: str, since_s: float, until_s: float) -> Success:
        """Count the region's requests that began in [since_s, until_s) and have finished."""
        results = [
            sample.ok
            for sample in self.samples()
            if sample.region == region and since_s <= sample.at_s < until_s
        ]
        return Success(ok=sum(results), total=len(results))

    def worst(self, since_s: float, until_s: float) -> float:
        """Return the lowest share of success of any region in that period."""
        return min(self.success(region, since_s, until_s).share for region in self.regions)

    def best(self, since_s: float, until_s: float) -> float:
        """Return the highest share of success of any region in that period."""
        return max(self.success(region, since_s, until_s).share for region in self.regions)

    def _start(self, region: str, number: int) -> None:
        at_s = self._now()
        if not self._lanes[region].start(partial(self._perform, region, number, at_s), at_s):
            self._samples.append(RequestResult(region, at_s, ok=False))

    def _perform(self, region: str, number: int, at_s: float) -> None:
        ok = False
        with suppress(Exception):  # a request that raises has failed, and the others continue
            ok = self._request(region, number)
        self._samples.append(RequestResult(region, at_s, ok))


def width(rate: float, deadline_s: float) -> int:
    """Return the maximum number of concurrent requests in a region."""
    return max(MIN_CLIENTS, int(CLIENTS_PER_REQUEST * rate * deadline_s))
