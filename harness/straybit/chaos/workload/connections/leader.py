"""Ask the nodes of a store which of them leads."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from straybit.chaos.errors import InvalidTrial, UnsupportedError
from straybit.chaos.workload.connections.connection import Kind, LeaderQuery
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.pacer import WorkloadClock
from straybit.chaos.workload.protocol import on_each

ELECTION_TIMEOUT_S = 30.0
RIVALS_TIMEOUT_S = 3.0
"""How long to wait for all but one leader to step down. A sharded store keeps several."""
POLL_INTERVAL_S = 0.2


def ask_for_leaders(
    store: Store, nodes: Sequence[str], clock: WorkloadClock
) -> dict[str, str | None]:
    """Ask each node whether it is a leader; return None for those that are, or else why not."""

    def why_no_leader(node: str) -> str | None:
        try:
            with store.connection(node) as connection:
                LeaderQuery.of(connection).require_leader()
        except Exception as error:
            return str(error)
        return None

    return dict(zip(nodes, on_each(why_no_leader, nodes, clock), strict=True))


def find_follower(store: Store, clock: WorkloadClock, *, skip: Collection[str]) -> str:
    """Return the last of a store's nodes that is not a leader, and not in `skip`.

    Raises UnsupportedError if there is none.
    """
    nodes = [node for node in store.nodes_with(Kind.LEADER) if node not in skip]
    for node, reason in reversed(ask_for_leaders(store, nodes, clock).items()):
        if reason is not None:
            return node
    raise UnsupportedError(f"{store.name} has no follower that is present")


def find_leader(store: Store, clock: WorkloadClock, *, skip: Collection[str]) -> str:
    """Wait until a store has a leader among the nodes not in `skip`, and return that node.

    Raises InvalidTrial if there is none in time.
    """
    nodes = [node for node in store.nodes_with(Kind.LEADER) if node not in skip]
    began = clock.now()
    while True:
        reasons = ask_for_leaders(store, nodes, clock)
        leaders = [node for node in nodes if reasons[node] is None]
        waited_s = clock.now() - began
        has_rivals = 1 < len(leaders) < len(nodes)
        if len(leaders) == 1 or (has_rivals and waited_s > RIVALS_TIMEOUT_S):
            return leaders[0]
        if waited_s > ELECTION_TIMEOUT_S:
            reason = next(filter(None, reasons.values()), "`leader` succeeds in every node")
            raise InvalidTrial(f"no leader within {ELECTION_TIMEOUT_S:g} s; {reason}")
        clock.pause(POLL_INTERVAL_S)
