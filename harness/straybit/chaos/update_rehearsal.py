"""Rehearse the next update on a copy, and then find out whether there is a way back."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.chaos.faults.next_update import KilledUpdate, NextUpdate, Rollback
from straybit.chaos.gaps import require_no_gaps
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.site import FaultValue
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import Trials

CAN_GO_BACK = "You can go back: the old images work on the updated data."
WITH_KILLS = "In the test that kills its migration,"
TAKE_A_BACKUP = "Take a backup first."


@dataclass(frozen=True, kw_only=True)
class UpdateRehearsal:
    """The trials of one call of `cluster.rehearse_update`.

    Methods raise TrialFailed and InvalidTrial.
    """

    system: InstrumentedSystem
    trials: Trials
    new_trial: Callable[[FaultValue], Trial]

    def run(self, *, kill_migration: bool, must_go_back: bool) -> None:
        """Update the copy, if the next `up` would change it, and then go back."""
        update = self.system.find_update()
        self.trials.update_notes.append(update.sentence)
        require_no_gaps(update.gaps, self.system.accepted_gaps)
        if update.gaps or not update.is_pending:
            return
        trial = self.new_trial(KilledUpdate() if kill_migration else NextUpdate())
        self._play(trial)
        if kill_migration:
            self.trials.update_notes.append(f"{WITH_KILLS} {'; '.join(trial.history.effects)}.")
        if must_go_back:
            self._require_way_back()
        elif not kill_migration:
            self._try_way_back()

    def _play(self, trial: Trial) -> None:
        trial.play()
        trial.expect_recovered()
        self.trials.raise_harm()

    def _require_way_back(self) -> None:
        try:
            self._play(self.new_trial(Rollback()))
        except TrialFailed as failure:
            self._note_no_way_back(failure)
            raise
        self.trials.update_notes.append(CAN_GO_BACK)

    def _try_way_back(self) -> None:
        """Whatever happens on the way back is no result of the test."""
        trial = self.new_trial(Rollback())
        try:
            self._play(trial)
        except TrialFailed as failure:
            self._note_no_way_back(failure)
        except InvalidTrial as error:
            self._note_unknown(error.reason)
        else:
            self.trials.update_notes.append(CAN_GO_BACK)
        finally:
            self.trials.set_aside(trial)

    def _note_no_way_back(self, failure: TrialFailed) -> None:
        lines = (line for line in str(failure).splitlines() if line != failure.outcome_line)
        reason = next(lines).rstrip(".")
        self.trials.update_notes.append(f"You cannot go back: {reason}. {TAKE_A_BACKUP}")

    def _note_unknown(self, reason: str) -> None:
        sentence = f"It is not shown that you can go back: {reason.rstrip('.')}. {TAKE_A_BACKUP}"
        self.trials.update_notes.append(sentence)
