"""The numbers in a report: shares with intervals, durations with budgets, and outages.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from straybit.journal.records import Local, Phase, Trial
from straybit.journal.result import RunResult, Series
from straybit.outcome import Outcome
from straybit.stats import Durations, interval, summarise

MIN_SUCCESS_SHARE = 0.05
"""A region is down if a smaller share of its requests succeeds."""


def counted(result: RunResult) -> tuple[Trial, ...]:
    """Return the trials from which rates are computed: faults, without the INVALID ones."""
    return tuple(trial for trial in result.faults if trial.outcome is not Outcome.INVALID)


class Share(msgspec.Struct, frozen=True):
    """The share of trials in which something happened."""

    events: int
    trials: int

    @property
    def text(self) -> str:
        """`95% interval 61% to 100%`, or `at most 14% (95%)` for zero events.

        A single trial has no interval.
        """
        if self.trials < 2:
            return "a single trial" if self.trials else "no trial counted"
        low, high = interval(self.events, self.trials)
        if self.events == 0:
            return f"at most {_percent(high)} (95%)"
        return f"95% interval {_percent(low)} to {_percent(high)}"


def _percent(value: float) -> str:
    return f"{value * 100:.2g}%" if value < 0.0995 else f"{value * 100:.0f}%"


class Timing(msgspec.Struct, frozen=True):
    """Duration of one phase in the trials that reached it.

    `never` counts the trials that did not reach the phase.
    `over` counts the trials that exceeded their budget.
    `budget` is the smallest budget of any trial.
    """

    name: str
    took: Durations | None
    budget: float | None
    never: int
    over: int


def timings(result: RunResult) -> tuple[Timing, ...]:
    """Return the times to detect and to recover, for the fault trials that count."""
    return (_timing(result, "detected"), _timing(result, "recovered"))


def _timing(result: RunResult, name: str) -> Timing:
    durations = []
    budgets = []
    over = 0
    trials = counted(result)
    for trial in trials:
        duration = recovered(trial) if name == "recovered" else trial.phases.detected_s
        budget = _trial_budget(result, trial, name)
        if duration is not None:
            durations.append(duration)
        if budget is not None:
            budgets.append(budget)
        if duration is not None and budget is not None and duration > budget:
            over += 1
    never = len(trials) - len(durations)
    return Timing(name, summarise(tuple(durations)), min(budgets, default=None), never, over)


def recovered(trial: Trial) -> float | None:
    """Return the seconds until the system recovered.

    Return None if a corrupted object is still stored.
    """
    return None if trial.local is Local.STORED else trial.phases.recovered_s


def _trial_budget(result: RunResult, trial: Trial, name: str) -> float | None:
    """Return the budget for this phase.

    Persistent damage is repaired by a staged restore, which has its own budget.
    """
    budgets = {**result.budgets, **trial.budgets}
    if name == "recovered" and trial.sticky and "staged" in budgets:
        return budgets["staged"]
    return budgets.get(name)


def flips_sent(result: RunResult) -> list[float]:
    """Return when each flip left the proxy, in order.

    For a trial without receipts, use the trial's own time.
    """
    times: list[float] = []
    for trial in result.faults:
        sent = [receipt.sent for receipt in trial.receipts if receipt.sent is not None]
        if sent:
            times += sent
        elif trial.at_s is not None:
            times.append(trial.at_s)
    return sorted(times)


def budget_of(phase: str, budgets: Mapping[str, float]) -> float | None:
    """Return the budget named after a phase or its first word: `staged` for `staged restore`."""
    first_word, _, _ = phase.strip().partition(" ")
    return budgets.get(phase, budgets.get(first_word))


def outage(series: Series, bin_s: float) -> float:
    """Return the longest time, in seconds, in which almost no request succeeded.

    Bins without requests neither end this time nor count towards it.
    """
    longest = current = 0.0
    for _, ok, total in series.bins:
        current = current + bin_s if ok / total < MIN_SUCCESS_SHARE else 0.0
        longest = max(longest, current)
    return longest


def down_after(series: Series, phase: Phase) -> bool:
    """Return whether almost no request succeeded in the phase's last two seconds."""
    succeeded = 0
    requests = 0
    for at, ok, total in series.bins:
        if phase.until_s - 2 <= at < phase.until_s:
            succeeded += ok
            requests += total
    return requests > 0 and succeeded / requests < MIN_SUCCESS_SHARE
