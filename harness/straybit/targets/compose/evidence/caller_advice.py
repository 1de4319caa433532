"""Explain the failure of a proxy or an application whose store works. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterator

from straybit.backends.containers.containers import service_of
from straybit.chaos.checkers.dependents import has_store_returned, lacks_only_subscription
from straybit.chaos.checkers.hindrances import NOT_UP
from straybit.chaos.checkers.ledger import write_logs
from straybit.chaos.history.advice import AsideLine, CauseLine, RemedyLine
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import short_name
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.visitor import APPLICATION


def explain_caller(history: TrialHistory, caller: str) -> Iterator[str]:
    """Yield the lines that take the place of the store's usual causes."""
    if not has_store_returned(history):
        return
    yield CauseLine(f"The store itself had recovered, so the cause is in {caller}.", label="")
    if _was_starting(history, caller):
        yield RemedyLine("if its start only takes longer, raise `recovered` in straybit_budgets.")
        return
    if lacks_only_subscription(history):
        yield RemedyLine("let it keep trying to subscribe, even if the store is away for a while.")
        key = f"callers.{service_of(caller)}.requests"
        yield AsideLine(f"If it also polls, and misses nothing, remove `subscribe` from {key}.")
        return
    if caller in (*history.dependents, APPLICATION):
        yield RemedyLine(
            "after an error, let it connect again, look for the current leader, "
            "and renew its subscriptions."
        )
        return
    writes = [write for log in write_logs(history) for write in log.writes if write.node == caller]
    early = [write for write in writes if write.stage is TrialStage.BASELINE]
    if failed := sum(not write.is_ok for write in early):
        yield f"Even before the fault, {failed} of {len(early)} writes through it failed."
    yield RemedyLine("let it check which node takes writes, and not only that a port is open.")


def _was_starting(history: TrialHistory, caller: str) -> bool:
    """Return whether a fault has restarted it, and it has then only run without being up."""
    outages = (period for period in history.periods if period.is_outage)
    was_restarted = any(caller in map(short_name, period.services) for period in outages)
    has_exited = any(exit.service == caller for exit in history.exits)
    results = (result for one in history.rounds(TrialStage.RECOVERY) for result in one.results)
    own = (result for result in results if result.dependent == caller)
    kinds = {failure.kind for result in own for failure in result.failures}
    return was_restarted and not has_exited and kinds <= NOT_UP
