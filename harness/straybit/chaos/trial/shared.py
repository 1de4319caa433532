"""What the trials of one test share."""

from __future__ import annotations

from abc import ABC, abstractmethod
from dataclasses import dataclass, field
from typing import Any

from straybit.chaos.errors import TrialFailed
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.trial.late_harm import LateHarmWatch
from straybit.chaos.workload.tap import ClientTap
from straybit.target import System


@dataclass(eq=False, kw_only=True)
class SharedState(ABC):
    """The bookkeeping that all trials of one test share, such as failures to raise at its end.

    It is the part of `Trials` that a trial uses. Importing `Trials` there would be circular.
    """

    unnamed: dict[Any, TrialFailed] | None = None
    """By trial, the failures to raise at the end of the test, unless it calls `expect_outcome`.

    None means that failures are raised at once.
    """
    requests: ClientTap = field(init=False)
    """What the test has sent with `cluster.s3`."""
    late_harm: LateHarmWatch = field(default_factory=lambda: LateHarmWatch(is_on=False))

    @property
    @abstractmethod
    def gives_advice(self) -> bool:
        """Whether likely causes and remedies are added to a failure's message at the test's end."""

    @property
    @abstractmethod
    def histories(self) -> list[TrialHistory]:
        """The history of each trial and each `expect_recovery` block of the test, in order."""


def shared_state_of(system: System) -> SharedState | None:
    """Return the bookkeeping, such as deferred failures, that one test's trials all share.

    Return None if the system's trials are not created by `Trials`.
    """
    trials: object = system.trials
    return trials if isinstance(trials, SharedState) else None
