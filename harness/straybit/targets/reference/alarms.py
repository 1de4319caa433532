"""Alarms of a run: those that gossip nodes raised, and those of a monitor that compares the balancers."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import ExitStack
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
"""Maximum number of different errors to keep; a monitor that fails once usually fails every time."""


class BadDigestMonitor:
    """Compares the balancers' counts, and raises `bad-digest-alarm` once for each culprit.

    It checks several times a second, and once more at the end.
    Does nothing if that defence is off. `clock` returns the time of the run in seconds.
    Never raises an exception: `errors` collects each different error once, for the caller to record.
    """

    def __init__(self, cluster: Cluster, *, clock: Callable[[], float]) -> None:
        self._cluster = cluster
        self._clock = clock
        self._balancers = [s.name for s in cluster.topology.services() if s.kind is ServiceKind.BALANCER]
        self._lock = threading.Lock()
        self._looking = ExitStack()
        self._on = NAME in cluster.defences
        self.alarms: list[Alarm] = []
        self.errors: list[str] = []

    def __enter__(self) -> Self:
        self._looking.enter_context(self._cluster.clock.often(self.look, EVERY_S))
        return self

    def __exit__(self, *_: object) -> None:
        self._looking.close()
        self.look()

    def look(self) -> None:
        """Compare the balancers now."""
        if not self._on:
            return
        try:
            self._raise_alarms(culprits(self._read_all_counts()))
        except Exception as error:  # an exception would end the watch silently
            text = f"{type(error).__name__}: {error}"
            with self._lock:
                if text not in self.errors and len(self.errors) < ERRORS:
                    self.errors.append(text)

    def _raise_alarms(self, found: Iterable[str]) -> None:
        """Raise an alarm for each culprit that has none yet. Several threads may call this at the same time."""
        with self._lock:
            named = {alarm.culprit for alarm in self.alarms}
            at_s = round(self._clock(), 3)
            self.alarms += [Alarm(name=NAME, culprit=name, at_s=at_s) for name in found if name not in named]

    def _read_all_counts(self) -> dict[str, tuple[int, int]]:
        """Return both counts of each balancer that answers. They come from one scrape, so that they match."""
        found = self._cluster.each(_read_counts, self._balancers)
        return {name: pair for name, pair in found.items() if not isinstance(pair, ControlError)}


def _read_counts(control: Control) -> tuple[int, int]:
    """Return requests and rejections, without the rejections of the worst client: that client may be broken."""
    counts: Counter[str] = Counter()
    for sample in control.metrics():
        counts[sample.name] += int(sample.value)
    return counts[REQUESTS] - counts[ONE_CLIENT], counts[REJECTED] - counts[ONE_CLIENT]


def gossip_alarms(cluster: Cluster, *, start: float) -> tuple[Alarm, ...]:
    """Return the alarms that members raised, with times since `start`."""
    return tuple(
        Alarm(name=str(o.fields["defence"]), culprit=str(o.fields["culprit"]), at_s=round(o.t - start, 3))
        for o in cluster.observers.seen("alarm")
    )
