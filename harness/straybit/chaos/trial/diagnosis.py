"""Find out why a trial's faults did harm, and write the causes into its history."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress

from straybit.backends import BackendError
from straybit.causes.records import Cause
from straybit.chaos.errors import InvalidTrial
from straybit.chaos.examiner import Examiner
from straybit.chaos.history.records import FaultPeriod, TrialHistory
from straybit_faults.client import ProxyError


def examine(period: FaultPeriod, examiners: Sequence[Examiner]) -> None:
    """Look for flaws in the system's set-up that explain a fault's harm, and record them.

    This does not change the system.
    """
    period.diagnosis = _first(examiner.diagnose() for examiner in examiners)
    period.obstacle = _first(examiner.find_obstacle() for examiner in examiners)


def run_experiments(history: TrialHistory, examiners: Sequence[Examiner]) -> None:
    """Try changes to a system that did not recover from a fault, to find out what stopped it.

    The first cause that one of the `examiners` finds is recorded in the trial's history.
    """
    with suppress(BackendError, ProxyError, InvalidTrial):  # advice changes no verdict
        if obstacle := _first(examiner.experiment(history) for examiner in examiners):
            history.faults[-1].obstacle = obstacle


def _first(causes: Iterable[Cause | None]) -> Cause | None:
    return next(filter(None, causes), None)
