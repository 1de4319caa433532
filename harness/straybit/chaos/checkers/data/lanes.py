"""Reduce the writes of a trial to a timeline for each node, as reports draw them."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence

from straybit.chaos.checkers.ledger import LedgerFindings
from straybit.chaos.checkers.messages.topic import TopicFindings
from straybit.chaos.checkers.readings import StoreLog
from straybit.journal.data_checks import LaneKind, WriteFate, WriteLane, WriteRun

MAX_SLOTS = 200
"""The number of time slots into which the timeline of a long trial is divided."""
MIN_SLOT_S = 0.25

_RANKS = {fate: rank for rank, fate in enumerate(WriteFate)}


def draw_lanes(
    stores: Iterable[tuple[StoreLog, LedgerFindings]], *, start: float, zero: float
) -> tuple[WriteLane, ...]:
    """Return a timeline of a trial's writes through each node, for the chart in a report.

    The trial began at `start`. The times in the result count from `zero`.
    """
    by_node: dict[str, list[tuple[float, WriteFate]]] = defaultdict(list)
    for store, ledger in stores:
        lost = {write.key for write in (*ledger.lost, *ledger.changed) if write.is_ok}
        began = min((write.began for write in store.writes), default=start)
        for write in store.puts.values():
            fate = WriteFate.ACKNOWLEDGED if write.is_ok else WriteFate.FAILED
            if write.key in lost:
                fate = WriteFate.LOST
            drawn_at = max(write.began, began)  # an older write may precede the test
            by_node[write.node].append((drawn_at - zero, fate))
    return tuple(_make_lane(node, by_node[node]) for node in sorted(by_node))


def draw_topic(topic: TopicFindings, *, zero: float) -> Iterator[WriteLane]:
    """Yield the timelines of a topic's messages for the chart in a report.

    There is one for the sends through each node, and one for the deliveries to all consumers.
    """
    own = (send.began for send in topic.sends if send.invoked > topic.layout.first_event)
    began = min(own, default=zero)
    by_node: dict[str, list[tuple[float, WriteFate]]] = defaultdict(list)
    for key, send in topic.sent.items():
        fate = WriteFate.ACKNOWLEDGED if send.is_ok else WriteFate.FAILED
        if key in topic.lost:
            fate = WriteFate.LOST
        if send.completed:
            by_node[send.node].append((max(send.began, began) - zero, fate))
    for node in sorted(by_node):
        yield _make_lane(node, by_node[node], LaneKind.SENDS)

    deliveries = []
    for delivery in topic.deliveries:
        fates = [WriteFate.ACKNOWLEDGED] * len(delivery.messages)
        if delivery.error:
            fates = [WriteFate.FAILED]
        deliveries += [(delivery.ended - zero, fate) for fate in fates]
    if deliveries:
        yield _make_lane(topic.layout.name, deliveries, LaneKind.DELIVERIES)


def _make_lane(
    node: str, writes: Sequence[tuple[float, WriteFate]], kind: LaneKind = LaneKind.WRITES
) -> WriteLane:
    counts = Counter(fate for _, fate in writes)
    return WriteLane(
        node=node,
        kind=kind,
        acknowledged=len(writes) - counts[WriteFate.FAILED],
        failed=counts[WriteFate.FAILED],
        lost=counts[WriteFate.LOST],
        runs=_find_runs(writes),
    )


def _find_runs(writes: Sequence[tuple[float, WriteFate]]) -> tuple[WriteRun, ...]:
    """Merge a node's writes into the bars of a timeline in a report.

    Each time slot shows the worst result among its writes. Equal neighbouring slots form one bar.
    """
    times = [at_s for at_s, _ in writes]
    slot_s = max(MIN_SLOT_S, (max(times) - min(times)) / MAX_SLOTS)
    worst: dict[int, WriteFate] = {}
    for at_s, fate in writes:
        slot = int(at_s // slot_s)
        if _RANKS[fate] >= _RANKS[worst.get(slot, fate)]:
            worst[slot] = fate

    runs = []
    for first, fate in sorted(worst.items()):
        if worst.get(first - 1) is fate:
            continue
        length = 1
        while worst.get(first + length) is fate:
            length += 1
        at_s = round(first * slot_s, 3)
        runs.append(WriteRun(fate=fate, at_s=at_s, took_s=round(length * slot_s, 3)))
    return tuple(runs)
