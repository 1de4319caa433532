"""Collect observations of a cluster, from its logs and other sources, in a list that callers can wait on."""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

import msgspec

from straybit.backends.clock import LIVE, Clock
from straybit.backends.logs import Follower
from straybit.target import Exit

LOOK_EVERY_S = 0.02
"""Interval for reading the logs during a wait. Reading 20 files takes about 0.2 ms."""
LIMIT = 1_000_000
"""Maximum number of observations to keep. The oldest tenth is dropped first, and counted in `dropped`."""


class Observation(msgspec.Struct, frozen=True):
    """An observation of `source` at time `t`, on the machine's monotonic clock.

    `kind` is the event of a log line (`refused`, `alarm`, `request`, ...), or `exit`.
    """

    t: float
    source: str
    kind: str
    fields: dict[str, Any]


class Observers:
    """Reads the logs on demand, and accepts observations from other sources. Usable from several threads.

    `gaps` is that of the follower.
    """

    def __init__(self, follower: Follower, clock: Clock = LIVE) -> None:
        self._follower = follower
        self.gaps = follower.gaps
        self._clock = clock
        self._seen: list[Observation] = []
        self._lock = threading.RLock()
        self.dropped = 0

    def exited(self, exit: Exit) -> None:
        """Add the exit of a service."""
        fields = {"status": exit.status, **({"host": exit.host} if exit.host else {})}
        self.add([Observation(exit.t, exit.service, "exit", fields)])

    def mark(self) -> int:
        """Return the current end of the list, to pass as `since` later."""
        with self._lock:
            self.catch_up()
            return self.dropped + len(self._seen)

    def seen(self, kind: str | None = None, source: str | None = None, *, since: int = 0) -> list[Observation]:
        """Return the observations from `since` on, in order of arrival, optionally of one kind or source."""
        with self._lock:
            self.catch_up()
            part = self._seen[max(0, since - self.dropped) :]
        return [o for o in part if kind in (None, o.kind) and source in (None, o.source)]

    def wait_for(
        self, predicate: Callable[[Observation], bool], timeout_s: float, *, since: int = 0
    ) -> Observation | None:
        """Return the first observation from `since` on that `predicate` accepts, or None after `timeout_s`."""
        found: list[Observation] = []

        def look() -> bool:
            found[:] = filter(predicate, self.seen(since=since))
            return bool(found)

        self._clock.wait_until(look, timeout_s, every_s=LOOK_EVERY_S)
        return found[0] if found else None

    def catch_up(self) -> None:
        """Collect every line that is in the logs now."""
        with self._lock:
            while lines := [*self._follower.look()]:
                self.add([Observation(line.t, line.service, line.event, line.fields) for line in lines])

    def add(self, observations: list[Observation]) -> None:
        """Add observations."""
        with self._lock:
            self._seen.extend(observations)
            if len(self._seen) > LIMIT:
                del self._seen[: LIMIT // 10]
                self.dropped += LIMIT // 10
