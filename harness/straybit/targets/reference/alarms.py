"""Alarms of a run: those that gossip nodes raised,
and those of a monitor that compares the balancers.
"""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Self

from straybit.journal.records import Alarm
from straybit.targets.reference.cluster import Cluster
from straybit.targets.reference.control import Control, ControlError
from straybit_nodes.balancer.alarm import culprits
from straybit_nodes.topology import ServiceKind

EVERY_S = 0.25
NAME = "bad-digest-alarm"
REQUESTS, REJECTED, ONE_CLIENT = (
    f"straybit_checksum_{what}_total" for what in ("requests", "rejected", "rejected_one_client")
)
ERRORS = 10
"""Maximum number of different errors to keep.

A monitor that fails once usually fails every time.
"""


class BadDigestMonitor:
    """Compares the balancers' counts, and raises `bad-digest-alarm` once for each culprit.

    Does nothing if that defence is off. `clock` returns the time of the run in seconds.
    Never raises an exception:
    `errors` collects each different error once, for the caller to record.
    """

    def __init__(self, cluster: Cluster, *, clock: Callable[[], float]) -> None:
        self._cluster = cluster
        self._clock = clock
        self._balancers = [
            s.name for s in cluster.topology.services() if s.kind is ServiceKind.BALANCER
        ]
        self._lock = threading.Lock()
        self.alarms: list[Alarm] = []
        self.errors: list[str] = []
        self._ignored: dict[str, tuple[int, int]] = {}

    def ignore_past(self) -> None:
        """Compare only the requests that come from now on."""
        if NAME in self._cluster.defences:
            self._ignored = self._counts()

    def _counts(self) -> dict[str, tuple[int, int]]:
        """Return requests and rejections of each balancer that answers."""
        answers = self._cluster.each(_read_counts, self._balancers)
        counts = {
            name: pair for name, pair in answers.items() if not isinstance(pair, ControlError)
        }
        return {
            name: _subtract(pair, self._ignored.get(name, (0, 0))) for name, pair in counts.items()
        }

    @contextmanager
    def watch(self) -> Iterator[Self]:
        """Compare the balancers several times a second during the block,
        and once more at its end.
        """
        with self._cluster.clock.often(self.look, EVERY_S):
            yield self
        self.look()

    def look(self) -> None:
        """Compare the balancers that answer now. Several threads may call this at the same time."""
        if NAME not in self._cluster.defences:
            return
        try:
            found = culprits(self._counts())
            with self._lock:
                named = {alarm.culprit for alarm in self.alarms}
                at_s = round(self._clock(), 3)
                self.alarms += [
                    Alarm(name=NAME, culprit=name, at_s=at_s) for name in found if name not in named
                ]
        except Exception as error:  # an exception would end the watch silently
            text = f"{type(error).__name__}: {error}"
            with self._lock:
                if text not in self.errors and len(self.errors) < ERRORS:
                    self.errors.append(text)


def _subtract(now: tuple[int, int], before: tuple[int, int]) -> tuple[int, int]:
    """Return the requests and rejections since `before`.

    A balancer that was restarted has counted from 0.
    """
    requests, rejected = now[0] - before[0], now[1] - before[1]
    return (requests, rejected) if 0 <= rejected <= requests else now


def _read_counts(control: Control) -> tuple[int, int]:
    """Return requests and rejections, without the rejections of the worst client:
    that client may be broken.

    Both come from one scrape, so that they match.
    """
    counts: Counter[str] = Counter()
    for sample in control.metrics():
        counts[sample.name] += int(sample.value)
    return counts[REQUESTS] - counts[ONE_CLIENT], counts[REJECTED] - counts[ONE_CLIENT]


def gossip_alarms(cluster: Cluster, *, start: float) -> tuple[Alarm, ...]:
    """Return the alarms that members raised, with times since `start`."""
    return tuple(
        Alarm(
            name=str(o.fields["defence"]),
            culprit=str(o.fields["culprit"]),
            at_s=round(o.t - start, 3),
        )
        for o in cluster.observers.seen("alarm")
    )
