"""The evidence on one place of a value, collected run by run."""

from __future__ import annotations

from straybit.apps.follow.evidence.findings import FlipFindings, MissedFlipError, examine
from straybit.apps.follow.evidence.memory import RunMemory
from straybit.apps.follow.model import Action, RunObservation, Step
from straybit.apps.follow.route.places import Place
from straybit.quoting import gate
from straybit_faults.wire import Direction


class PlaceEvidence:
    """What the runs for a `place` on a `route` show. They may be live, or from a stored history.

    `flips` has the findings of each delivered flip, and `misses` says why the others missed.
    `witnesses` has the path and the findings of each flipped checksum.
    """

    def __init__(self, place: Place, route: tuple[Place, ...], memory: RunMemory) -> None:
        self.place = place
        self.route = route
        self.steps: list[tuple[Step, RunObservation]] = []
        self.flips: list[FlipFindings] = []
        self.misses: list[str] = []
        self.witnesses: list[tuple[str, FlipFindings]] = []
        self.is_exhausted = False
        """Whether every planned flip was tried."""
        self.is_clean = True
        """Whether a run has passed without a flip since the last flip."""
        self.lasting_failure: str | None = None
        """Why the test still fails after the services were restarted, if it does."""
        self._memory = memory
        self._awaits_clean_run = False
        self._has_hindsight = False

    @property
    def is_broken(self) -> bool:
        """Whether the test no longer passes."""
        return self.lasting_failure is not None

    def add(self, step: Step, run: RunObservation) -> bool:
        """Add the next run. Return whether its flip hit, or whether it passed if it had none."""
        if step.action is Action.WITNESS:
            self.end_flips()
        self.steps.append((step, run))
        if step.action in (Action.FLIP, Action.WITNESS):
            return self._add_flip(step, run)
        return self._add_plain_run(step, run)

    def end_flips(self) -> None:
        """Add to each flip what the later runs have shown about it. Only witnesses may follow."""
        if not self._has_hindsight:
            self._has_hindsight = True
            self._awaits_clean_run = False
            self.flips = [self._with_hindsight(flip) for flip in self.flips]

    def _add_flip(self, step: Step, run: RunObservation) -> bool:
        self.is_clean = False
        try:
            if step.action is Action.WITNESS:
                findings = examine(step, run, self._memory, beside=self.place)
                self.witnesses.append((gate.quote(step.place.path), findings))
            else:
                self.flips.append(examine(step, run, self._memory))
                self._awaits_clean_run = True
        except MissedFlipError as miss:
            self.misses.append(str(miss))
            return False
        finally:
            self._memory.add(run)
        return True

    def _add_plain_run(self, step: Step, run: RunObservation) -> bool:
        if self._awaits_clean_run:
            self.flips[-1] = self.flips[-1].with_next_run(run)
        if run.failure is None:
            self._memory.add_clean(run)
            self._awaits_clean_run = False
            self.is_clean = True
            return True

        self._memory.add(run)
        if step.action is Action.RESTORE:
            self.lasting_failure = run.failure.what
        return False

    def _with_hindsight(self, flip: FlipFindings) -> FlipFindings:
        if not any(carrier.end for carrier in flip.trail.carriers):
            runs = [run for _, run in self.steps]
            for run in runs[runs.index(flip.run) + 1 :]:
                if run.receipt is not None and run.receipt.became == flip.receipt.became:
                    continue  # this run made the same wrong value itself
                requests = [sent for sent in run.messages if sent.direction is Direction.UP]
                flip = flip.with_late_uses(run, requests)
        return flip.without_changes_in(self._memory.clean)
