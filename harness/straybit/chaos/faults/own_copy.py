"""Find out whether the data that a new node shows is its own, or that of a peer which it asks.

Theory of operation.
Once the workload has stopped, the node is read twice: as usual, and cut off from all others.
If it shows the same both times, no peer has answered for it.
A read that needs a quorum fails then, and one of a shared volume works without any network.
In these two cases, the node's own volumes must have every write that it has shown.
None of these reads goes into the log, since the cut is no fault of the trial.
"""

from __future__ import annotations

from collections.abc import Collection
from enum import Enum, auto

from straybit.chaos.maintenance import Arrival
from straybit.chaos.workload.connections.keys import BatchReader
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.values import KEY_OR_VALUE_PATTERN, key_of

MIN_CUT_S = 3.0
SLOWDOWN = 3
"""How many times as long as before a read may take while the node is cut off."""


class CopyEvidence(Enum):
    """The kind of proof that a newly added node stores data itself, and does not just relay it."""

    NONE = auto()
    FILES = auto()
    """Only the node's files prove it, so its reads may not show when it got the data."""
    READS = auto()


def find_evidence(keys: UniqueKeys, node: str, arrival: Arrival) -> CopyEvidence:
    """Return the evidence that a new node holds the data that it serves, and asks no peer for it.

    Raises InvalidTrial.
    """
    began = keys.clock.now()
    shown = _read(keys, node, keys.kept_keys(), keys.store.timeout_s)
    timeout_s = max(MIN_CUT_S, SLOWDOWN * (keys.clock.now() - began))
    if not shown:
        return CopyEvidence.NONE

    with keys.store.connection(node) as connection:
        is_read_inside = connection.starts_processes
    with arrival.cut_off(from_test=is_read_inside):
        shown_alone = _read(keys, node, shown, timeout_s)

    def has_all(found: Collection[str]) -> bool:
        log, now = keys.so_far(), keys.clock.now()
        owed = {key for key in shown if not log.may_have_expired(key, now)}
        return bool(owed) and owed.issubset(found)

    def in_files(*, shared: bool) -> set[str]:
        return set(map(key_of, arrival.search_volumes(KEY_OR_VALUE_PATTERN, shared=shared)))

    reads_alone = has_all(shown_alone)
    if reads_alone and shown.isdisjoint(in_files(shared=True)):
        return CopyEvidence.READS
    if not has_all(in_files(shared=False)):
        return CopyEvidence.NONE
    return CopyEvidence.READS if reads_alone else CopyEvidence.FILES


def _read(keys: UniqueKeys, node: str, wanted: set[str], timeout_s: float) -> set[str]:
    """Read the given keys through one node, and return those that it has; none after an error."""
    try:
        with keys.store.connection(node, timeout_s) as connection:
            return wanted.intersection(BatchReader.of(connection).read(sorted(wanted)))
    except Exception:  # a user's command or client may raise anything
        return set()
