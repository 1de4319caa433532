"""Whether a client hangs, or has reported success to a test that failed afterwards.

This only applies if the command is itself the client under test.
A correct client may raise an error and leave half a file. So the data alone cannot tell.
"""

from __future__ import annotations

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.history import WHOLE_COMMAND, RunRecord, TrialRecord
from straybit.apps.disrupt.rules.usual import UsualRun
from straybit.engine.experiment.failure_kinds import FailureKind
from straybit.targets.compose.network.traffic import TEST

_CUTS = (CallFault.REPLY_CUT, CallFault.REQUEST_CUT)


def kind_of_failure(usual: UsualRun, trial: TrialRecord) -> FailureKind | None:
    """Return why the command failed. After an ASSERTION, its client had reported success.

    A test that asserts on an exit code turns errors into assertions, so that alone is UNKNOWN.
    """
    run = trial.run
    is_command = usual.history.is_command_judged or usual.steps[0].name == WHOLE_COMMAND
    if trial.caller != TEST or not is_command or trial.fault.spec.status:
        return None
    if run.failure_kind is FailureKind.UNKNOWN:  # it only matters for half a transfer
        return run.failure_kind if trial.fault in _CUTS and _has_stored(usual, run) else None
    if run.failure_kind is not FailureKind.ASSERTION or _has_read_back(usual, run):
        return run.failure_kind
    asserted = (one.run for one in usual.history.trials if one.run.failure_kind is run.failure_kind)
    is_about_data = all(_has_stored(usual, other) for other in (run, *asserted))
    return FailureKind.ASSERTION if is_about_data and trial.fault in _CUTS else FailureKind.UNKNOWN


def _has_read_back(usual: UsualRun, run: RunRecord) -> bool:
    """Return whether the command went on to a usual read after its last failed call."""
    failed = [request for request in run.requests if request.has_failed]
    if not failed:
        return False
    names = [request.name for request in usual.runs[-1].requests]
    if failed[-1].name not in names:
        return False
    writes = {kind.name for kind in usual.most_writes}
    reads = set(names) - set(names[: names.index(failed[-1].name) + 1]) - writes
    return any(one.name in reads and one.began > failed[-1].began for one in run.requests)


def _has_stored(usual: UsualRun, run: RunRecord) -> bool:
    return any(change.after is not None for change in usual.changes(run))


def call_that_hangs(usual: UsualRun, trial: TrialRecord) -> str:
    """Return the failed call that the command never got past before its time limit, if any."""
    if not (usual.history.is_command_judged and trial.run.has_hung):
        return ""
    requests = trial.run.requests
    failed = [one for one in requests if one.has_failed and one.ended >= trial.called_at]
    return failed[0].name if failed and failed[0].name == requests[-1].name else ""


def has_overlooked_error(usual: UsualRun, trial: TrialRecord) -> bool:
    """Return whether the command went on to its usual read after an error inside a 200."""
    if not usual.history.is_command_judged or trial.fault is not CallFault.ERROR_IN_200:
        return False
    return _has_read_back(usual, trial.run)
