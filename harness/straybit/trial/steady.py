"""Wait for a steady state: several probes in a row that find nothing wrong."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

import msgspec

from straybit.target import Time

PROBES = 5
"""How many good probes in a row make a steady state."""
EVERY_S = 0.1
"""The time from the start of one probe to the start of the next."""
MAX_PROBLEMS_SHOWN = 3


class Steady(msgspec.Struct, frozen=True):
    """A series of good probes, with times on the monotonic clock.

    The first probe began at `since` and ended at `first_ended`. The last one ended at `at`.
    A probe may wait for a service and then succeed, so it matters whether the first one was slow:
    `slower_s` is how much longer it took than any other, and `confirm_slower_s` is the same
    for its confirmation.
    """

    since: float
    at: float
    probes: int
    first_ended: float = 0.0
    slower_s: float = 0.0
    confirm_slower_s: float = 0.0

    def working_since(self, extra_s: float = 0.0) -> float:
        """Return when the system began to work, which is `since` if it was never disturbed.

        `extra_s` is the usual time of work that only the first probe does.
        """
        return self.since + _beyond_noise(self.slower_s - extra_s)

    @property
    def proven_at(self) -> float:
        """When a system that was broken was first known to work."""
        return self.first_ended + _beyond_noise(self.confirm_slower_s)


def _beyond_noise(waited_s: float) -> float:
    return waited_s if waited_s > EVERY_S else 0.0


class _GoodProbe(NamedTuple):
    began: float
    ended: float
    confirmed: float


def _summarise(series: Sequence[_GoodProbe]) -> Steady:
    probe_s = [probe.ended - probe.began for probe in series]
    confirm_s = [probe.confirmed - probe.ended for probe in series]
    return Steady(
        since=series[0].began,
        at=series[-1].confirmed,
        probes=len(series),
        first_ended=series[0].ended,
        slower_s=probe_s[0] - max(probe_s[1:], default=0.0),
        confirm_slower_s=confirm_s[0] - max(confirm_s[1:], default=0.0),
    )


class NotSteadyError(RuntimeError):
    """The system did not become steady within its budget.

    `missing` lists what was wrong at the last failed probe.
    `came_back` means that some probes found nothing wrong, so the system works intermittently.
    """

    def __init__(
        self, budget_s: float, missing: tuple[str, ...], *, came_back: bool = False
    ) -> None:
        message = f"not steady within {budget_s:g} s: {'; '.join(missing[:MAX_PROBLEMS_SHOWN])}"
        if len(missing) > MAX_PROBLEMS_SHOWN:
            message += f" and {len(missing) - MAX_PROBLEMS_SHOWN} more"
        super().__init__(message)
        self.missing = missing
        self.came_back = came_back


def await_steady(
    probe: Callable[[], Iterable[str]],
    clock: Time,
    *,
    budget_s: float,
    probes: int = PROBES,
    every_s: float = EVERY_S,
    for_s: float = 0.0,
    confirm: Callable[[], Iterable[str]] = tuple,
    give_up: Callable[[], bool] = lambda: False,
) -> Steady:
    """Wait for a series of at least `probes` good probes that lasts at least `for_s` seconds.

    The probes start `every_s` seconds apart.
    `confirm` looks for more problems after each good probe.
    Raises NotSteadyError if a probe reports a problem after `budget_s` seconds have passed,
    or earlier if `give_up` then returns true.
    A series of good probes that began in time is completed,
    so slow probes do not make a healthy system look broken.
    """
    deadline = clock.now() + budget_s
    series: list[_GoodProbe] = []
    came_back = False
    while True:
        began = clock.now()
        problems = tuple(probe())
        ended = clock.now()
        problems = problems or tuple(confirm())
        now = clock.now()
        if problems:
            if now >= deadline or give_up():
                raise NotSteadyError(budget_s, problems, came_back=came_back)
            series = []
        else:
            series.append(_GoodProbe(began, ended, confirmed=now))
            came_back = True
            if len(series) >= probes and now - series[0].began >= for_s:
                return _summarise(series)
        clock.pause(max(0.0, began + every_s - now))


def await_no_problems(
    probe: Callable[[], Iterable[str]],
    clock: Time,
    within_s: float,
    *,
    give_up: Callable[[], object] = lambda: False,
    every_s: float = EVERY_S,
) -> tuple[str, ...]:
    """Probe until nothing is wrong, time is up, or `give_up` returns something true.

    Return the remaining problems.
    """
    problems: tuple[str, ...] = ()

    def should_stop() -> bool:
        nonlocal problems
        problems = tuple(probe())
        return not problems or bool(give_up())

    clock.wait_until(should_stop, within_s, every_s=every_s)
    return problems
