"""The producers and the consumers of a topic. Each node has one of each."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing, contextmanager
from functools import partial

from straybit.chaos.workload.connections.broker import BrokerConnection
from straybit.chaos.workload.connections.load import AFTER_FAULT_S, MAX_RATE, fit_rate
from straybit.chaos.workload.messages.topic import Topic
from straybit.chaos.workload.pacer import Pacer
from straybit.chaos.workload.protocol import MAX_WRITES, Conditions

SEND_INTERVAL_S = 0.1
MAX_BATCH_S = 0.3
"""After a slow send, the next batch makes up for at most this many seconds of messages."""
MESSAGE_BYTES = 200
"""The bytes that a message counts towards `max_megabytes`, with headers and its delivery."""
STORM_SHARE = 0.85
"""The share of its limit of bytes that a storm plans to use, since its last round ends late."""
RESERVE = 500
LIGHT_RESERVE = 10
"""How many messages the consumers leave in a queue without extra load; see `RESERVE`."""
BUSY_PAUSE_S = 0.001
POLL_PAUSE_S = 0.02
RETRY_PAUSE_S = 0.3
FAVOUR_S = 2.0
"""How long a favoured consumer remains the only one after it last got an awaited message."""


class Producers:
    """The background producers of a broker's topic, which send until they are stopped.

    A node whose last send has failed gets single messages instead of batches.
    `is_within_limits` gets the number of writes so far, and says whether to go on.
    """

    def __init__(
        self, topic: Topic, conditions: Conditions, is_within_limits: Callable[[int], bool]
    ) -> None:
        self.write_count = 0
        self.is_light = False
        """Whether the producers' load pauses.

        Otherwise, an audit on a slow machine would never reach the log's end.
        """
        self._topic = topic
        self._conditions = conditions
        self._is_within_limits = is_within_limits
        self._interval_s = SEND_INTERVAL_S * conditions.slow_motion
        self._rate, topic.layout.why_light = fit_rate(
            self._wanted_rate(), topic.store.room, storm_s=conditions.storm_s
        )
        self._sent_at: dict[str, float] = {}
        self._rests_from = math.inf
        self._is_held = False

    def _wanted_rate(self) -> float:
        load, conditions = self._topic.store.load, self._conditions
        if load is None:
            return 0.0
        if load.rate is not None:
            return load.rate
        rate = MAX_RATE / (conditions.store_count * conditions.slow_motion)
        if not conditions.storm_s:
            return rate
        allowed = (load.max_megabytes * 1e6 - load.written_bytes) / MESSAGE_BYTES
        return min(rate, STORM_SHARE * allowed / conditions.storm_s)

    def start(self, pacer: Pacer) -> None:
        """Start the topic's producers in the background, or start them again after a pause."""
        for node in (*self._topic.layout.writers, *self._topic.layout.proxies):
            pacer.repeat(partial(self._send, node), after_s=0)

    @contextmanager
    def held(self) -> Iterator[None]:
        """Pause the topic's producers during the `with` block."""
        self._is_held = True
        try:
            yield
        finally:
            self._is_held = False

    def _send(self, node: str) -> float:
        topic, conditions = self._topic, self._conditions
        if self._is_held or conditions.must_wait() or not self._is_within_limits(self.write_count):
            return self._interval_s
        began = topic.clock.now()
        count = self._batch_size(node, began)
        self._sent_at[node] = began
        # The load has a limit of its own, which takes the place of the default.
        self.write_count += 1 if conditions.max_writes == MAX_WRITES else count
        if topic.store.load is not None:
            topic.store.load.written_bytes += (count - 1) * MESSAGE_BYTES
        topic.write(node, count=count)
        return began + self._interval_s - topic.clock.now()

    def _batch_size(self, node: str, now: float) -> int:
        topic, conditions = self._topic, self._conditions
        load = topic.store.load
        why_ended = load.why_ended(topic.store.room) if load and self._rate else ""
        if why_ended:
            topic.layout.why_light = why_ended
        if conditions.has_fault() and conditions.storm_s is None:
            self._rests_from = now + AFTER_FAULT_S * conditions.slow_motion
        accepting = set(topic.accepting)
        is_light = self.is_light or why_ended or now >= self._rests_from
        if is_light or node not in accepting:
            return 1
        waited_s = min(now - self._sent_at.get(node, now), max(MAX_BATCH_S, self._interval_s))
        return max(1, round(self._rate * waited_s / len(accepting)))


class Consumers:
    """The background consumers of a broker's topic, which form one consumer group.

    They outlast the producers, and so have a scheduler of their own.

    Consumers that keep up would leave a queue empty, with nothing to lose.
    So they leave a `reserve` of messages in it, unless `is_draining` is true.
    """

    def __init__(self, topic: Topic) -> None:
        self.reserve = 0
        if topic.layout.is_queue:
            self.reserve = LIGHT_RESERVE if topic.store.load is None else RESERVE
        self.is_draining = True
        self.must_wait: Callable[[], bool] = lambda: False
        self.last_error: Exception | None = None
        self._topic = topic
        self._pacer: Pacer | None = None
        self._favourite = ""
        self._favoured_keys: set[str] = set()
        self._favoured_until = -math.inf

    def start(self) -> None:
        """Start the topic's consumers in the background; safe to call twice."""
        if self._pacer is not None:
            return
        pacer = self._pacer = Pacer(self._topic.clock)
        for node in self._topic.layout.writers:
            consumer = pacer.hold(closing(self._topic.new_consumer(node)))
            pacer.repeat(partial(self._consume, node, consumer), after_s=0)

    def stop(self) -> None:
        """Stop the topic's background consumers; safe to call twice."""
        pacer, self._pacer = self._pacer, None
        if pacer is not None:
            pacer.close()

    def favour(self, node: str, keys: Iterable[str]) -> None:
        """Pause a topic's consumers on all other nodes, so that one node delivers certain messages.

        Those are the given messages, and all acknowledged ones that are still undelivered.
        The pause has a time limit.
        """
        ledger = self._topic.ledger
        with ledger.lock:
            self._favourite = node
            self._favoured_keys = ledger.undelivered(ledger.awaited.union(keys))
            self._favoured_until = self._topic.clock.now() + FAVOUR_S

    def _has_turn(self, node: str) -> bool:
        ledger, now = self._topic.ledger, self._topic.clock.now()
        with ledger.lock:
            if self._favoured_keys and now < self._favoured_until:
                remaining = ledger.undelivered(self._favoured_keys)
                if remaining != self._favoured_keys:
                    self._favoured_keys = remaining
                    self._favoured_until = now + FAVOUR_S
                return node == self._favourite
        return self.is_draining or not self.reserve or len(ledger.awaited) > self.reserve

    def _consume(self, node: str, consumer: BrokerConnection) -> float:
        if self.must_wait() or not self._has_turn(node):
            return POLL_PAUSE_S
        try:
            count = self._topic.consume(node, consumer)
        except Exception as error:
            self.last_error = error
            return RETRY_PAUSE_S
        return BUSY_PAUSE_S if count else POLL_PAUSE_S
