"""Confirm the findings that a summary will show. The judge runs them only once, to save time."""

from __future__ import annotations

import msgspec

from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.report.findings import worst
from straybit.apps.scan.result import Repetition
from straybit.apps.scan.session import CheckSession
from straybit.engine.capture.candidates import PlannedFlip
from straybit.engine.experiment.confirm import happens_again
from straybit.engine.experiment.loop import run_attempts
from straybit.engine.experiment.model import Probe

MAX_CONFIRMED = 10
"""Maximum number of findings that are repeated for the summary."""


class _JudgedRuns:
    """A driver whose observations are the judged results of a session."""

    def __init__(self, session: CheckSession) -> None:
        self._session = session

    def run(self, probe: Probe[PlannedFlip]) -> Repetition:
        return self._session.repeat(probe.fault)


def confirm(session: CheckSession) -> None:
    """Repeat the worst findings whose test passed, until the summary has only confirmed ones."""
    repeated: set[PlannedFlip] = set()
    for _ in range(MAX_CONFIRMED):
        finding = _next_unconfirmed(session, repeated)
        if finding is None:
            return
        repeated.add(finding.planned)
        probe = Probe(finding.planned.test, finding.planned)
        attempts = happens_again(probe, finding, lambda repetition: repetition.ending)
        is_certain, _second = run_attempts(_JudgedRuns(session), attempts)
        if not is_certain:
            place = session.repetitions.index(finding)
            session.repetitions[place] = msgspec.structs.replace(finding, confirmed=False)


def _next_unconfirmed(session: CheckSession, repeated: set[PlannedFlip]) -> Repetition | None:
    for finding in worst(session.repetitions):
        is_new = finding.ending is FlipResult.PASSED and finding.planned not in repeated
        if is_new and finding.planned.test in session.recordings:
            return finding
    return None
