"""Store the first keys before a fault, and find out what is wrong if the nodes do not show them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from straybit.chaos.checkers.readings import Reading, StoreLog, count_copies, find_owed
from straybit.chaos.history.operations import Operation, TrialStage
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.protocol import NotReadyError
from straybit.chaos.workload.recorder import next_event
from straybit.chaos.workload.values import value_of

SEED_WRITES = 6
"""How many acknowledged writes exist before each fault."""
SEED_JOBS = 2
"""How many writes precede each fault if each takes a worker some time."""
TELLING_LOSSES = 3
"""How many lost writes through a node, with none kept, show that it never stores any."""


def seed(keys: UniqueKeys, timeout_s: float) -> None:
    """Write a workload's first keys before any fault, and record which nodes return them.

    Raises NotReadyError if the store does not keep them.
    """
    count = SEED_WRITES
    if (backlog := keys.store.backlog) and backlog.delay_s:
        count = SEED_JOBS
        timeout_s += backlog.time_for(count)
    if problem := keys.write_until(lambda: len(keys.acknowledged) >= count, timeout_s):
        raise NotReadyError(problem)
    holdings = keys.read_until(lambda holdings: not _why_unready(keys, holdings), timeout_s)
    complete = {node for node, reading in holdings.items() if reading.is_complete}
    failed = {node for node, reading in holdings.items() if reading.error}
    keys.layout.replicas = tuple(sorted(keys.path.replicas | (complete - keys.path.shards)))
    keys.layout.readers = tuple(node for node in keys.readers if node not in failed)
    keys.layout.copies = count_copies(holdings)

    log = keys.so_far()
    if loss := describe_early_loss(log, holdings):
        raise NotReadyError(loss, is_loss=True)
    if lag := _describe_lag(log, holdings, timeout_s):
        raise NotReadyError(lag, is_lag=True)
    if problem := _why_unready(keys, holdings):
        raise NotReadyError(problem)
    if keys.path.is_surveyed and not keys.path.shards:  # a late replica must stay one
        keys.path.replicas = set(keys.layout.replicas)


def _describe_lag(log: StoreLog, holdings: Mapping[str, Reading], waited_s: float) -> str:
    """Describe a replica that answers, but lacks writes that another node has; or return "".

    Writes that no node returns are ignored, since the description's read commands may be to blame.
    """
    nowhere = {write.key for write in _shown_nowhere(log, holdings)}
    for node, keys in find_owed(log, holdings).items():
        if lacked := [log.promised[key] for key in keys if key not in nowhere]:
            return (
                f"{node} no longer shows new writes, although no fault is active: after "
                f"{waited_s:g} s, it lacks {_describe_share(lacked, log)} that other nodes show"
            )
    return ""


def _why_unready(keys: UniqueKeys, holdings: Mapping[str, Reading]) -> str:
    for node, reading in holdings.items():
        if reading.error and node in keys.path.required:
            return f"{node} should have a replica, but cannot be read: {reading.error}"
    return why_unseen(keys.so_far(), holdings)


def adopt_oldest_writes(keys: UniqueKeys) -> None:
    """Make a trial also check the writes of earlier trials, if the store still has them.

    Call this once the trial's first keys are written. If a reset or an earlier fault has erased
    any of the earlier writes, later trials check those first keys instead.
    """
    path = keys.path
    is_costly = path.reads_singly and not keys.layout.is_application  # which keeps only a few
    if is_costly or keys.readers != path.readers:
        return
    keys.older = [write.key for write in path.oldest_writes]
    since = next_event()
    keys.read_through(keys.layout.readers, TrialStage.BASELINE)
    with_oldest = StoreLog(keys.layout, [*path.oldest_writes, *keys.operations()])
    holdings = with_oldest.holdings(since, TrialStage.BASELINE)
    is_spoiled = any(read.changed or read.expired or read.error for read in holdings.values())
    has_all_copies = count_copies(holdings) >= keys.layout.copies
    if has_all_copies and not is_spoiled and not find_owed(with_oldest, holdings):
        keys.adopt(path.oldest_writes)
    else:
        keys.older = []
        path.oldest_writes = list(keys.so_far().promised.values())


def why_unseen(log: StoreLog, holdings: Mapping[str, Reading]) -> str:
    """Describe how a store's nodes fail to return the workload's writes, or return ""."""
    owed = find_owed(log, holdings)
    for node, reading in holdings.items():
        if reading.changed:
            return f"a read through {node} returns another value than was written"
        if node in owed:
            return f"{node} no longer shows new writes"
    if count_copies(holdings):
        return ""
    problem = "no read shows a write that was acknowledged"
    unseen = _shown_nowhere(log, holdings)
    if len(unseen) < len(log.promised):
        problem = f"no read shows {_describe_share(unseen, log)}, written through {_nodes(unseen)}"
    errors = [reading.error for reading in holdings.values() if reading.error]
    return ": ".join([problem, *errors[:1]])


def describe_early_loss(log: StoreLog, holdings: Mapping[str, Reading]) -> str:
    """Describe the writes that a store has lost before any fault, or return an empty string.

    It only counts as a loss if the store has kept other writes.
    A mistake in the description would hide all writes, or all those sent through some node.
    """
    answers = [reading for reading in holdings.values() if not reading.unread]
    has_replica = any(reading.node in log.layout.replicas for reading in answers)
    lost = _shown_nowhere(log, holdings)
    if not lost or not (has_replica or len(answers) == len(holdings)):
        return ""
    lost_keys = {write.key for write in lost}
    storing = {write.node for key, write in log.promised.items() if key not in lost_keys}
    never_stored = [write for write in lost if write.node not in storing]
    if not storing or len(never_stored) >= TELLING_LOSSES:
        return ""
    return describe_loss(log, [write.key for write in lost], place="every node")


def describe_loss(log: StoreLog, keys: Sequence[str], *, place: str) -> str:
    """Return the error message for writes that a store has lost without any fault.

    `place` says where they are missing: a node's name, or `every node`.
    """
    lost = [log.promised[key] for key in keys]
    verb = "is" if len(lost) == 1 else "are"
    return (
        f"{log.layout.name} has lost data without any fault: {_describe_share(lost, log)} {verb} "
        f"missing on {place}, written through {_nodes(lost)}; "
        f"the first is {value_of(lost[0].key).decode()}"
    )


def _shown_nowhere(log: StoreLog, holdings: Mapping[str, Reading]) -> list[Operation]:
    keys = set(log.promised)
    for reading in holdings.values():
        keys.intersection_update((*reading.missing, *reading.unread))
    return [write for key, write in log.promised.items() if key in keys]


def _describe_share(writes: list[Operation], log: StoreLog) -> str:
    return f"{len(writes)} of {len(log.promised)} acknowledged writes"


def _nodes(writes: list[Operation]) -> str:
    return ", ".join(sorted({write.node for write in writes}))
