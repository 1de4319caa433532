"""The trial driver, which runs a `Trial` on a live `System`, and the judges of its records."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

import msgspec

from straybit.chaos.trial.trial import Trial
from straybit.engine.experiment.confirm import all_until_valid, happens_again, until_valid
from straybit.engine.experiment.model import Attempts, Probe
from straybit.journal.records import Trial as Record
from straybit.journal.records import TrialKind
from straybit.outcome import Outcome
from straybit.target import System
from straybit_faults.flip import Flip

S = TypeVar("S", bound=System)

MAX_INVALID_ATTEMPTS = 3
"""A flip is given up after this many INVALID trials."""
UNCONFIRMED_HANG = "one trial of this flip hung, and the next did not"
"""The start of the note on a record whose first trial hung."""


@dataclass(frozen=True)
class PlannedTrial:
    """The flips of one trial, and the id and the replay command for its record.

    The system is watched for `watch_s` more seconds before the flips are removed.
    """

    id: str
    flips: tuple[Flip, ...]
    replay: str = ""
    watch_s: float = 0.0


def _open_plain_trial(system: System, *flips: Flip, **options: Any) -> nullcontext[Trial]:  # noqa: ANN401 - as for Trial
    return nullcontext(Trial(system, *flips, **options))


@dataclass(frozen=True, kw_only=True)
class TrialDriver(Generic[S]):
    """Runs each trial on the system that `supply_system` starts, or keeps running.

    To run in a pool of processes, its functions must be picklable.
    """

    supply_system: Callable[[], AbstractContextManager[S]]
    open_trial: Callable[..., AbstractContextManager[Trial]] = _open_plain_trial
    """Takes the arguments of `Trial`, and provides one that has not begun."""
    budgets: Mapping[str, float] | None = None
    """The budgets of each trial; by default, those of the system."""
    aftershock: bool = False
    explain: Callable[[Record, S], str] | None = None
    """Returns a better reason for an outcome, while the system is still running."""
    invalid_on: tuple[type[Exception], ...] = ()
    """Errors that make a trial INVALID. All others end the experiment."""

    def run(self, probe: Probe[PlannedTrial], /) -> Record:
        """Run the trial once, and return its record."""
        try:
            with self.supply_system() as system:
                return self._run_trial(system, probe.fault)
        except self.invalid_on as error:
            return _invalid_record(probe.fault, error)

    def _run_trial(self, system: S, planned: PlannedTrial) -> Record:
        budgets = system.trial_budgets if self.budgets is None else self.budgets
        with self.open_trial(
            system,
            *planned.flips,
            id=planned.id,
            budgets=dict(budgets),
            replay=planned.replay,
            aftershock=self.aftershock,
            raises=False,
        ) as trial:
            record = trial.play(watch_s=planned.watch_s)
        if self.explain is None:
            return record
        return msgspec.structs.replace(record, why=self.explain(record, system))


def _invalid_record(planned: PlannedTrial, error: Exception) -> Record:
    is_control = all(flip.control for flip in planned.flips)
    return Record(
        id=planned.id,
        outcome=Outcome.INVALID,
        kind=TrialKind.CONTROL if is_control else TrialKind.FAULT,
        flips=tuple(map(str, planned.flips)),
        why=" ".join(str(error).split()),
        replay=planned.replay,
    )


def is_valid(record: Record) -> bool:
    """Return whether a trial proves anything."""
    return record.outcome is not Outcome.INVALID


def retry_invalid(probe: Probe[PlannedTrial]) -> Attempts[PlannedTrial, Record, Record]:
    """Judge a flip by its first valid trial."""
    return until_valid(probe, is_valid, attempts=MAX_INVALID_ATTEMPTS)


def confirm_hangs(probe: Probe[PlannedTrial]) -> Attempts[PlannedTrial, Record, Record]:
    """Judge a flip by its first valid trial, or by the second if the first one hung.

    A hang counts only if it happens twice, because servers that restart can be slow
    to converge even without a flip.
    """
    *invalid, first = yield from all_until_valid(probe, is_valid, attempts=MAX_INVALID_ATTEMPTS)
    if first.outcome is not Outcome.HANG:
        return first

    hung_again, second = yield from happens_again(
        probe,
        first,
        lambda record: record.outcome,
        is_valid=is_valid,
        attempts=MAX_INVALID_ATTEMPTS - len(invalid),
    )
    if hung_again or not is_valid(second):
        return second
    note = f"{UNCONFIRMED_HANG}: {first.why}"
    return msgspec.structs.replace(second, unattributed=(*second.unattributed, note))
