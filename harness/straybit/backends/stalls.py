"""Detect stalls and overload of the machine, which make healthy services look broken."""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Self

from straybit.backends.processor_time import MIN_IDLE_SHARE, ProcessorTime, measure_time
from straybit.lost_time import MAX_LOST_SHARE, OVERLOAD_SHARE, LostTime
from straybit_faults.client import ProxyError, ProxyServer

TICK_S = 0.02
"""How often the watching thread wakes up."""
MAX_STALL_FRACTION = 0.6
"""The longest harmless stall, as a fraction of a timeout. Longer stalls may cause timeouts."""
SAMPLE_INTERVAL_S = 1.0
"""Interval for measuring the processor time that other programs take."""
FIRST_INTERVALS = (0.1, 0.5)
"""The first intervals, as fractions of later ones. The load is known before a client times out."""
MAX_SHARE_OF_OTHER_PROGRAMS = 0.3
"""Share of processor time above which other programs may cause timeouts."""
OVERLOAD_AFTER_S = 3.0
"""How long the processors must be fully busy for the machine to count as overloaded."""
CROWDED_BELOW_IDLE_SHARE = 0.25
"""With less idle time, a process often has to wait for a processor."""
MIN_SHARE_OF_OTHER_TESTS = 0.02
"""Workers that only wait take less."""
MAX_LOSSES = 10_000
"""How many of the latest losses a watch keeps. A busy machine adds one or two each second."""
PING_INTERVAL_S = 0.25
"""How often the proxy is called."""
MAX_PING_S = 0.5
"""A slower answer is a stall. Shorter delays also occur while a proxy relays large messages."""


def describe_stall(seconds: float) -> str:
    """Return the message that reports a stall of this length."""
    return f"the machine stalled for {seconds:.2f} s, long enough to cause a timeout"


class HostWatch:
    """Measures how late a thread wakes up, and how much processor time other programs take.

    `late_s` is the longest stall of this machine. `excuse` reports it if it exceeds `stall_s`.
    `taken` is the largest share of the processors that other programs took between two samples.
    Samples are `look_s` seconds apart.
    `full_s` is the longest time without idle processors.
    `losses` says when each stall, load or overload took place.
    `proxy` can stall without this process, since the engine may be another machine.
    That counts as a stall of this one.
    If it `has_company`, `crowding` tells whether other tests of the run were part of a load.
    `sleep` waits up to the given seconds and returns whether to stop; `clock` returns seconds.
    Tests replace `sleep` and `clock`.
    """

    def __init__(
        self,
        stall_s: float,
        *,
        proxy: ProxyServer | None = None,
        has_company: bool = False,
        look_s: float = SAMPLE_INTERVAL_S,
        sleep: Callable[[float], bool] | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self.stall_s = stall_s
        self._sample_interval_s = look_s
        self._stop = threading.Event()
        self._sleep = sleep or self._stop.wait
        self._clock = clock
        self._measure = measure_time
        self._due = 0.0
        self._thread = threading.Thread(target=self._watch, name="straybit-host-watch", daemon=True)
        self._proxy = proxy
        self._pinged_at: float | None = None
        self._pinger = threading.Thread(target=self._ping, name="straybit-ping", daemon=True)
        self.late_s = 0.0
        self.taken = 0.0
        self.full_s = 0.0
        self._has_company = has_company
        self.crowding = ""
        self._losses: deque[LostTime] = deque(maxlen=MAX_LOSSES)
        self._busy_at: float | None = None  # the time of the latest sample, if that found load
        self._lock = threading.Lock()

    def __enter__(self) -> Self:
        self._thread.start()
        if self._proxy is not None:
            self._pinger.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()
        if self._proxy is not None:
            self._pinger.join(MAX_PING_S)

    @property
    def excuse(self) -> str:
        """A description of a stall or load that could explain a delay; empty if there was none."""
        if self.late_s > self.stall_s:
            return describe_stall(self.late_s)
        if self.taken > MAX_SHARE_OF_OTHER_PROGRAMS:
            return f"other programs took {self.taken:.0%} of the processors"
        return ""

    @property
    def overload(self) -> str:
        """A description of sustained CPU overload; empty if there was none.

        A system whose servers all share this machine can fail for that reason alone.
        """
        if self.full_s >= OVERLOAD_AFTER_S:
            return f"the processors were fully busy for {self.full_s:.0f} s"
        return ""

    @property
    def losses(self) -> tuple[LostTime, ...]:
        """The periods in which the system lost time. They may overlap.

        If the latest sample found load, the heaviest load is assumed until the next one.
        So a wait does not end on time that later turns out to have been lost.
        """
        with self._lock:
            if self._busy_at is None:
                return tuple(self._losses)
            unmeasured = LostTime(
                self._busy_at, self._due + self._sample_interval_s, MAX_LOST_SHARE
            )
            return (*self._losses, unmeasured)

    def _watch(self) -> None:
        previous = None
        fractions = iter(FIRST_INTERVALS)
        fraction = next(fractions)
        sampled_at = self._clock()
        last_idle_at = sampled_at
        measured_until = sampled_at
        self._due = sampled_at + TICK_S
        while not self._sleep(TICK_S):
            now = self._tick()
            if now - sampled_at < fraction * self._sample_interval_s:
                continue
            fraction = next(fractions, 1.0)
            sample = self._measure(on_process=self._tick)
            self._tick()
            if previous is None or sample.idle_since(previous) > MIN_IDLE_SHARE:
                last_idle_at = now
            if previous is not None:
                taken = sample.others_since(previous)
                self._add_sample(measured_until, now, taken=taken, last_idle_at=last_idle_at)
                measured_until = now
                self._note_crowding(sample, previous)
            previous = sample
            sampled_at = now

    def _note_crowding(self, sample: ProcessorTime, previous: ProcessorTime) -> None:
        is_busy = self._has_company and sample.idle_since(previous) < CROWDED_BELOW_IDLE_SHARE
        if is_busy and sample.neighbours_since(previous) > MIN_SHARE_OF_OTHER_TESTS:
            self.crowding = "other tests ran at the same time, and the processors were busy"

    def _add_sample(self, began: float, ended: float, *, taken: float, last_idle_at: float) -> None:
        losses = []
        if taken > MAX_SHARE_OF_OTHER_PROGRAMS:
            losses.append(LostTime(began, ended, min(taken, MAX_LOST_SHARE)))
        if ended - last_idle_at >= OVERLOAD_AFTER_S:
            is_new = began - last_idle_at < OVERLOAD_AFTER_S
            losses.append(LostTime(last_idle_at if is_new else began, ended, OVERLOAD_SHARE))
        with self._lock:
            self.taken = max(self.taken, taken)
            self.full_s = max(self.full_s, ended - last_idle_at)
            self._losses += losses
            self._busy_at = ended if losses else None

    def _add_stall(self, began: float, ended: float) -> None:
        self.late_s = max(self.late_s, ended - began)
        if ended - began <= self.stall_s:
            return
        with self._lock:
            if self._losses and self._losses[-1].began == began:  # the same stall goes on
                self._losses.pop()
            self._losses.append(LostTime(began, ended, 1.0))

    def _ping(self) -> None:
        while self._proxy is not None and not self._stop.wait(PING_INTERVAL_S):
            self._pinged_at = self._clock()
            with suppress(ProxyError):  # whoever uses the proxy will report that
                self._proxy.version()
            self._pinged_at = None

    def _tick(self) -> float:
        """Measure the delay since the last call, and return the time.

        Reading many processes takes long even without a stall,
        so `measure_time` also calls this method before it reads each process.
        """
        now = self._clock()
        self._add_stall(self._due, now)
        pinged_at = self._pinged_at
        if pinged_at is not None and now - pinged_at > MAX_PING_S:
            self._add_stall(pinged_at, now)
        self._due = now + TICK_S
        return now
