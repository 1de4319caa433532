"""Rehearse the next update on a copy, and then find out whether there is a way back."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.chaos.faults.next_update import KilledUpdate, NextUpdate, Rollback
from straybit.chaos.gaps import Gap, require_no_gaps
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.site import FaultValue
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import Trials

CAN_GO_BACK = "You can go back: the old images work on the updated data."
WITH_KILLS = "In the test that kills its migration,"
TAKE_A_BACKUP = "Take a backup first."
WAY_BACK = "way-back"
"""The gap of a test that requires a rollback, if the old images start on moved data."""
MAX_NAMED_MOVES = 3


@dataclass(frozen=True, kw_only=True)
class UpdateRehearsal:
    """Tests the application's next update and its rollback, for `cluster.rehearse_update`.

    Methods raise TrialFailed and InvalidTrial.
    """

    system: InstrumentedSystem
    trials: Trials
    new_trial: Callable[[FaultValue], Trial]

    def run(self, *, kill_migration: bool, must_go_back: bool) -> None:
        """Update the copy if `docker compose up` would change it, and then test a rollback."""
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
            self._require_way_back(find_moves(trial.history))
        elif not kill_migration:
            self._try_way_back(find_moves(trial.history))

    def _play(self, trial: Trial) -> None:
        trial.play()
        trial.expect_recovered()
        self.trials.raise_harm()

    def _require_way_back(self, moves: Sequence[str]) -> None:
        try:
            self._play(self.new_trial(Rollback()))
        except TrialFailed as failure:
            self._note_no_way_back(failure)
            raise
        self._note_working(moves)
        if moves:
            gap = Gap(WAY_BACK, self.trials.update_notes[-1])
            require_no_gaps([gap], self.system.accepted_gaps)

    def _try_way_back(self, moves: Sequence[str]) -> None:
        """Try to roll an update back, and add the result to the notes for the report.

        The result does not affect the test.
        """
        trial = self.new_trial(Rollback())
        try:
            self._play(trial)
        except TrialFailed as failure:
            self._note_no_way_back(failure)
        except InvalidTrial as error:
            self._note_unknown(error.reason)
        else:
            self._note_working(moves)
        finally:
            self.trials.set_aside(trial)

    def _note_working(self, moves: Sequence[str]) -> None:
        """Report whether an application can be rolled back, after its old images have started.

        That is unknown if the new version has moved data: an old image may then start, and take the
        database for an empty one.
        """
        if not moves:
            self.trials.update_notes.append(CAN_GO_BACK)
            return
        places = ", ".join(moves[:MAX_NAMED_MOVES])
        if more := len(moves[MAX_NAMED_MOVES:]):
            places += f" and {more} more"
        self._note_unknown(f"the old images start, but the update has taken data out of {places}")

    def _note_no_way_back(self, failure: TrialFailed) -> None:
        lines = (line for line in str(failure).splitlines() if line != failure.outcome_line)
        reason = next(lines).rstrip(".")
        self.trials.update_notes.append(f"You cannot go back: {reason}. {TAKE_A_BACKUP}")

    def _note_unknown(self, reason: str) -> None:
        sentence = f"It is not shown that you can go back: {reason.rstrip('.')}. {TAKE_A_BACKUP}"
        self.trials.update_notes.append(sentence)


def find_moves(history: TrialHistory) -> list[str]:
    """Return the tables, columns and folders that lost data when the application was updated.

    Data that the update has only moved elsewhere counts, too.
    """
    places: list[str] = []
    for check in history.own_data:
        for database in check.update.databases if check.update else ():
            places += database.vacated
            places += (loss.place for loss in database.losses)
        places += check.files.vacated if check.files else ()
    return list(dict.fromkeys(places))
