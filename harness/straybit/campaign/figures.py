"""Progress of a campaign: outcomes, rate and remaining time."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable

from straybit.campaign.worker import Attempts
from straybit.journal.records import Trial, TrialKind
from straybit.outcome import DANGEROUS, Outcome


class Tally:
    """Counts the finished trials of a plan with `planned` trials; `before` are those of earlier sessions.

    `played` and `elapsed_s` are about this session. `stopped` says why it stopped early, if it did.
    """

    def __init__(self, planned: int, before: Iterable[Trial], clock: Callable[[], float]) -> None:
        self._clock = clock
        self._began = clock()
        self.planned = planned
        self.counts: Counter[Outcome] = Counter()
        self._found: dict[str, Outcome] = {}
        self.played = 0
        self.elapsed_s = 0.0
        self.stopped = ""
        for trial in before:
            self._count(trial)

    def add(self, done: Attempts) -> None:
        """Count a trial of this session, and new verdicts of earlier ones."""
        self.played += 1
        self.elapsed_s = self._clock() - self._began
        for trial in done.attempts:
            self._count(trial)

    def _count(self, trial: Trial) -> None:
        before, self._found[trial.id] = self._found.get(trial.id), trial.outcome
        if trial.kind is TrialKind.FAULT:
            self.counts[trial.outcome] += 1
            if before is not None:
                self.counts[before] -= 1

    @property
    def done(self) -> int:
        """Number of trials that have a result."""
        return len(self._found)

    @property
    def left_s(self) -> float | None:
        """Estimated seconds until the plan is done, at this session's rate; None before its first trial has ended."""
        return (self.planned - self.done) * self.elapsed_s / self.played if self.played else None

    @property
    def dangerous(self) -> int:
        """Number of flips so far with a dangerous outcome."""
        return sum(self.counts[outcome] for outcome in DANGEROUS)

    @property
    def per_second(self) -> float:
        """Trials per second in this session."""
        return self.played / self.elapsed_s if self.elapsed_s else 0.0

    def line(self) -> str:
        """Return the progress in one line."""
        left = "" if self.left_s is None else f", {self.left_s:.0f} s left"
        return f"{self.done} of {self.planned} trials, {self.per_second:.1f}/s{left}, {self.dangerous} dangerous"
