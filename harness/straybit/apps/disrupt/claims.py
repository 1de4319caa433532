"""The calls with which workers claim jobs without a broker, and the writes of these jobs.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.apps.disrupt.sites import CallSite
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.operation import OperationKind


def find_claims(calls: Sequence[CallSite]) -> Iterator[CallSite]:
    """Yield each poll that got a job, and the first query that got rows after a notification.

    A worker that is notified polls so rarely that its idle traffic may not show it.
    """
    notified: set[str] = set()
    for call in calls:
        if call.key.caller == TEST:
            continue
        link = call.key.link
        if call.operation.kind is OperationKind.DELIVER:
            if call.messages[0].protocol.has_tables:
                notified.add(link)
        elif call.min_size or (link in notified and _takes_rows(call)):
            notified.discard(link)
            yield call


def writes_after(claim: CallSite, calls: Sequence[CallSite]) -> list[CallSite]:
    """Return what a worker writes after a claim, apart from further claims."""
    later = (call for call in calls if call.key.caller == claim.key.caller and call.at > claim.at)
    writes = (call for call in later if call.requests and call.is_write)
    return [call for call in writes if not _repeats(claim, call)]


def _repeats(claim: CallSite, call: CallSite) -> bool:
    return claim.key.name in (call.key.name, call.key.after) and call.words == claim.words


def _takes_rows(call: CallSite) -> bool:
    is_exclusive = call.is_write or call.commit is not None
    return is_exclusive and any(reply.leaves for reply in call.replies)
