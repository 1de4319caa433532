"""What the calls of a baseline run show about the services: who queues, works and stores.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from straybit.apps.application.state import ApplicationState
from straybit.apps.disrupt.history import DisruptHistory, RunRecord
from straybit.apps.disrupt.observer import table_of
from straybit.apps.disrupt.sites import CallSite
from straybit.engine.capture.message_names import general_name
from straybit.engine.capture.messages import CapturedMessage
from straybit.targets.compose.network.traffic import TEST, link_ends
from straybit_faults.operation import OperationKind, ServerRole


def find_queues(messages: Iterable[CapturedMessage]) -> set[tuple[str, str]]:
    """Return the stores and keys that are both filled and emptied. A waiting job is no result."""
    filled: set[tuple[str, str]] = set()
    emptied: set[tuple[str, str]] = set()
    for message in messages:
        operation = message.operation
        if operation.kind in (OperationKind.FETCH, OperationKind.PUBLISH):
            key = general_name(f" {operation.resource}").strip()
            places = emptied if operation.kind is OperationKind.FETCH else filled
            places.add((link_ends(message.link)[1], key))
    return filled & emptied


def has_workers(calls: Sequence[CallSite], run: RunRecord) -> bool:
    """Return whether a service does work that no request of the test is waiting for."""
    if any(call.key.is_delivery and call.key.caller != TEST for call in calls):
        return True
    fronts = {request.callee for request in run.requests}
    late_writers = {write.kind.caller for write in run.writes if write.at > run.ended}
    return bool(late_writers - fronts - {TEST})


def redelivery_times(messages: Iterable[CapturedMessage]) -> dict[str, float]:
    """Return, for each consumer, after how long its broker hands out an unfinished job again."""
    times: dict[str, float] = {}
    for message in messages:
        if seconds := message.protocol.redelivery_s(message):
            consumer = link_ends(message.link)[0]
            times[consumer] = max(seconds, times.get(consumer, 0.0))
    return times


def unread_services(
    calls: Sequence[CallSite], state: ApplicationState, history: DisruptHistory
) -> dict[str, str]:
    """Return advice for each service that takes a write, passes none on, and is not read."""
    unread = {name: advice.removesuffix(".") for name, advice in state.unread.items()}
    if history.is_command_judged and state.commands:  # they may print the data of any server
        return unread
    writes = [call for call in calls if call.requests and call.is_likely_write]
    accounted = history.stores | {call.key.caller for call in writes}
    for call in writes:
        name = call.key.callee
        is_queued = call.operation.kind in (OperationKind.PUBLISH, OperationKind.ACKNOWLEDGE)
        is_broker = is_queued or call.requests[0].protocol.role is ServerRole.BROKER
        if name not in accounted and not is_broker:
            advice = f"Add a command that prints it: --state {name}=COMMAND"
            unread.setdefault(name, f"straybit cannot read what {name} stores. {advice}")
    return unread


def unprinted_tables(
    calls: Iterable[CallSite], commands: Mapping[str, str]
) -> frozenset[tuple[str, str]]:
    """Return the stores and tables that are written, and that their `state` does not name."""
    tables = {(call.key.callee, table_of(call.requests[-1])) for call in calls if call.requests}
    return frozenset(
        (store, table)
        for store, table in tables
        if store in commands and table.casefold() not in commands[store].casefold()
    )
