"""Deadlines that are extended by the time that is lost to load on the test machine."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial

from straybit.backends.stalls import HostWatch
from straybit.chaos.checkers.load import time_left_s
from straybit.chaos.history.records import MachineLoad
from straybit.chaos.steady import await_no_problems
from straybit.target import Time, Watch


class Deadline:
    """A deadline for a wait, which is extended by the time lost to load on the machine.

    The system gets `timeout_s` seconds from the time `since` (default: now).
    `read_load` returns the machine's load so far, and is called whenever the deadline is checked.
    A trial gets its deadlines from `Observer.deadline`, and other code from `under`.
    """

    def __init__(
        self,
        clock: Time,
        timeout_s: float,
        *,
        read_load: Callable[[], MachineLoad],
        since: float | None = None,
    ) -> None:
        self._clock = clock
        self._timeout_s = timeout_s
        self._read_load = read_load
        self._since = clock.now() if since is None else since

    @classmethod
    def under(cls, watch: Watch, clock: Time, timeout_s: float) -> Deadline:
        """Return a deadline that counts from now, and is extended if the machine is busy.

        `watch` must already be measuring the machine's load.
        """
        return cls(clock, timeout_s, read_load=partial(load_of, watch))

    def left_s(self, at: float | None = None) -> float:
        """Return the seconds from the time `at` (default: now) until the deadline.

        This assumes that load on the machine extends the deadline no further.
        """
        at = self._clock.now() if at is None else at
        return time_left_s(self._read_load(), self._timeout_s, since=self._since, at=at)

    def has_passed(self, at: float | None = None) -> bool:
        """Return whether the deadline had passed at the time `at` (default: now).

        Pass the start of a probe or a read, so that a slow one does not use up the time.
        """
        return not self.left_s(at)

    def is_due(self, at: float) -> bool:
        """Return whether the deadline had passed at `at`, without extension for a busy machine.

        A busy machine is no excuse for harm.
        """
        return at >= self._since + self._timeout_s

    def await_no_problems(
        self, probe: Callable[[], Iterable[str]], *, give_up: Callable[[], object] = lambda: False
    ) -> tuple[str, ...]:
        """Probe a system until it has no problem, the deadline passes, or `give_up` says so.

        Return the remaining problems.
        """
        while True:
            problems = await_no_problems(probe, self._clock, self.left_s(), give_up=give_up)
            if not problems or give_up() or self.has_passed():
                return problems


def load_of(watch: Watch, earlier: MachineLoad | None = None) -> MachineLoad:
    """Return the test machine's load from a load monitor, merged with an earlier measurement.

    Only straybit's own monitor knows when time was lost.
    A user's monitor tells only the worst load, since the protocol `Watch` has no `losses`.
    """
    earlier = earlier or MachineLoad()
    losses = watch.losses if isinstance(watch, HostWatch) else None
    crowding = watch.crowding if isinstance(watch, HostWatch) else ""
    if earlier.losses is None and (earlier.excuse or earlier.overload):
        losses = None
    return MachineLoad(
        excuse=watch.excuse or earlier.excuse,
        overload=watch.overload or earlier.overload,
        crowding=crowding or earlier.crowding,
        late_s=max(watch.late_s, earlier.late_s),
        taken=max(watch.taken, earlier.taken),
        losses=None if losses is None else (*(earlier.losses or ()), *losses),
    )
