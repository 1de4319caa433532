"""Divide the whole plan into classes of equivalent faults. The default plan tries one of each.

This module does no I/O.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Hashable, Mapping, Sequence
from typing import NamedTuple

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.model import PlannedFault
from straybit.apps.disrupt.observer import table_of
from straybit.apps.disrupt.sites import CallSite
from straybit.engine.capture.message_names import is_page_asset
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.operation import ServerRole

_LOSSES = (CallFault.REPLY_LOST, CallFault.REQUEST_LOST)


class FaultClass(NamedTuple):
    """Faults with the same `key` are expected to end alike.

    That `is_proven` if the protocol guarantees it. `members` names them for a report.
    """

    key: Hashable
    members: str
    is_proven: bool = False


class StandIn(NamedTuple):
    """The fault that is tried instead of another one."""

    planned: PlannedFault
    fault_class: FaultClass


def find_stand_ins(
    plan: Mapping[PlannedFault, CallSite],
    calls: Sequence[CallSite],
    *,
    is_command_judged: bool,
    has_only_cursors: Callable[[str], bool] = lambda _table: False,
) -> dict[PlannedFault, StandIn]:
    """Return the faults that the default plan leaves out. `calls` are those of the last run."""
    steps = (call for call in calls if call.key.caller == TEST and call.is_write)
    boundaries = [call.at for call in steps if not call.commit]
    # A client that reconnects by itself may go on outside its transaction. So one statement
    # on each link is tried anyway: the last one, which has the most to lose before it.
    inside = {
        planned.key.link: planned
        for planned, site in plan.items()
        if site.commit and site.is_write and planned.fault is CallFault.REQUEST_LOST
        if not planned.is_at_new_place
    }

    first_of_class: dict[Hashable, PlannedFault] = {}
    stand_ins = {}
    for planned, site in sorted(plan.items(), key=lambda entry: _rank(*entry, calls=calls)):
        if planned in inside.values():
            continue
        position = bisect_right(boundaries, site.messages[0].at)
        if planned.key.caller == TEST and not is_command_judged:
            fault_class = _class_for_test(planned, site)
        elif (
            planned.fault in _LOSSES
            and _is_alone(site)
            and has_only_cursors(table_of(site.requests[-1]))
        ):
            fault_class = FaultClass((planned.key.link, "cursor"), "on writes that move a cursor")
        else:
            fault_class = _class_of(planned, site, position)
        first = first_of_class.setdefault(fault_class.key, planned)
        if first != planned:
            stand_ins[planned] = StandIn(first, fault_class)
    return stand_ins


def _rank(planned: PlannedFault, site: CallSite, *, calls: Sequence[CallSite]) -> tuple[float, ...]:
    """Let a call that ends work stand for its class, whatever the order of the plan."""
    # A client that retries only the statement after a deadlock loses the writes before it.
    at_stake = _count_earlier_writes(site, calls) if planned.fault is CallFault.DEADLOCK else 0
    return (
        planned.is_at_new_place,
        -at_stake,
        not site.is_likely_write,
        site.commit is not None,
        not site.key.is_delivery,
        not site.key.after,
        site.operation.replaces,
        [*CallFault].index(planned.fault),
        site.at,
    )


def _count_earlier_writes(site: CallSite, calls: Sequence[CallSite]) -> int:
    transaction = (call for call in calls if call.commit is site.commit)
    return sum(call.is_likely_write and call.at < site.at for call in transaction)


def _class_of(planned: PlannedFault, site: CallSite, position: int) -> FaultClass:
    fault = planned.fault
    if fault in _LOSSES:
        return _class_of_loss(planned, site, position)
    if planned.kills_caller:
        return FaultClass(planned, "")
    if fault is CallFault.KILLED:
        return FaultClass((fault, site.victim, site.operation.kind), f"kills of {site.victim}")
    if fault is CallFault.ERROR_AFTER or (fault is CallFault.REPLY_CUT and _is_download(site)):
        return FaultClass(planned, "")
    return FaultClass((fault, planned.key.link), "of the same fault on its link")


def _is_alone(site: CallSite) -> bool:
    return bool(site.requests) and site.commit is None


def _is_download(site: CallSite) -> bool:
    """Return whether a call reads from a service. Each such read has its own code."""
    message = site.messages[0]
    is_from_service = message.protocol.role is ServerRole.SERVICE
    return is_from_service and not site.is_write and not is_page_asset(message)


def _class_of_loss(planned: PlannedFault, site: CallSite, position: int) -> FaultClass:
    fault, key = planned.fault, planned.key
    is_commit_request = bool(key.after) and fault is CallFault.REQUEST_LOST
    if site.commit or is_commit_request:
        commit = site.commit or site.requests[0]
        members = "that roll back the same transaction"
        return FaultClass((commit.link, commit.connection, commit.turn), members, is_proven=True)
    if site.is_write:
        return FaultClass(planned, "")
    if _is_download(site):
        return FaultClass(key, "that fail the same read")
    return FaultClass((key.link, position), "on reads in the same step")


def _class_for_test(planned: PlannedFault, site: CallSite) -> FaultClass:
    """On the test's own requests, a fault mostly shows what the test does."""
    if planned.fault is CallFault.KILLED:
        return FaultClass((planned.fault, site.victim, TEST), f"kills of {site.victim}")
    if planned.fault.spec.toxic == "server_error":  # a store's client has its own code for each
        return FaultClass((planned.fault, planned.key.link), "of the same fault on its link")
    if site.is_write:
        return FaultClass(
            (planned.key, planned.is_last, planned.place), "on the same request of the test"
        )
    return FaultClass(planned.key.link, "on the test's reads")
