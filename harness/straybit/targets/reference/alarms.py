"""The alarms of a run, raised by gossip nodes or by a monitor that compares the balancers."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Self

from straybit.journal.records import Alarm
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.control import Control
from straybit.targets.reference.inspector import without_errors
from straybit.targets.reference.service_names import names_of_kind
from straybit_nodes.balancer.alarm import culprits
from straybit_nodes.topology import ServiceKind

EVERY_S = 0.25
ALARM_NAME = "bad-digest-alarm"
REQUESTS_METRIC = "straybit_checksum_requests_total"
REJECTED_METRIC = "straybit_checksum_rejected_total"
WORST_CLIENT_METRIC = "straybit_checksum_rejected_one_client_total"
MAX_ERRORS = 10
"""Maximum number of distinct errors to keep.

A monitor that fails once usually fails every time.
"""


class BadDigestMonitor:
    """Compares the balancers' rejection rates, and raises `bad-digest-alarm` once for each culprit.

    Does nothing if that defence is off. `clock` returns the time of the run in seconds.
    Exceptions during a comparison are collected in `errors` instead of being raised.
    """

    def __init__(self, cluster: ReferenceCluster, *, clock: Callable[[], float]) -> None:
        self._cluster = cluster
        self._clock = clock
        self._balancers = names_of_kind(cluster.topology, ServiceKind.BALANCER)
        self._lock = threading.Lock()
        self.alarms: list[Alarm] = []
        self.errors: list[str] = []
        self._initial_counts: dict[str, tuple[int, int]] = {}

    def ignore_past(self) -> None:
        """Ignore all requests that were made before this call."""
        if ALARM_NAME in self._cluster.defences:
            self._initial_counts = self._counts()

    def _counts(self) -> dict[str, tuple[int, int]]:
        """Return the numbers of requests and rejections of each balancer that answers."""
        totals = without_errors(self._cluster.each(_read_counts, self._balancers))
        return {
            name: _subtract(counts, self._initial_counts.get(name, (0, 0)))
            for name, counts in totals.items()
        }

    @contextmanager
    def watch(self) -> Iterator[Self]:
        """Compare the balancers several times a second during the block, and once after it."""
        with self._cluster.clock.often(self.look, EVERY_S):
            yield self
        self.look()

    def look(self) -> None:
        """Compare the balancers that answer now. Several threads may call this at the same time."""
        if ALARM_NAME not in self._cluster.defences:
            return
        try:
            faulty = culprits(self._counts())
            with self._lock:
                already_reported = {alarm.culprit for alarm in self.alarms}
                at_s = round(self._clock(), 3)
                for name in faulty:
                    if name not in already_reported:
                        self.alarms.append(Alarm(name=ALARM_NAME, culprit=name, at_s=at_s))
        except Exception as error:  # an exception would end the watch silently
            text = f"{type(error).__name__}: {error}"
            with self._lock:
                if text not in self.errors and len(self.errors) < MAX_ERRORS:
                    self.errors.append(text)


def _subtract(now: tuple[int, int], before: tuple[int, int]) -> tuple[int, int]:
    """Return the numbers of requests and rejections since `before`."""
    requests = now[0] - before[0]
    rejected = now[1] - before[1]
    if 0 <= rejected <= requests:
        return requests, rejected
    return now  # the balancer was restarted, and counts from 0 again


def _read_counts(control: Control) -> tuple[int, int]:
    """Return a balancer's numbers of requests and rejections.

    The rejections of the worst client are left out, because that client may be broken.
    Both numbers come from one scrape, so that they are consistent.
    """
    counts: Counter[str] = Counter()
    for sample in control.metrics():
        counts[sample.name] += int(sample.value)
    worst_client = counts[WORST_CLIENT_METRIC]
    requests = counts[REQUESTS_METRIC] - worst_client
    rejected = counts[REJECTED_METRIC] - worst_client
    return requests, rejected


def gossip_alarms(cluster: ReferenceCluster, *, start: float) -> tuple[Alarm, ...]:
    """Return the alarms that members raised, with times since `start`."""
    return tuple(
        Alarm(
            name=str(line.fields["defence"]),
            culprit=str(line.fields["culprit"]),
            at_s=round(line.t - start, 3),
        )
        for line in cluster.observers.seen("alarm")
    )
