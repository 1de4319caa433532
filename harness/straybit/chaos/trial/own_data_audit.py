"""Compare the user's own data after a recovery, until it is whole or the time is up."""

from __future__ import annotations

from dataclasses import dataclass

import msgspec

from straybit.chaos.checkers.own_data import MIN_DIVERGENCE_S, judge_own_data
from straybit.chaos.history.own_data import OwnDataCheck
from straybit.chaos.trial.deadline import Deadline
from straybit.chaos.trial.observer import Observer
from straybit.chaos.workload.connections.store import DataWatch
from straybit.chaos.workload.protocol import Audit

INTERVAL_S = 0.3
EXPLANATION_S = 11.0
"""How long to wait for an explanation of a loss, if other clients use the store.

PostgreSQL publishes the counts of an idle session only after 10 s.
"""


def audit_own_data(observer: Observer, audit: Audit, deadline: Deadline) -> None:
    """Check that the user's own data has survived a trial, and record the results in its history.

    Missing data may come back until the `deadline`.
    """
    history = observer.history
    checks = {check.store: check for check in history.own_data}
    in_stores = [] if observer.workloads is None else observer.workloads.data_watches
    for watches in (in_stores, observer.data_watches):
        for watch in list(watches):
            check = _OwnDataAudit(observer, audit, watch).await_result(deadline)
            checks[check.store] = check
            if _has_harm(check, observer):
                watches.remove(watch)  # a later repair must not be blamed for it
    if (update_watch := observer.update_watch) is not None:
        began = observer.subject.clock.now()
        for check in update_watch.compare(has_recovered=audit.has_recovered):
            checks[check.store] = _add_circumstances(check, observer, audit, read_at=began)
            if _has_harm(checks[check.store], observer):
                observer.update_watch = None
    history.own_data = tuple(checks.values())


def _has_harm(check: OwnDataCheck, observer: Observer) -> bool:
    return not all(harm.excuse for harm in judge_own_data(check, observer.history))


def _add_circumstances(
    check: OwnDataCheck, observer: Observer, audit: Audit, *, read_at: float
) -> OwnDataCheck:
    writer = "a command of the test" if observer.has_run_command() else check.test_writer
    return msgspec.structs.replace(
        check, test_writer=writer, has_recovered=audit.has_recovered, read_at=read_at
    )


@dataclass
class _OwnDataAudit:
    observer: Observer
    audit: Audit
    watch: DataWatch

    def await_result(self, deadline: Deadline) -> OwnDataCheck:
        clock = self.observer.subject.clock
        check = self._compare(None)
        deadlines = [self.observer.deadline(MIN_DIVERGENCE_S)]
        if self.audit.has_recovered:
            deadlines.append(deadline)
        patience = self.observer.deadline(EXPLANATION_S)
        retried = {change.dataset.name for change in check.changes if change.why_unread}
        is_late = False
        while not is_late and (pending := self._pending(check) | retried):
            clock.pause(INTERVAL_S)
            is_late = all(one.has_passed() for one in deadlines)
            if is_late and self._awaits_explanation(check):
                is_late = patience.has_passed()
            check = self._compare(pending)
            retried = set()
        return check

    def _awaits_explanation(self, check: OwnDataCheck) -> bool:
        harms = [harm for harm in judge_own_data(check, self.observer.history) if harm.may_pass]
        return bool(check.other_writer) and all(harm.is_unexplained for harm in harms)

    def _pending(self, check: OwnDataCheck) -> set[str]:
        harms = judge_own_data(check, self.observer.history)
        return {harm.dataset.name for harm in harms if harm.may_pass}

    def _compare(self, only: set[str] | None) -> OwnDataCheck:
        began = self.observer.subject.clock.now()
        check = self.watch.compare(away=self.audit.down, only=only)
        return _add_circumstances(check, self.observer, self.audit, read_at=began)
