"""Explain the failure of a proxy or an application whose store works. This module does no I/O."""

from __future__ import annotations

from collections.abc import Iterator

from straybit.chaos.checkers.dependents import has_store_returned
from straybit.chaos.checkers.ledger import write_logs
from straybit.chaos.history.advice import CauseLine, RemedyLine
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.history.visitor import APPLICATION


def explain_caller(history: TrialHistory, caller: str) -> Iterator[str]:
    """Yield the lines that take the place of the store's usual causes."""
    if not has_store_returned(history):
        return
    yield CauseLine(f"The store itself had recovered, so the cause is in {caller}.", label="")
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
