"""Measure how long a broken system takes to work again, and compare that time with a budget."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager

from straybit.environment import Backend, Time, Watch
from straybit.inputs.units import is_duration, parse_duration
from straybit.journal.records import Recovery
from straybit.trial.budgets import BUDGETS
from straybit.trial.durations import format_duration
from straybit.trial.errors import InvalidTrial, Retry, TrialFailed, UnknownCheckError
from straybit.trial.starvation import find_engine_failure
from straybit.trial.steady import EVERY_S, NotSteadyError, await_steady

HealthCheck = Callable[[], Iterable[str]]
"""A function that returns one line for each problem."""

PROBLEM_TIMEOUT_S = 10.0
"""How long to wait for a fault to cause a visible problem, unless the budget is longer.

Gossip notices a silent peer only after several heartbeats.
"""
MAX_SLOWDOWN = 4
"""The largest factor by which a busy machine is assumed to slow down a recovery."""


class Probes:
    """The checks that time one recovery, such as an upload and the nodes' health commands.

    Running all of them can take a second, which must not count as part of the recovery.
    So the clock follows the check that failed last, and the others only confirm it.

    `absent` names what is stopped or cut off. That is never the symptom of a fault:
    it ends together with the fault, and would make any recovery look instant.
    `steady_s` is how long nothing may be wrong. `advice` says how to make a fault visible.
    `slow_motion` is the system's factor, by which every wait for it is longer.
    """

    def __init__(
        self,
        *checks: HealthCheck,
        absent: HealthCheck = tuple,
        steady_s: float = 0.0,
        advice: str = "",
        slow_motion: int = 1,
    ) -> None:
        self._checks = checks
        self._suspect = checks[0]
        self._absent = absent
        self.steady_s = steady_s
        self.advice = advice
        self.slow_motion = slow_motion

    def symptom_timeout_s(self, budget_s: float) -> float:
        """Return how long to wait for a fault to show."""
        return max(PROBLEM_TIMEOUT_S * self.slow_motion, budget_s)

    def symptoms(self) -> tuple[str, ...]:
        """Return the problems of the first check that finds any."""
        return self._run(self._checks)

    def repeat_failed(self) -> Iterable[str]:
        """Return the problems of the check that failed last."""
        return self._suspect()

    def confirm(self) -> tuple[str, ...]:
        """Return any other problems."""
        others = [check for check in self._checks if check is not self._suspect]
        return self._run([*others, self._absent])

    def _run(self, checks: Iterable[HealthCheck]) -> tuple[str, ...]:
        for check in checks:
            if problems := tuple(check()):
                self._suspect = check
                return problems
        return ()


def to_seconds(within_s: float | str) -> float:
    """Return the seconds in the argument `within_s`: a number, or text such as `"10ms"`.

    Raises ValueError for text that is not a duration.
    """
    if not isinstance(within_s, str):
        return within_s
    try:
        return parse_duration(within_s)
    except ValueError as error:
        raise ValueError(f'{error}. Write within_s=0.01 or within_s="10ms".') from None


def find_budget(budget: str, budgets: Mapping[str, float]) -> float:
    """Return the seconds in the argument `budget`: a name in `budgets`, or a duration.

    Raises UnknownCheckError if it is neither.
    """
    if budget in budgets:
        return budgets[budget]
    if isinstance(budget, str) and is_duration(budget):
        return to_seconds(budget)
    raise UnknownCheckError(
        f"there is no budget {budget!r}; choose from {', '.join(budgets)}, "
        "or pass a time such as within_s=0.01"
    )


@contextmanager
def expect_recovery(
    backend: Backend,
    probes: Probes,
    *,
    test: str,
    budget_s: float,
    on_measured: Callable[[Recovery], None],
    fault_ended: Callable[[], float | None] = lambda: None,
) -> Iterator[None]:
    """Measure the time from the start of the `with` block until the system works steadily.

    If `fault_ended` returns an earlier time after the block, the measurement counts from then.
    The measurement stops at the end of the first probe in the healthy series,
    because only then is the system known to work.
    Raises InvalidTrial if nothing is wrong before the block,
    or if the machine may have caused the delay.
    Raises TrialFailed if the system recovers too late or not at all.
    """
    clock_offset = backend.proxy.clock.adjust()
    earlier_exits = len(backend.exits())
    problem = await_symptom(probes, backend.clock, budget_s)
    if not problem:  # any budget would be met
        reason = f"so there is no recovery to measure. {probes.advice}".strip()
        raise InvalidTrial(
            f"INVALID: nothing went wrong within {probes.symptom_timeout_s(budget_s):g} s, "
            f"{reason} Also check that the fault begins before `expect_recovery`, "
            "and is repaired inside the block."
        )
    budget = format_duration(budget_s)
    if probes.slow_motion > 1:
        budget += f" in slow motion by {probes.slow_motion}"
    with backend.watch_host() as host:
        began = backend.clock.now()
        yield
        if (ended_at := fault_ended()) is not None:
            began = min(began, ended_at)
        # Wait beyond the budget, so that a failure can say how long the recovery really took.
        wait_s = 2 * max(budget_s, BUDGETS["recovered"] * probes.slow_motion)
        try:
            steady = await_steady(
                probes.repeat_failed,
                backend.clock,
                budget_s=wait_s,
                every_s=EVERY_S * probes.slow_motion,
                for_s=probes.steady_s,
                confirm=probes.confirm,
            )
        except NotSteadyError as error:
            took_s = None
            failure = (
                f"did not recover within {format_duration(wait_s)}; the budget is {budget}: "
                f"{error.missing[0]}"
            )
        else:
            took_s = round(steady.proven_at - began, 6)
            failure = f"recovery took {format_duration(took_s)}; the budget is {budget}"
    recovery = Recovery(test=test, problem=problem, took_s=took_s, budget_s=budget_s)
    # Either of these can delay a recovery, or be the only symptom that there was.
    engine_failure = find_engine_failure(backend, earlier_exits)
    if reason := engine_failure or backend.proxy.clock.explain_jump(clock_offset):
        retry = Retry.AGAIN if recovery.is_in_time else Retry.SLOWER
        raise InvalidTrial(f"INVALID: {reason}", retry=retry)
    if excuse := _blame_host(recovery, host):
        raise InvalidTrial(f"INVALID: {excuse}; {failure}", retry=Retry.SLOWER)
    on_measured(recovery)
    if not recovery.is_in_time:
        raise TrialFailed(failure)


def await_symptom(probes: Probes, clock: Time, budget_s: float) -> str:
    """Wait until a fault shows, and return its first symptom; "" if there is none in time."""
    symptoms: list[str] = []

    def is_broken() -> bool:
        symptoms.extend(probes.symptoms())
        return bool(symptoms)

    clock.wait_until(
        is_broken, probes.symptom_timeout_s(budget_s), every_s=EVERY_S * probes.slow_motion
    )
    return symptoms[0] if symptoms else ""


def _blame_host(recovery: Recovery, host: Watch) -> str:
    """Return why the machine may have caused a missed budget.

    Return "" if the budget was met, or if the machine cannot explain the delay.
    """
    if recovery.is_in_time:
        return ""
    if recovery.took_s is None:
        return host.excuse
    if recovery.took_s > MAX_SLOWDOWN * recovery.budget_s + host.late_s:
        return ""
    return host.excuse or host.overload
