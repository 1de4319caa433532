"""Wait for a steady state: several probes in a row that find nothing wrong."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable

import msgspec

from straybit.target import Time

PROBES = 5
"""How many good probes in a row make a steady state."""
EVERY_S = 0.1
"""The time from the start of one probe to the start of the next."""
MAX_PROBLEMS_SHOWN = 3


class Steady(msgspec.Struct, frozen=True):
    """A series of probes in a row that found no problem, with times on the monotonic clock.

    The first probe began at `since` and ended at `first_ended`. The last one ended at `at`.
    """

    since: float
    at: float
    probes: int
    first_ended: float = 0.0


class NotSteadyError(RuntimeError):
    """An error for a system that did not become steady within its budget.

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
    give_up: Callable[[], bool] = lambda: False,
    also_at: float = math.inf,
) -> Steady:
    """Wait until at least `probes` probes in a row, over `for_s` seconds, find no problem.

    The probes start `every_s` seconds apart, and after a failure also at the time `also_at`.
    Raises NotSteadyError if a probe reports a problem after `budget_s` seconds have passed,
    or earlier if `give_up` then returns true.
    A series of good probes that began in time is completed,
    so slow probes do not make a healthy system look broken.
    """
    deadline = clock.now() + budget_s
    series: Steady | None = None
    came_back = False
    while True:
        began = clock.now()
        problems = tuple(probe())
        now = clock.now()
        if problems:
            if now >= deadline or give_up():
                raise NotSteadyError(budget_s, problems, came_back=came_back)
            series = None
        else:
            series = series or Steady(since=began, at=now, probes=0, first_ended=now)
            series = msgspec.structs.replace(series, at=now, probes=series.probes + 1)
            came_back = True
            if series.probes >= probes and now - series.since >= for_s:
                return series
        next_at = began + every_s
        if problems and began < also_at - 1e-6:  # a pause may end a little early
            next_at = min(next_at, also_at)
        clock.pause(max(0.0, next_at - now))


def await_no_problems(
    probe: Callable[[], Iterable[str]],
    clock: Time,
    within_s: float,
    *,
    give_up: Callable[[], object] = lambda: False,
    every_s: float = EVERY_S,
) -> tuple[str, ...]:
    """Probe a system until it has no problem, time is up, or `give_up` returns a true value.

    Return the remaining problems.
    """
    problems: tuple[str, ...] = ()

    def should_stop() -> bool:
        nonlocal problems
        problems = tuple(probe())
        return not problems or bool(give_up())

    clock.wait_until(should_stop, within_s, every_s=every_s)
    return problems
