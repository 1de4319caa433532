"""The part of the contract for messages: what each kind of request does."""

import time
from collections.abc import Sequence
from contextlib import closing
from functools import partial

from straybit.chaos.workload.connections.broker import Message
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.values import message_of
from straybit.drivers.contract.checks import PATIENCE_S, assert_equal, eventually
from straybit.drivers.contract.run import AnyDriver, Read, Run, Write
from straybit.drivers.contract.samples import LARGE_BYTES, MARKED_BYTES, difficult_values, sized
from straybit.drivers.contract.server import Node, Stored

LARGE_MESSAGES = 8
"""Together they are more than one page of Kafka's log."""
MAX_PAGES = 20


def _send(run: Run, values: Sequence[bytes]) -> list[Message]:
    """Send messages one by one, and return them with the positions that the driver reports."""
    topic = run.topic()
    with run.preparing() as driver:
        return [Message(value, *driver.send(topic, [value])) for value in values]


def _as_stored(messages: Sequence[Message]) -> list[Stored]:
    return [Stored(value, position and position.offset) for value, position in messages]


def _receive(driver: AnyDriver, topic: str, count: int) -> list[Message]:
    messages: list[Message] = []
    deadline = time.monotonic() + PATIENCE_S
    while len(messages) < count and time.monotonic() < deadline:
        messages += driver.receive(topic)
    return messages


def _read_log(driver: AnyDriver, topic: str, start: dict[int, int]) -> list[Message] | None:
    """Read page after page, as the audit does."""
    messages: list[Message] = []
    for _ in range(MAX_PAGES):
        if (page := driver.read_log(topic, start)) is None:
            return None
        messages += page.messages
        start = start | {position.partition: position.offset + 1 for _, position in page.messages}
        if page.is_last:
            return messages
    raise AssertionError(f"a log must end, and this one has more than {MAX_PAGES} pages")


def _start_at(message: Message) -> dict[int, int]:
    assert message.position, "a message of a log must have a position"
    return {message.position.partition: message.position.offset}


# -- effects ---------------------------------------------------------------------------------------


def send_stores_whole_messages(run: Run) -> None:
    sent = _send(run, difficult_values(run.key()))
    stored = list(run.server.messages(run.topic()))
    assert_equal(stored, _as_stored(sent), "a write must store the whole value, at its position")


def a_batch_stores_each_message(run: Run) -> None:
    topic = run.topic()
    values = [message_of(run.key()) for _ in range(run.driver_type.max_batch)]
    positions = run.connect().send(topic, values)
    sent = [Message(*pair) for pair in zip(values, positions, strict=True)]
    stored = list(run.server.messages(topic))
    assert_equal(stored, _as_stored(sent), "a batch must store each message, at its position")


def creating_a_topic_again_keeps_it(run: Run) -> None:
    sent = _send(run, [b"first"])
    run.connect(run.follower()).create_topic(run.topic())
    stored = list(run.server.messages(run.topic()))
    assert_equal(stored, _as_stored(sent), "a topic that exists must stay as it is")


def receive_returns_whole_messages(run: Run) -> None:
    sent = _send(run, difficult_values(run.key()))
    received = _receive(run.connect(run.follower()), run.topic(), len(sent))
    assert_equal(received, sent, "a consumer must get whole messages, in their order")


def only_an_acknowledgement_drains_a_topic(run: Run) -> None:
    topic = run.topic()
    probe = run.connect()

    def assert_backlog(count: int, rule: str) -> None:
        eventually(lambda: assert_equal(run.server.backlog(topic), count, rule))
        assert_equal(probe.is_drained(topic), count == 0, "is_drained must agree with the broker")

    assert_backlog(0, "a new topic is empty")
    sent = _send(run, [b"first"])
    assert_backlog(1, "a message waits for a consumer")

    with closing(run.connect()) as consumer:
        assert_equal(_receive(consumer, topic, 1), sent, "a consumer must get each message")
        assert not probe.is_drained(topic), "a message that awaits its acknowledgement is left"
    assert_backlog(1, "receive must not acknowledge")

    with closing(run.connect()) as consumer:
        assert_equal(_receive(consumer, topic, 1), sent, "the next consumer must get what is left")
        consumer.acknowledge(topic)
    assert_backlog(0, "an acknowledgement must reach the broker")


def a_consumer_resumes_after_an_error(run: Run) -> None:
    topic = run.topic()
    first = _send(run, [b"first"])
    consumer = run.connect()
    assert_equal(_receive(consumer, topic, 1), first, "a consumer must get each message")
    consumer.acknowledge(topic)

    for relay in run.relays.values():
        relay.end_connections()
    (second,) = _send(run, [b"second"])

    def check() -> None:  # the first may come again, if its acknowledgement was lost
        assert second in consumer.receive(topic), "a consumer must resume after an error"

    eventually(check)


def a_removed_topic_is_drained(run: Run) -> None:
    _send(run, [b"first"])
    driver = run.connect()
    driver.remove_topic(run.topic())
    eventually(lambda: assert_equal(driver.is_drained(run.topic()), True, "no message is left"))


def read_log_returns_the_whole_log(run: Run) -> None:
    topic = run.topic()
    driver = run.connect()
    assert_equal(_read_log(driver, topic, {}), [], "a new topic is empty")
    assert_equal(_read_log(driver, f"{topic}0", {}), [], "a topic that does not exist is empty")

    large = [sized(run.key(), LARGE_BYTES) for _ in range(LARGE_MESSAGES)]
    sent = _send(run, [*difficult_values(run.key()), *large])
    assert_equal(_read_log(driver, topic, {}), sent, "a read must return whole values")
    rest = _read_log(driver, topic, _start_at(sent[-2]))
    assert_equal(rest, sent[-2:], "a read must begin at its offset")
    assert_equal(run.server.backlog(topic), len(sent), "a read of the log must consume nothing")


EFFECTS = {
    Kind.SEND: [
        send_stores_whole_messages,
        a_batch_stores_each_message,
        creating_a_topic_again_keeps_it,
    ],
    Kind.RECEIVE: [
        receive_returns_whole_messages,
        only_an_acknowledgement_drains_a_topic,
        a_consumer_resumes_after_an_error,
        a_removed_topic_is_drained,
    ],
    Kind.READ_LOG: [read_log_returns_the_whole_log],
}

# -- one request of each kind, for the clauses about failures --------------------------------------


def _prepare_send(run: Run) -> Write:
    topic = run.topic()
    value = sized(run.key(), MARKED_BYTES)

    def has_effect(_: Node) -> bool:
        count = [stored.value for stored in run.server.messages(topic)].count(value)
        assert count <= 1, f"a driver must never repeat a write, and this one arrived {count} times"
        return count == 1

    return Write(lambda driver: driver.send(topic, [value]), has_effect)


def _prepare_read_log(run: Run) -> Read:
    sent = _send(run, [sized(run.key(), size) for size in (MARKED_BYTES, LARGE_BYTES)])
    return Read(partial(_read_log, topic=run.topic(), start=_start_at(sent[0])), sent)


WRITES = {Kind.SEND: _prepare_send}
READS = {Kind.READ_LOG: _prepare_read_log}
