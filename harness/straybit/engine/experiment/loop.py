"""The experiment loop: plan a probe, run it until the judge has a result, and record that.

Theory of operation.
A command first records its baseline runs through its driver, and builds a planner from them.
`run_experiment` then takes one probe after another from the planner, until a limit is reached.
For each probe, `settle` passes messages between the judge and the driver:

    judge yields a probe   ->  the driver runs it  ->  the judge is sent the observation
    judge returns          ->  that is the result

So the judge decides how often a flip is repeated, by the rules in `confirm`, but does no I/O.
Each result goes to `on_result` at once, so that an aborted run keeps its finished results.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from functools import partial

from straybit.engine.experiment.model import (
    Attempts,
    Driver,
    Executor,
    F,
    Judge,
    O,
    Planner,
    Probe,
    R,
)


@dataclass(frozen=True, kw_only=True)
class ExperimentLimits:
    """When to stop starting probes: after this many, or after this many seconds."""

    probes: int | None = None
    time_s: float | None = None


NO_LIMITS = ExperimentLimits()


def run_inline(settle: Callable[[Probe[F]], R], probes: Iterable[Probe[F]], /) -> Iterator[R]:
    """Settle one probe at a time in this process, so the planner sees each result."""
    return map(settle, probes)


def run_experiment(
    driver: Driver[F, O],
    planner: Planner[F, R],
    judge: Judge[F, O, R],
    *,
    limits: ExperimentLimits = NO_LIMITS,
    on_result: Callable[[R], None] = lambda _: None,
    executor: Executor = run_inline,
) -> list[R]:
    """Settle the planner's probes within the limits, and return the results."""
    results: list[R] = []
    probes = _within_limits(planner(results), limits)
    for result in executor(partial(settle, driver, judge), probes):
        results.append(result)
        on_result(result)
    return results


def settle(driver: Driver[F, O], judge: Judge[F, O, R], probe: Probe[F]) -> R:
    """Run a probe as often as the judge asks, and return its result."""
    return run_attempts(driver, judge(probe))


def run_attempts(driver: Driver[F, O], attempts: Attempts[F, O, R]) -> R:
    """Run each probe that `attempts` yields, and return the generator's result."""
    try:
        probe = next(attempts)
        while True:
            probe = attempts.send(driver.run(probe))
    except StopIteration as finished:
        result: R = finished.value
        return result


def _within_limits(probes: Iterable[Probe[F]], limits: ExperimentLimits) -> Iterator[Probe[F]]:
    began = time.monotonic()
    for started, probe in enumerate(probes):
        if limits.probes is not None and started >= limits.probes:
            return
        if limits.time_s is not None and time.monotonic() - began >= limits.time_s:
            return
        yield probe
