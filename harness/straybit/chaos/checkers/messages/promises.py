"""Check the promises that only some brokers make: no duplicates, and order.

Both promises go by offsets, and never by deliveries.
"""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Sequence
from operator import attrgetter

from straybit.chaos.checkers.messages.topic import Place, TopicFindings
from straybit.chaos.checkers.messages.wording import count_of, describe_place
from straybit.chaos.history.operations import Operation
from straybit.journal.data_checks import PromiseCheck, PromiseVerdict

_FindViolations = Callable[[TopicFindings], Iterator[str]]


def check_no_duplicates(topics: Sequence[TopicFindings], fault_at: float) -> PromiseCheck:
    """Check that no broker has stored the same message at two offsets of its log."""
    return _check("no duplicates", _find_duplicates, topics, fault_at)


def check_order(topics: Sequence[TopicFindings], fault_at: float) -> PromiseCheck:
    """Check that each partition has the messages of each producer in the order of their sends."""
    return _check("order", _find_inversions, topics, fault_at)


def has_met_fault(topic: TopicFindings, fault_at: float) -> bool:
    """Return whether a broker acknowledged any message sent during or after the fault."""
    return any(send.began >= fault_at and send.key in topic.owed for send in topic.sends)


def _check(
    name: str, find: _FindViolations, topics: Sequence[TopicFindings], fault_at: float
) -> PromiseCheck:
    logs = [topic for topic in topics if not topic.layout.is_queue]
    if violations := [line for topic in logs for line in find(topic)]:
        reason = f"for {count_of(len(violations), 'message')}: {violations[0]}"
        return PromiseCheck(name=name, verdict=PromiseVerdict.BROKEN, reason=reason)
    if reason := _why_unchecked(logs, fault_at):
        return PromiseCheck(
            name=name, verdict=PromiseVerdict.UNCHECKED, reason=reason, applies=bool(logs)
        )

    reason = f"in {count_of(sum(len(topic.owed) - len(topic.gone) for topic in logs), 'message')}"
    if queues := [topic.layout.name for topic in topics if topic.layout.is_queue]:
        reason += f"; not checked in {', '.join(queues)}, since a queue has no offsets"
    return PromiseCheck(name=name, verdict=PromiseVerdict.HELD, reason=reason)


def _why_unchecked(logs: Sequence[TopicFindings], fault_at: float) -> str:
    for topic in logs:
        if not topic.copies:
            return f"the log of {topic.layout.name} was not read to its end"
        if len(topic.gone) == len(topic.owed):
            return "the log has none of the messages"
        if not has_met_fault(topic, fault_at):
            return "no message was acknowledged during or after the fault"
    return "" if logs else "a queue has no offsets, and may deliver a message again"


def _find_duplicates(topic: TopicFindings) -> Iterator[str]:
    places = defaultdict(list)
    for place, message in topic.placed():
        places[message.key].append(place)
    for key, own in places.items():
        if len(own) > 1:
            first, second = map(describe_place, sorted(own)[:2])
            yield f"{key} is at {first} and at {second}"


def _find_inversions(topic: TopicFindings) -> Iterator[str]:
    """Describe each message that a broker has stored in another order than it was sent.

    Each replica of the topic is judged separately.
    For a duplicated message, its first offset counts.
    """
    by_producer = defaultdict(list)
    for send in topic.sends:
        if send.is_ok:
            by_producer[send.node].append(send)
    inversions: dict[str, str] = {}
    for messages in topic.copies.values():
        places = {one.key: (one.partition, one.offset or 0) for one in reversed(messages)}
        for sends in by_producer.values():
            inversions.update(_overtakers(sends, places))
    yield from inversions.values()


def _overtakers(sends: Sequence[Operation], places: dict[str, Place]) -> Iterator[tuple[str, str]]:
    """Yield each message that a broker stored before one sent earlier, as (key, description).

    One send counts as earlier only if it was acknowledged before the other began.
    """

    def stored(send: Operation) -> list[tuple[Place, str]]:
        return [(places[one.key], one.key) for one in send.messages if one.key in places]

    by_end = deque(sorted(sends, key=attrgetter("completed")))
    highest: dict[int, tuple[int, str]] = {}
    for send in sorted(sends, key=attrgetter("invoked")):
        while by_end[0].completed < send.invoked:
            for (partition, offset), key in stored(by_end.popleft()):
                highest[partition] = max(highest.get(partition, (offset, key)), (offset, key))
        for (partition, offset), key in stored(send):
            earlier_offset, earlier_key = highest.get(partition, (offset, key))
            if offset < earlier_offset:
                sentence = (
                    f"{key} is at {describe_place((partition, offset))}, but was sent through "
                    f"{send.node} after {earlier_key}, which is at offset {earlier_offset}"
                )
                yield key, sentence
