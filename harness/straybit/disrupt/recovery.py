"""How long an application took to recover, from the runs of its test after a fault.

The test only samples the application, and may wait for its own timeouts.
So there are two bounds. Reports show the upper one, and `slow` needs the lower one.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from straybit.disrupt.baseline import UsualOrder
from straybit.disrupt.model import MoveResult

STEADY_RUNS = 2
"""The application has recovered once the test passes this often in a row."""
USUAL_SLOWDOWN = 2
"""A run that takes this many times as long as the longest baseline run has not had to wait."""


@dataclass(frozen=True)
class RecoveryBounds:
    """Seconds since the end of the fault. `has_failed` means that a later run failed, too."""

    at_least_s: float
    at_most_s: float
    has_failed: bool = False

    def with_late_work(self, pending_s: float, done_s: float) -> RecoveryBounds:
        """Add that the order was not done at `pending_s`, but at `done_s`."""
        at_least_s, at_most_s = max(self.at_least_s, pending_s), max(self.at_most_s, done_s)
        return RecoveryBounds(at_least_s, at_most_s, self.has_failed)


def is_steady(runs: Sequence[MoveResult]) -> bool:
    """Return whether the latest runs have all passed."""
    latest = runs[-STEADY_RUNS:]
    return len(latest) == STEADY_RUNS and not any(run.failure for run in latest)


def measure_recovery(
    runs: Sequence[MoveResult], fault_ended: float, usual: UsualOrder
) -> RecoveryBounds:
    """Return the bounds. `runs` begin with the one that had the fault, and end steadily."""
    disrupted, *later = runs
    slack_s = USUAL_SLOWDOWN * usual.max_took_s
    lower_bounds = [0.0]
    if not disrupted.failure:
        lower_bounds.append(disrupted.ended - slack_s - fault_ended)
    # A dead connection in a pool fails one request, however late that comes.
    # So later runs only prove an outage from the first of them on.
    for run in later:
        if run.failure:
            lower_bounds.append(run.began - later[0].began)
        elif run.took_s > slack_s:
            lower_bounds.append(run.ended - slack_s - later[0].began)
    at_most_s = runs[-STEADY_RUNS].ended - usual.took_s - fault_ended
    at_least_s = max(lower_bounds)
    return RecoveryBounds(at_least_s, max(at_least_s, at_most_s), any(run.failure for run in later))
