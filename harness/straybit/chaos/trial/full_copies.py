"""Force replicas into a full resync during a trial's faults, and confirm it after the recovery."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator
from contextlib import suppress

from straybit.chaos.errors import InvalidTrial, UnsupportedError
from straybit.chaos.history.full_copy import FullCopy
from straybit.chaos.history.operations import StoreLayout
from straybit.chaos.trial.observer import Observer
from straybit.chaos.workload.once.outrun import LogOutrunner, Outrun
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit.waiting import waiting_for

OUTRUN_TIMEOUT_S = 300.0
OUTRUN_MEGABYTES = 200.0
RECEIPT_TIMEOUT_S = 5.0
"""How long to wait for a node to log that it has completed a full resync.

It may serve the data before it logs that.
"""
RECEIPT_POLL_S = 0.2

_NOBODY_AWAY = (
    "outrun_log needs a node with data that is away. Call it inside the `with` block, "
    "while Kill, Pause or Isolate lasts; a Step with `for_s` has ended by then"
)


def outrun_logs(observer: Observer, *, within_s: float, max_megabytes: float) -> None:
    """Write so much to a store that its stopped or cut-off replicas need a full resync.

    This implements `Trial.outrun_log`.
    """
    if not (within_s > 0 and max_megabytes > 0):
        raise ValueError("`within_s` and `max_megabytes` of outrun_log must be more than 0")
    history, workloads = observer.history, observer.workloads
    if workloads is None or history.reverted is not None:
        raise UnsupportedError(_NOBODY_AWAY)
    if workloads.must_wait():
        raise UnsupportedError("outrun_log cannot write while a toxic chooses messages")
    outruns = list(_plan(workloads, observer.cut_off(), max_bytes=max_megabytes * 1e6))
    if not outruns:
        raise UnsupportedError(_NOBODY_AWAY)

    deadline = observer.deadline(within_s)
    patience_s = history.budgets["recovered"]
    workloads.rests_from = -math.inf  # minutes of the load would fill the history
    try:
        for outrun in outruns:
            with waiting_for(f"{', '.join(outrun.away)} to fall behind the log", within_s):
                history.full_copies += outrun.run(deadline.has_passed, patience_s=patience_s)
    except InvalidTrial as error:  # the trial goes on, since it may still find harm
        history.why_not_outrun = error.explanation
    finally:
        workloads.rests_from = math.inf


def _plan(workloads: WorkloadSet, cut_off: set[str], *, max_bytes: float) -> Iterator[Outrun]:
    """Plan enough writes that stopped or cut-off replicas will need a full resync.

    Yield an `Outrun` for each store or shard that has such a replica.
    Raises UnsupportedError.
    """
    for workload in workloads:
        store = workload.store
        if not (away := sorted(cut_off.intersection(store.nodes))):
            continue
        if store.log is None:
            raise UnsupportedError(
                f"outrun_log cannot tell whether a node of {store.name} has got a full copy. "
                "It needs an entry of `stores` for Redis, Valkey, etcd, Consul or PostgreSQL"
            )
        if not isinstance(workload, LogOutrunner):
            continue
        store.log.require_possible(away)
        for replicas in dict.fromkeys(_replicas_of(node, workload.layout) for node in away):
            behind = [node for node in replicas if node in away]
            peers = [node for node in replicas if node not in away]
            if not peers:
                raise UnsupportedError(
                    f"outrun_log needs another node with the data of {', '.join(behind)} to stay"
                )
            yield workload.plan_outrun(away=behind, peers=peers, max_bytes=max_bytes)


def _replicas_of(node: str, layout: StoreLayout) -> Collection[str]:
    """Return the nodes that should hold the same data as the given node, including itself."""
    groups = [layout.replicas, *layout.holders.values()]
    return next((group for group in groups if node in group), (node,))


def await_receipts(observer: Observer) -> None:
    """Wait until each replica that was forced into a full resync has logged that resync.

    A log line that refuses the resync also ends the wait.
    """
    logs = {workload.store.name: workload.store.log for workload in observer.workloads or ()}

    def fetch(copy: FullCopy) -> bool:
        if (log := logs.get(copy.store)) is not None:
            with suppress(OSError):  # without a receipt, there is no verdict
                copy.receipt = log.find_receipt(copy.node, since=copy.ended)
                copy.refusal = log.find_refusal(copy.node, since=copy.ended)
        return bool(copy.receipt or copy.refusal)

    def fetch_all() -> bool:
        answers = list(map(fetch, observer.history.full_copies))
        return all(answers)

    observer.subject.clock.wait_until(fetch_all, RECEIPT_TIMEOUT_S, every_s=RECEIPT_POLL_S)
