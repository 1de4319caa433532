"""Sentences that describe what became of the messages of one topic."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from straybit.chaos.checkers.ledger import describe_origin
from straybit.chaos.checkers.messages.topic import Place, TopicFindings
from straybit.chaos.history.operations import Operation, ReadLog, Receive, Send


def count_of(count: int, noun: str) -> str:
    """Return a number with its noun, as in `1,200 messages`."""
    return f"1 {noun}" if count == 1 else f"{count:,} {noun}s"


def describe_place(place: Place) -> str:
    """Describe a message's position in a topic: its offset, and its partition unless 0."""
    partition, offset = place
    return f"offset {offset} of partition {partition}" if partition else f"offset {offset}"


def describe_harm(topic: TopicFindings, fault_at: float) -> Iterator[str]:
    """Yield failure text about the messages that a broker has lost, changed or invented."""

    def origin(keys: Collection[str]) -> str:
        """Describe where and when a broker's lost messages were sent, and name one of them.

        The named message need not be the first of its batch.
        """
        sends = (replace(topic.sent[key], request=Send(key)) for key in sorted(keys))
        return describe_origin(sends, fault_at)

    if topic.strays:
        value, operations = next(iter(topic.strays.items()))
        readers = sorted({one.node for one in operations if isinstance(one.request, ReadLog)})
        places = ["a delivery"] if value in topic.delivered else []
        places += [_describe_copies(topic, readers)] if readers else []
        witnesses = " and in ".join(places)
        yield f"{count_of(len(topic.strays), 'value')} that nobody sent: {value}, in {witnesses}"
    if keys := set[str]().union(*topic.missing.values()):
        verb = "is" if len(keys) == 1 else "are"
        where = _describe_copies(topic, topic.missing)
        yield f"{_share(topic, keys)} {verb} missing in {where}: {origin(keys)}"
    if keys := topic.dropped:
        yield (
            f"{_share(topic, keys)} reached no consumer, and the broker has nothing left "
            f"to deliver: {origin(keys)}"
        )
    if topic.conflicts:
        place = min(topic.conflicts)
        first, second = (
            f"{message.key} in {_witness(topic, topic.sightings[message])}"
            for message in topic.conflicts[place]
        )
        count = count_of(len(topic.conflicts), "offset")
        yield f"{count} had two values: {describe_place(place)} was {first}, and {second}"


def describe_unread(topic: TopicFindings) -> Iterator[str]:
    """Yield failure text about a broker's messages that could not be read, but may still exist."""
    yield from describe_stuck_consumers(topic)
    if topic.unreadable and not topic.copies:
        yield f"the log cannot be read to its end: {next(iter(topic.unreadable.values()))}"


def describe_stuck_consumers(topic: TopicFindings) -> Iterator[str]:
    """Yield failure text if a broker's consumers did not resume receiving after a fault.

    That is so if they lack messages which the broker is not known to have lost.
    """
    if topic.undelivered and not topic.dropped:
        line = f"the consumers did not resume: they lack {_share(topic, topic.undelivered)}"
        if topic.backlog and topic.backlog.is_ok:
            line += ", and the broker still has a backlog"
        elif topic.backlog:
            line += f", which may also be lost ({topic.backlog.error})"
        if topic.deliveries and (error := topic.deliveries[-1].error):
            line += f"; their last error: {error}"
        yield line


def describe_bypassed(topic: TopicFindings) -> Iterator[str]:
    """Describe each broker node whose copy of a possibly corrupted message was never read."""
    for node, keys in topic.bypassed.items():
        yield (
            f"the replica on {node} was not checked: other nodes delivered "
            f"{count_of(len(keys), 'message')} that the flip may have changed there. "
            "Run the test again"
        )


def describe_intact(topic: TopicFindings) -> str:
    """Describe how many of a broker's messages are intact, and which replicas were read."""
    if not (count := len(topic.intact)):
        return "no data was checked: nothing was read back"
    line = f"{count_of(count, 'acknowledged message')} reached a consumer"
    if topic.layout.is_queue:
        return f"{line}; a queue does not show the replica on each node"
    line += f", and {'is' if count == 1 else 'are'} in {_describe_copies(topic, topic.copies)}"
    if not topic.layout.reads_own_copies:
        line += "; the client does not say whose replica it reads"
    return line


def _share(topic: TopicFindings, keys: Collection[str]) -> str:
    return f"{len(keys):,} of {len(topic.owed) + topic.layout.swept:,} acknowledged messages"


def _describe_copies(topic: TopicFindings, nodes: Collection[str]) -> str:
    if not topic.layout.reads_own_copies:
        return "the log"
    return f"the {'replica' if len(nodes) == 1 else 'replicas'} on {', '.join(nodes)}"


def _witness(topic: TopicFindings, operation: Operation) -> str:
    if isinstance(operation.request, Send):
        return f"an acknowledgement through {operation.node}"
    if isinstance(operation.request, Receive):
        return "a delivery"
    return _describe_copies(topic, [operation.node])
