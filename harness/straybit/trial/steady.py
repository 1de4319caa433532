"""Wait for a steady state: several probes in a row that find nothing wrong."""

from __future__ import annotations

from collections.abc import Callable, Iterable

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
    `usual_s` is the longest time that one of the others took.
    """

    since: float
    at: float
    probes: int
    first_ended: float = 0.0
    usual_s: float = 0.0

    def working_since(self, extra_s: float = 0.0) -> float:
        """Return when the system began to work.

        A probe may wait for a service and then succeed. So if the first one took clearly longer
        than usual, the system was still broken for the difference.
        `extra_s` is the usual time of work that only the first probe does.
        """
        waited_s = self.first_ended - self.since - self.usual_s - extra_s
        return self.since + waited_s if waited_s > EVERY_S else self.since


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
) -> Steady:
    """Wait for a series of at least `probes` good probes that lasts at least `for_s` seconds.

    The probes start `every_s` seconds apart.
    `confirm` looks for more problems after each good probe; its time does not count.
    Raises NotSteadyError if a probe reports a problem after `budget_s` seconds have passed.
    A series of good probes that began in time is completed,
    so slow probes do not make a healthy system look broken.
    """
    deadline = clock.now() + budget_s
    since = 0.0
    first_ended = 0.0
    usual_s = 0.0
    good_in_a_row = 0
    came_back = False
    while True:
        began = clock.now()
        problems = tuple(probe())
        ended = clock.now()
        problems = problems or tuple(confirm())
        now = clock.now()
        if problems:
            if now >= deadline:
                raise NotSteadyError(budget_s, problems, came_back=came_back)
            good_in_a_row = 0
        else:
            if good_in_a_row == 0:
                since = began
                first_ended = ended
                usual_s = 0.0
            else:
                usual_s = max(usual_s, ended - began)
            good_in_a_row += 1
            came_back = True
            if good_in_a_row >= probes and now - since >= for_s:
                return Steady(since, now, good_in_a_row, first_ended, usual_s)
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
