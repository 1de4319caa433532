"""What became of the messages of one topic. Everything here takes linear time.

Only an acknowledged message is owed. One whose send has failed may arrive or not.
Consumers may get a message late, several times and in any order.
A message is lost only if the broker itself has said that nothing more will come.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

from straybit.chaos.history.operations import (
    AskBacklog,
    LoggedMessage,
    Operation,
    Origin,
    ReadLog,
    Receive,
    Send,
    StoreLayout,
    TrialStage,
)

Place = tuple[int, int]
"""A partition and an offset."""


class TopicFindings:
    """The sends, deliveries and reads of one broker topic, and the harm that they show."""

    def __init__(self, layout: StoreLayout, log: Iterable[Operation]) -> None:
        self.layout = layout
        by_request: dict[type, list[Operation]] = defaultdict(list)
        for operation in log:
            if operation.origin is Origin.WORKLOAD and operation.store == layout.name:
                by_request[type(operation.request)].append(operation)
        self.sends = by_request[Send]
        self.deliveries = by_request[Receive]
        self.pages = by_request[ReadLog]
        self._questions = by_request[AskBacklog]

    # -- what was sent and read --------------------------------------------------------------------

    @cached_property
    def sent(self) -> dict[str, Operation]:
        """The send request for each message, by key, even if it failed or is still open."""
        return {message.key: send for send in self.sends for message in send.messages}

    def _due(self) -> Iterator[tuple[Send, Sequence[LoggedMessage]]]:
        for send in self.sends:
            if send.is_ok and send.completed < (self.layout.last_audit or 0):
                assert isinstance(send.request, Send)
                yield send.request, send.messages

    @cached_property
    def owed(self) -> dict[str, LoggedMessage]:
        """The messages that a broker acknowledged before the final read, and so must have."""
        batches = (messages for request, messages in self._due() if not request.was_read)
        return {message.key: message for messages in batches for message in messages}

    @cached_property
    def delivered(self) -> set[str]:
        """The keys of the messages that some consumer has received."""
        return {message.key for delivery in self.deliveries for message in delivery.messages}

    @property
    def bypassed(self) -> dict[str, set[str]]:
        """For each broker node, the messages that a flip may have corrupted there unnoticed.

        The consumers got those messages only from other nodes, so this node's copy was never read.
        """
        by_node = {}
        for node, keys in self.layout.flipped.items():
            deliveries = (one for one in self.deliveries if one.node == node)
            seen = {message.key for delivery in deliveries for message in delivery.messages}
            if unseen := self.delivered.intersection(keys) - seen:
                by_node[node] = unseen
        return by_node

    def _in_audit(self, operations: Iterable[Operation]) -> list[Operation]:
        began = self.layout.last_audit or math.inf
        audits = (one for one in operations if one.stage is TrialStage.RECOVERY)
        return [one for one in audits if one.invoked > began and one.completed]

    @cached_property
    def _readings(self) -> dict[str, list[Operation]]:
        """For each broker node, the requests with which its topic was last read after recovery."""
        by_node: dict[str, list[Operation]] = {}
        for page in self._in_audit(self.pages):
            if page.node not in by_node or by_node[page.node][0].request != page.request:
                by_node[page.node] = []
            by_node[page.node].append(page)
        return dict(sorted(by_node.items()))

    @cached_property
    def copies(self) -> dict[str, list[LoggedMessage]]:
        """The messages in each broker node's log, if that log could be read to its end."""
        return {
            node: [message for page in pages for message in page.messages]
            for node, pages in self._readings.items()
            if pages[-1].is_end
        }

    @property
    def unreadable(self) -> dict[str, str]:
        """The error of each broker node whose log could not be read to its end after recovery."""
        return {
            node: pages[-1].error or "its end was not reached"
            for node, pages in self._readings.items()
            if node not in self.copies
        }

    @property
    def backlog(self) -> Operation | None:
        """The last query after the recovery for whether the broker has undelivered messages."""
        return next(reversed(self._in_audit(self._questions)), None)

    @cached_property
    def sightings(self) -> dict[LoggedMessage, Operation]:
        """For each message of a topic, the request in which it was first seen at a given offset.

        That request is a send, a delivery to a consumer, or a read of the topic.
        """
        first: dict[LoggedMessage, Operation] = {}
        for operation in (*self.sends, *self.deliveries, *self.pages):
            for message in operation.messages:
                first.setdefault(message, operation)
        return first

    def placed(self) -> Iterator[tuple[Place, LoggedMessage]]:
        """Yield the partition and offset at which a broker stored each of straybit's messages.

        Each item is a pair of that position and the message.
        """
        for message in self.sightings:
            if message.offset is not None and message.key in self.sent:
                yield (message.partition, message.offset), message

    # -- harm --------------------------------------------------------------------------------------

    @cached_property
    def strays(self) -> dict[str, list[Operation]]:
        """For each message that a broker returned but nobody sent, the requests that got it."""
        strays = defaultdict(list)
        for operation in (*self.deliveries, *self.pages):
            for message in operation.messages:
                if message.key not in self.sent:
                    strays[message.key].append(operation)
        return dict(strays)

    @cached_property
    def conflicts(self) -> dict[Place, tuple[LoggedMessage, LoggedMessage]]:
        """The offsets at which a broker has shown two different messages, each with those two."""
        first: dict[Place, LoggedMessage] = {}
        conflicts = {}
        for place, message in self.placed():
            if first.setdefault(place, message) != message:
                conflicts[place] = first[place], message
        return conflicts

    @cached_property
    def changed(self) -> set[str]:
        """The ids of the messages whose content the broker replaced with one that nobody sent.

        They do not also count as missing.
        """
        strays = (one for one in self.sightings if one.key in self.strays)
        places = {(one.partition, one.offset) for one in strays if one.offset is not None}
        return {key for key, one in self.owed.items() if (one.partition, one.offset) in places}

    @cached_property
    def missing(self) -> dict[str, set[str]]:
        """For each broker node that lacks acknowledged messages, the keys of those messages."""
        by_node = {}
        for node, messages in self.copies.items():
            if keys := self.owed.keys() - {one.key for one in messages} - self.changed:
                by_node[node] = keys
        return by_node

    @cached_property
    def gone(self) -> set[str]:
        """The keys of the acknowledged messages that are in no replica of the broker's log."""
        if not self.copies or self.missing.keys() != self.copies.keys():
            return set()
        return set.intersection(*self.missing.values())

    @cached_property
    def undelivered(self) -> set[str]:
        """The keys of the acknowledged messages that no consumer received in time.

        Messages that are already known to be changed, or gone from the broker's log, are left out.
        """
        batches = (messages for request, messages in self._due() if not request.was_delivered)
        keys = {message.key for messages in batches for message in messages}
        keys -= self.gone | self.changed
        for delivery in self.deliveries:
            if delivery.invoked < (self.layout.overdue_from or math.inf):
                keys.difference_update(message.key for message in delivery.messages)
        if self.layout.is_queue and len(keys) <= len(self.strays):
            return set()
        return keys

    @property
    def dropped(self) -> set[str]:
        """The ids of the messages that a broker dropped: undelivered, although it has none left."""
        is_drained = self.backlog is not None and self.backlog.is_end
        return self.undelivered - self.delivered if is_drained else set()

    @cached_property
    def lost(self) -> set[str]:
        """The keys of all acknowledged messages that were dropped, changed or are missing."""
        return self.dropped.union(self.changed, *self.missing.values())

    @property
    def intact(self) -> set[str]:
        """The ids of the acknowledged messages that reached a consumer, and no replica has lost."""
        if not (self.copies or self.layout.is_queue):
            return set()
        return (self.owed.keys() & self.delivered) - self.lost

    @property
    def wrong_nodes(self) -> list[str]:
        """The broker's nodes that lost or changed a message, or returned one that nobody sent."""
        nodes = {one.node for operations in self.strays.values() for one in operations}
        nodes.update(self.missing, (self.sent[key].node for key in self.dropped))
        nodes.update(self.sightings[later].node for _, later in self.conflicts.values())
        return sorted(nodes)

    def may_catch_up(self, node: str) -> bool:
        """Return whether a broker node that lacks messages may still get them by replication.

        It cannot once it has later messages, if either no other node has the missing ones, or
        replicas only ever append.
        """
        latest: dict[int, int] = defaultdict(int)
        for message in self.copies[node]:
            if send := self.sent.get(message.key):
                latest[message.partition] = max(latest[message.partition], send.invoked)
        for key in self.missing[node]:
            message = self.owed[key]
            is_passed = self.sent[key].completed < latest[message.partition]
            is_beyond_repair = key in self.gone or self.layout.replicates_one_log
            if not (is_beyond_repair and is_passed and message.offset is not None):
                return True
        return False
