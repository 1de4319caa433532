"""Explain the failure of a proxy or an application whose store works. This module does no I/O."""

from __future__ import annotations

from straybit.backends.containers.containers import service_of
from straybit.causes import callers
from straybit.causes.records import Cause
from straybit.chaos.checkers.dependents import has_store_returned, lacks_only_subscription
from straybit.chaos.checkers.hindrances import NOT_UP
from straybit.chaos.checkers.ledger import write_logs
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import ProblemKind, short_name
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.survey import NodeRole, StoreSurvey
from straybit.chaos.history.visitor import APPLICATION


def explain_caller(history: TrialHistory, caller: str) -> Cause | None:
    """Return the likely cause of a caller's failure after its store has recovered.

    Return None if the store has not recovered. This cause takes the place of the store's usual
    ones.
    """
    if not has_store_returned(history):
        return None
    service = service_of(caller)
    if _was_starting(history, caller):
        return callers.caller_starts_slowly(service, caller)
    if lacks_only_subscription(history):
        return callers.caller_loses_subscription(service, caller)
    if caller in (*history.dependents, APPLICATION):
        return callers.caller_stays_broken(
            service,
            caller,
            has_leader=any(map(_has_leader, history.surveys)),
            has_subscriptions=_was_unsubscribed(history, caller),
        )
    writes = [write for log in write_logs(history) for write in log.writes if write.node == caller]
    early = [write for write in writes if write.stage is TrialStage.BASELINE]
    failed = sum(not write.is_ok for write in early)
    return callers.proxy_misses_store(
        service,
        caller,
        has_peers=any(len(survey.nodes) > 1 for survey in history.surveys),
        early_writes=len(early),
        failed=failed,
    )


def _has_leader(survey: StoreSurvey) -> bool:
    """Return whether a store has several nodes, of which one is the leader.

    A single server may also call itself the leader.
    """
    roles = [node.role for node in survey.nodes.values()]
    return len(roles) > 1 and NodeRole.LEADER in roles


def _was_unsubscribed(history: TrialHistory, caller: str) -> bool:
    """Return whether any probe has found that a caller had lost a subscription to a broker."""
    results = (result for probes in history.probes for result in probes.results)
    failures = (one for result in results if result.dependent == caller for one in result.failures)
    return any(failure.kind is ProblemKind.UNSUBSCRIBED for failure in failures)


def _was_starting(history: TrialHistory, caller: str) -> bool:
    """Return whether a caller was restarted by a fault, and then never finished starting."""
    outages = (period for period in history.periods if period.is_outage)
    was_restarted = any(caller in map(short_name, period.services) for period in outages)
    has_exited = any(exit.service == caller for exit in history.exits)
    results = (result for one in history.rounds(TrialStage.RECOVERY) for result in one.results)
    own = (result for result in results if result.dependent == caller)
    kinds = {failure.kind for result in own for failure in result.failures}
    return was_restarted and not has_exited and kinds <= NOT_UP
