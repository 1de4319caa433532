"""Wait for a steady state:
several probes in a row, 100 ms apart, that find nothing wrong for a while.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable

import msgspec

from straybit.target import Time

PROBES = 5
EVERY_S = 0.1


class Steady(msgspec.Struct, frozen=True):
    """A series of good probes:
    the first began at `since` and the last ended at `at`, on the monotonic clock.

    `first_ended` is the time from which the system was known to work.
    """

    since: float
    at: float
    probes: int
    first_ended: float = 0.0


class NotSteadyError(RuntimeError):
    """The system did not become steady within its budget.

    `missing` lists what was wrong at the last failed probe.
    `came_back` means that probes in between found nothing wrong: the system works at times.
    """

    def __init__(
        self, budget_s: float, missing: tuple[str, ...], *, came_back: bool = False
    ) -> None:
        more = f" and {len(missing) - 3} more" if len(missing) > 3 else ""
        super().__init__(f"not steady within {budget_s:g} s: {'; '.join(missing[:3])}{more}")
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
) -> Steady:
    """Probe until `probes` or more in a row find nothing wrong for `for_s` seconds.

    They start `every_s` apart.
    Raises NotSteadyError at the first probe that finds something wrong and ends after `budget_s`.
    A series of good probes that began in time is completed,
    so slow probes do not make a healthy system look broken.
    """
    deadline = clock.now() + budget_s
    since = first_ended = 0.0
    good = 0
    came_back = False
    while True:
        began = clock.now()
        missing = tuple(probe())
        now = clock.now()
        if missing:
            if now >= deadline:
                raise NotSteadyError(budget_s, missing, came_back=came_back)
            good = 0
        else:
            if not good:
                since, first_ended = began, now
            good += 1
            came_back = True
            if good >= probes and now - since >= for_s:
                return Steady(since, now, good, first_ended)
        clock.pause(max(0.0, began + every_s - now))


def await_nothing_wrong(
    probe: Callable[[], Iterable[str]],
    clock: Time,
    within_s: float,
    *,
    give_up: Callable[[], object] = lambda: False,
    every_s: float = EVERY_S,
) -> tuple[str, ...]:
    """Probe until nothing is wrong, time is up, or `give_up` returns something true.

    Return what is still wrong.
    """
    wrong: tuple[str, ...] = ()

    def is_over() -> bool:
        nonlocal wrong
        wrong = tuple(probe())
        return not wrong or bool(give_up())

    clock.wait_until(is_over, within_s, every_s=every_s)
    return wrong
