"""Send, receive and read the messages of one topic. Every answer is logged."""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from dataclasses import dataclass, field, replace

from typing_extensions import override

from straybit.chaos.checkers.messages.topic import TopicFindings
from straybit.chaos.checkers.readings import Reading, StoreLog
from straybit.chaos.history.operations import (
    AskBacklog,
    DataModel,
    LoggedMessage,
    Operation,
    Origin,
    ReadLog,
    Receive,
    Send,
    StoreLayout,
    TrialStage,
)
from straybit.chaos.workload.connections.broker import BrokerConnection, LogReader
from straybit.chaos.workload.connections.connection import Kind, RefusedError
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.kind_probe import Attempt
from straybit.chaos.workload.messages.ledger import MessageLedger, at_position, is_quoted
from straybit.chaos.workload.pacer import WorkloadClock
from straybit.chaos.workload.protocol import on_each
from straybit.chaos.workload.recorder import Recorder, describe_error, next_event
from straybit.chaos.workload.unique_values import UniqueValues
from straybit.chaos.workload.values import digits_of, make_key, message_of, split_key

SEND_TIMEOUT_S = 3.0
"""The time limit for a send under a load. A send that hangs for longer would hide a failover."""
MAX_EMPTY_PAGES = 3
MESSAGES_FOR_ROT = 10
PROBE_S = 2.0
"""How long a probe of a queue waits for its messages."""


class NoCopyError(OSError):
    """Raised if a broker node keeps no replica of the topic that is read."""


@dataclass
class LogReading:
    """A cursor for reading a broker's topic through one node, with the message keys seen so far.

    A probe reads only as far as the `wanted` messages.
    Since it reads the same messages again and again, it logs only the values that nobody sent.
    """

    node: str
    stage: TrialStage
    offsets: dict[int, int] = field(default_factory=dict)
    keys: set[str] = field(default_factory=set)
    began: int = field(default_factory=next_event)
    wanted: Sequence[LoggedMessage] | None = None

    @property
    def has_passed_wanted(self) -> bool:
        """Whether a probe has read a topic's log past all the messages that it looks for."""
        return self.wanted is not None and all(
            message.offset is not None and message.offset < self.offsets.get(message.partition, 0)
            for message in self.wanted
        )


class Topic(UniqueValues):
    """Sends, consumes and reads the messages of a test's topic in one broker. Thread-safe.

    An instance serves one trial or storm.
    """

    def __init__(self, store: Store, clock: WorkloadClock) -> None:
        self.store = store
        self.clock = clock
        self.name = store.topics.current or ""
        self.layout = StoreLayout(
            name=store.name,
            model=DataModel.MESSAGES,
            writers=store.nodes_with(Kind.SEND),
            readers=store.nodes_with(Kind.READ_LOG) or store.nodes_with(Kind.RECEIVE),
            is_queue=not store.nodes_with(Kind.READ_LOG),
            first_event=next_event(),
            replicates_one_log=store.replicates_one_log,
        )
        self.layout.reads_own_copies = store.reads_own_logs and not self.layout.is_queue
        self.ledger = MessageLedger(store.topics)
        self.run = store.new_run()
        self.acknowledged = []
        self.accepting: set[str] = set()
        """The nodes whose last send was acknowledged."""
        self._was_refused = False
        """Whether the last send that failed got a refusal, and not a timeout or the like."""
        self.message_count = 0
        self._recorder = Recorder(self.ledger.log, clock.now, Origin.WORKLOAD, store=store.name)

    @override
    def operations(self) -> list[Operation]:
        with self.ledger.lock:
            return self.ledger.log.operations()

    @override
    def so_far(self) -> StoreLog:
        return StoreLog(self.layout, self.operations())

    def findings(self) -> TopicFindings:
        """Analyze the requests to a broker's topic so far, such as for lost or changed messages."""
        return TopicFindings(self.layout, self.operations())

    @contextmanager
    def _connection(self, node: str, timeout_s: float | None = None) -> Iterator[BrokerConnection]:
        with self.store.connection(node, timeout_s) as connection:
            yield BrokerConnection.of(connection)

    # -- producers ---------------------------------------------------------------------------------

    def create(self, node: str) -> None:
        """Create the test's topic in the broker, or do so again if a restart has removed it.

        Raises the client's errors.
        """
        with self._connection(node) as connection:
            if self.store.topics.current:
                connection.create_topic(self.store.topics.current)
            self.name = self.store.topics.ensure(connection)

    def is_gone(self) -> bool:
        """Return whether a broker has lost the topic: sends are refused, and no node knows it."""
        is_refused = self._was_refused and not self.accepting
        return is_refused and all(map(self._is_unknown_to, self.store.nodes))

    def _is_unknown_to(self, node: str) -> bool:
        with suppress(Exception), self._connection(node) as connection:  # an error proves nothing
            return connection.lacks_topic(self.name)
        return False

    def write(self, node: str, stage: TrialStage = TrialStage.FAULT, *, count: int = 1) -> Attempt:
        """Send new messages through a node, in as few requests as possible, until one fails."""
        recorder = replace(self._recorder, node=node, stage=stage)
        is_hurried = self.store.load is not None and stage is TrialStage.FAULT
        try:
            with self._connection(node, SEND_TIMEOUT_S if is_hurried else None) as connection:
                for left in range(count, 0, -connection.max_batch):
                    keys = self._new_keys(min(left, connection.max_batch))
                    self._send(recorder, connection, keys)
        except Exception as error:
            self.accepting.discard(node)
            self._was_refused = isinstance(error, RefusedError)
            return Attempt(node, describe_error(error))
        self.accepting.add(node)
        return Attempt(node)

    def write_through(
        self, nodes: Sequence[str], stage: TrialStage = TrialStage.FAULT
    ) -> list[Attempt]:
        """Send one message to the topic through each of the given nodes, concurrently."""
        return on_each(lambda node: self.write(node, stage), nodes, self.clock)

    def _new_keys(self, count: int) -> list[str]:
        with self.ledger.lock:
            run, first = self.run, self.message_count
            self.message_count += count
            self.store.topics.runs.add(digits_of(run))
        return [sys.intern(make_key(run, number)) for number in range(first, first + count)]

    def _send(self, recorder: Recorder, connection: BrokerConnection, keys: Sequence[str]) -> None:
        values = list(map(message_of, keys))
        self.store.room.take(len(values), sum(map(len, values)))

        def send() -> tuple[list[LoggedMessage], bool]:
            positions = connection.send(self.name, values)
            messages = [at_position(*pair) for pair in zip(keys, positions, strict=True)]
            self.ledger.note_acknowledged(keys)
            return messages, False

        recorder.exchange(Send(keys[0]), send, sent=list(map(LoggedMessage, keys)))
        self.acknowledged.extend(keys)

    # -- consumers ---------------------------------------------------------------------------------

    def new_consumer(self, node: str) -> BrokerConnection:
        """Open a connection to a broker node for consuming messages. The caller must close it."""
        return BrokerConnection.of(self.store.connect(node, self.store.timeout_s))

    def consume(self, node: str, consumer: BrokerConnection) -> int:
        """Receive messages from a broker, log them, acknowledge them, and return their number.

        Raises the client's errors.
        """
        recorder = replace(self._recorder, node=node)
        try:
            received = consumer.receive(self.name)
            named = self.ledger.name(received)
            with self.ledger.lock:
                if messages := self.ledger.unsettled(named):
                    recorder.exchange(Receive(), lambda: (messages, False))
                    self.ledger.note_delivered(messages)
            if received:
                consumer.acknowledge(self.name)
        except Exception as error:
            recorder.fail(Receive(), error)
            raise
        return len(received)

    def ask_for_backlog(self, nodes: Sequence[str]) -> None:
        """Ask a broker whether the topic still has messages for its consumers, and log the answer.

        The nodes are asked in turn, until one answers.
        """
        for node in nodes:
            with suppress(Exception):  # the log has it
                self._ask_for_backlog(node)
                return

    def _ask_for_backlog(self, node: str) -> None:
        recorder = replace(self._recorder, node=node, stage=TrialStage.RECOVERY)
        with self._connection(node) as connection:
            recorder.exchange(AskBacklog(), lambda: ((), connection.is_drained(self.name)))

    # -- the log -----------------------------------------------------------------------------------

    def read_on(self, reading: LogReading) -> None:
        """Continue reading a topic's log through one node, to its end. Raises client errors."""
        recorder = replace(self._recorder, node=reading.node, stage=reading.stage)
        empty_pages = 0

        def read_page() -> tuple[list[LoggedMessage], bool]:
            nonlocal empty_pages
            start = dict(reading.offsets)
            if (page := LogReader.of(connection).read_log(self.name, start)) is None:
                raise NoCopyError("it has no replica of the topic")
            for partition, offset in filter(None, (one.position for one in page.messages)):
                reading.offsets[partition] = max(reading.offsets.get(partition, 0), offset + 1)
            empty_pages = empty_pages + 1 if reading.offsets == start else 0
            if empty_pages >= MAX_EMPTY_PAGES and not page.is_last:
                raise OSError("the log goes on, but the node returns no more of it")
            named = self.ledger.name(page.messages)
            reading.keys.update(message.key for message in named)
            if reading.wanted is not None:
                return list(filter(is_quoted, named)), page.is_last
            with self.ledger.lock:
                return self.ledger.unsettled(named), page.is_last

        with self._connection(reading.node) as connection:
            while not recorder.exchange(ReadLog(reading.began), read_page).is_end:
                if reading.has_passed_wanted:
                    return

    def read_each(self, readings: Collection[LogReading]) -> dict[str, Exception]:
        """Continue reading a topic's log through several nodes at once; return errors by node."""
        errors = {}

        def read(reading: LogReading) -> None:
            try:
                self.read_on(reading)
            except Exception as error:
                errors[reading.node] = error

        on_each(read, list(readings), self.clock)
        return errors

    def new_reading(self, node: str, stage: TrialStage) -> LogReading:
        """Return a cursor for reading a broker's topic through a node, from the first message.

        In a storm, it skips the messages that earlier rounds have checked.
        """
        reading = LogReading(node, stage)
        for send in self.findings().sends if self.ledger.settled else ():
            for message in send.messages:
                if message.offset is not None:
                    lowest = reading.offsets.get(message.partition, message.offset)
                    reading.offsets[message.partition] = min(lowest, message.offset)
        return reading

    def _new_probe(self, node: str, keys: Collection[str]) -> LogReading:
        reading = self.new_reading(node, TrialStage.INTERLUDE)
        sent = (message for send in self.findings().sends for message in send.messages)
        reading.wanted = [message for message in sent if message.key in keys]
        return reading

    # -- for faults that aim at the data -----------------------------------------------------------

    @property
    @override
    def shows_copies(self) -> bool:
        return self.layout.reads_own_copies

    @override
    def kept_keys(self) -> set[str]:
        return set() if self.layout.is_queue else set(self.acknowledged)

    @override
    def lacked_by(self, node: str, keys: set[str]) -> set[str]:
        reading = self._new_probe(node, keys)
        self.read_each([reading])
        return keys - reading.keys

    def keys_of_run(self) -> list[str]:
        """Return the keys of all messages that this workload tried to send to its topic."""
        digits = digits_of(self.run)
        return [key for key in self.findings().sent if split_key(key)[0] == digits]

    @override
    def keys_for_rot(self) -> list[str]:
        """Return the keys of the broker messages whose stored bytes bit rot may damage.

        These messages will be read later, so the damage can show.
        In a queue, this sends new messages, which no consumer has fetched.
        """
        if not self.layout.is_queue:
            return list(self.acknowledged)
        count = len(self.acknowledged)
        for node in sorted(self.accepting)[:1]:
            self.write(node, count=MESSAGES_FOR_ROT)
        return self.acknowledged[count:]

    @override
    def probe(self, node: str, keys: Sequence[str]) -> tuple[Reading, Mapping[str, bytes]]:
        """Probe a broker node for the given messages, and return which are missing or changed.

        Probing a queue consumes its messages, so its losses are only reported after the recovery.
        """
        began, since = self.clock.now(), next_event()
        missing: Collection[str] = ()
        if self.layout.is_queue:
            self._consume_until(node, keys)
        else:
            reading = self._new_probe(node, set(keys))
            self.read_on(reading)
            missing = [key for key in keys if key not in reading.keys]
        changed = [
            value
            for value, operations in self.findings().strays.items()
            if any(one.node == node and one.invoked > since for one in operations)
        ]
        return Reading(node, began, self.clock.now(), tuple(missing), tuple(changed)), {}

    def _consume_until(self, node: str, keys: Collection[str]) -> None:
        def has_all() -> bool:
            self.consume(node, consumer)
            return self.ledger.awaited.isdisjoint(keys)

        with closing(self.new_consumer(node)) as consumer:
            self.clock.wait_until(has_all, PROBE_S, every_s=0.01)
