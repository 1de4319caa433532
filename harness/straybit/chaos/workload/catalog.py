"""The workloads that exist. A trial opens them in this order, and reads them back in it."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.messages.rehearsal import MessageRehearsal
from straybit.chaos.workload.messages.workload import Messages
from straybit.chaos.workload.mixed.workload import HotKeys
from straybit.chaos.workload.once.rehearsal import KeyRehearsal
from straybit.chaos.workload.once.workload import WriteOnce
from straybit.chaos.workload.pacer import WorkloadClock
from straybit.chaos.workload.protocol import Workload
from straybit.chaos.workload.rehearsal import Rehearsal
from straybit.chaos.workload.transactions.workload import Transactions

WorkloadType = type[Workload]
WorkloadChoice = str | Sequence[str] | None
"""The argument `workload` of a trial: the name of one more workload, or a list of names."""

WORKLOADS: tuple[WorkloadType, ...] = (WriteOnce, HotKeys, Messages, Transactions)
BY_NAME = {workload.name: workload for workload in WORKLOADS if workload.name}
"""The workloads that a test has to ask for, by name."""
_REHEARSALS: dict[WorkloadType, type[Rehearsal]] = {
    WriteOnce: KeyRehearsal,
    Messages: MessageRehearsal,
}


def names_in(choice: WorkloadChoice) -> tuple[str, ...]:
    """Return the names of the optional workloads that a test has requested for its trial."""
    if choice is None:
        return ()
    is_one = isinstance(choice, str) or not isinstance(choice, Sequence)
    return (str(choice),) if is_one else tuple(choice)


def usual_workloads(store: Store) -> list[WorkloadType]:
    """Return the workloads that every trial runs on a store."""
    return [workload for workload in WORKLOADS if not workload.name and workload.suits(store)]


def rehearsal_for(store: Store, clock: WorkloadClock) -> Rehearsal:
    """Return an object that tries out a store with a few writes and reads, before any fault.

    It writes the same kind of data as the store's default workload: keys or messages.
    """
    workload = usual_workloads(store)[0]
    return _REHEARSALS[workload](store, clock)
