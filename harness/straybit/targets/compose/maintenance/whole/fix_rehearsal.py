"""Apply straybit's own fix to a copy in a trial, and say what that has done to the data."""

from __future__ import annotations

from collections.abc import Callable

from straybit.backends.containers.containers import service_of
from straybit.chaos.checkers.data.catalog import record_data
from straybit.chaos.checkers.data.own_amounts import count_unread_items
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.chaos.gaps import find_unread, require_no_gaps
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.site import FaultValue
from straybit.chaos.trial.acceptance import risks_behind
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import Trials
from straybit.journal.fixes import Move, MoveResult
from straybit.quoting.phrases import join_phrases
from straybit.report.console.failure import describe_finding
from straybit.report.suite.saving_commands import find_replaced
from straybit.targets.compose.maintenance.whole.fix_steps import ApplyFix
from straybit.targets.compose.store_drivers.starts import is_store

BUDGETS_TO_RECOVER = 3
"""How many recovery budgets the application gets after the fix.

The user applies a fix once, so it may take longer than the recovery from a fault.
"""

_LOSSES = frozenset({Risk.LOST_OLD_DATA, Risk.LOST_WRITES, Risk.WRONG_DATA, Risk.SPREAD})
_OUTAGES = frozenset({Risk.NO_RECOVERY, Risk.CRASH})


def rehearse_fix(fault: ApplyFix, trials: Trials, new_trial: Callable[[FaultValue], Trial]) -> Move:
    """Try straybit's suggested fix on a copy in a trial, and return its effect on the data.

    The trial is no part of the test's own result. Raises InvalidTrial if it has no verdict.
    """
    _require_whole_copy(fault)
    trial = new_trial(fault)
    try:
        trial.play()
        trial.expect_recovered(within_s=BUDGETS_TO_RECOVER * trial.budgets["recovered"])
        trials.raise_harm()
    except TrialFailed as failure:
        return _describe_harm(failure)
    finally:
        trials.set_aside(trial)

    require_no_gaps(find_unread(trial.history), fault.system.accepted_gaps)
    check = record_data(trial.history, zero=trial.history.start)
    if check.possible_losses:
        raise InvalidTrial(f"{join_phrases(check.possible_losses)} may have lost data in it")
    fault.system.disks.accept_state()  # the test begins here
    return Move(
        result=MoveResult.KEEPS_DATA,
        kept=check.own_compared or {},
        counted=count_unread_items(trial.history.own_data),
        emptied_caches=check.emptied_caches,
        uncompared=_list_uncompared(fault, trial.history),
    )


def _list_uncompared(fault: ApplyFix, history: TrialHistory) -> tuple[str, ...]:
    """Return the services whose files a suggested fix could lose without its trial noticing.

    Those are the services that the fix recreates, that have files outside their volumes, and whose
    files the trial has not compared.
    """
    services = fault.system.backend.services
    compared = {service_of(check.service) for check in history.own_data}
    compared.update(service_of(name) for name in services.names if is_store(services, name))
    with_files = {path.service for path in fault.unsaved.paths} - compared
    return tuple(name for name in find_replaced(fault.unsaved, fault.fix) if name in with_files)


def _require_whole_copy(fault: ApplyFix) -> None:
    """Raise InvalidTrial if the copy lacks any user data that a suggested fix could lose.

    A user may accept an empty copy for tests, but trying the fix on it would prove nothing.
    """
    copy = fault.system.require_copy(repr(fault))
    if not copy.has_data:
        raise InvalidTrial("the copy has started without your data")
    if fault.unsaved.is_unread:
        raise InvalidTrial("straybit could not list what your containers keep outside volumes")
    require_no_gaps(copy.gaps, fault.system.accepted_gaps)
    if any(change.service in fault.fix.services for change in copy.next_up.changes):
        require_no_gaps(copy.next_up.gaps, ())


def _describe_harm(failure: TrialFailed) -> Move:
    risks, sentence = risks_behind(failure), describe_finding(failure).sentence
    if not _LOSSES.isdisjoint(risks):
        return Move(result=MoveResult.LOSES_DATA, reason=sentence)
    if not _OUTAGES.isdisjoint(risks):
        return Move(result=MoveResult.BREAKS_APPLICATION, reason=sentence)
    return Move(result=MoveResult.NO_VERDICT, reason=sentence)
