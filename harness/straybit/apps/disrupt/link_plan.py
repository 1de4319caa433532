"""The faults that are tried once for each link of a service, after all faults on single calls.

They are about what a service keeps between requests: its pools, and its connections.
This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.apps.disrupt.faults import CallFault, sites_open_to
from straybit.apps.disrupt.model import PlannedFault
from straybit.apps.disrupt.overtaking import find_read
from straybit.apps.disrupt.planner import Runs
from straybit.apps.disrupt.sites import CallSite
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.operation import OperationKind


def plan_link_faults(runs: Runs, *, resends: bool) -> dict[PlannedFault, CallSite]:
    """Return the faults in their order, each with a call. `runs` include calls such as BEGIN."""
    common = set.intersection(*({call.key for call in calls} for calls in runs))
    by_link: dict[str, list[CallSite]] = {}
    for call in runs[-1]:
        has_data = call.operation.kind is not OperationKind.SETUP
        if call.key in common and call.key.caller != TEST and (has_data or _is_begin(call)):
            by_link.setdefault(call.key.link, []).append(call)

    plan = {}
    for link, calls in by_link.items():
        for fault in _faults_for(link, runs, resends=resends):
            possible = sites_open_to(fault, sorted(calls, key=lambda call: _rank(fault, call)))
            if possible:
                site = possible[0]
                plan[PlannedFault(site.key, fault, statement=site.statement)] = site
    return dict(sorted(plan.items(), key=lambda entry: [*CallFault].index(entry[0].fault)))


def _faults_for(link: str, runs: Runs, *, resends: bool) -> Iterator[CallFault]:
    yield CallFault.REPEATED
    if not _keeps_connections(link, runs):
        return
    yield from (CallFault.IDLE_CLOSED, CallFault.READ_ONLY, CallFault.SILENT)
    if resends and find_read(link, runs[-1]) is not None:
        yield CallFault.OVERTAKEN


def _keeps_connections(link: str, runs: Runs) -> bool:
    """Return whether two runs have used the same connection."""
    used = [_connections(link, calls) for calls in runs]
    return len(set().union(*used)) < sum(map(len, used))


def _connections(link: str, calls: Sequence[CallSite]) -> set[int]:
    return {call.messages[0].connection for call in calls if call.key.link == link}


def _rank(fault: CallFault, call: CallSite) -> tuple[bool, ...]:
    """Prefer writes, except for `repeated`.

    A consumer may survive only its first reconnect.
    A pool leaks at BEGIN, which is often outside the block that cleans up.
    """
    if fault is not CallFault.REPEATED:
        return _is_begin(call), not call.is_likely_write
    is_from_queue = call.operation.kind in (OperationKind.FETCH, OperationKind.DELIVER)
    return not is_from_queue, not _is_begin(call), not call.is_likely_write


def _is_begin(call: CallSite) -> bool:
    return any(request.operation.kind is OperationKind.BEGIN for request in call.requests)
