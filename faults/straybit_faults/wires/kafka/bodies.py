"""The layouts of the requests and replies that straybit looks into."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import NamedTuple
from uuid import UUID

from straybit_faults.wire import Field, FieldClass
from straybit_faults.wires.kafka.apis import error_name
from straybit_faults.wires.kafka.cursor import KafkaCursor
from straybit_faults.wires.kafka.records import BatchReader


class KafkaBody(KafkaCursor):
    """A cursor in one message, with what it has found so far.

    `subject` is the first topic that has records, or a group. `error` is the first error.
    `offsets` has the committed offsets, by topic and partition.
    """

    def __init__(self, data: bytes, at: int, *, version: int) -> None:
        super().__init__(data, at)
        self.version = version
        self.subject = ""
        self.error = ""
        self.offsets: dict[tuple[str, int], int] = {}
        self._batches = BatchReader(self)
        self._errors = 0

    def skip(self, size: int, *, since: int) -> None:
        """Skip a field that exists from the version `since` on."""
        if self.version >= since:
            self.take(size)

    def partitions(self, *, ids_since: int) -> Iterator[tuple[str, int]]:
        """Yield the topic and the number of each partition. The caller reads its other fields."""
        for _ in self.items():
            topic = str(UUID(bytes=self.take(16))) if self.version >= ids_since else self.text()
            for _ in self.items():
                yield topic, self.integer(4)

    def read_error(self) -> None:
        """Read an error code."""
        self._errors += 1
        code = self.number(f"error{self._errors}", 2, FieldClass.TYPE)
        self.error = self.error or error_name(code)

    def read_batches(self, topic: str) -> None:
        """Read the records of a partition."""
        size = self.length()
        for _ in self._batches.read_until(self.at + size):
            self.subject = self.subject or topic


def _produce(body: KafkaBody) -> None:
    body.text()  # transaction
    body.number("acks", 2, FieldClass.FLAGS)
    body.take(4)  # timeout
    for topic, _ in body.partitions(ids_since=13):
        body.read_batches(topic)


def _produce_reply(body: KafkaBody) -> None:
    for _ in body.partitions(ids_since=13):
        body.read_error()
        body.take(16)  # offset, time
        body.skip(8, since=5)  # start of the log
        if body.version >= 8:
            for _ in body.items():  # refused records
                body.take(4)
                body.text()
            body.text()  # text of the error


def _fetch_reply(body: KafkaBody) -> None:
    body.take(4)  # throttle time
    if body.version >= 7:
        body.read_error()
        body.take(4)  # session
    for topic, _ in body.partitions(ids_since=13):
        body.read_error()
        body.take(16)  # high watermark, last stable offset
        body.skip(8, since=5)  # start of the log
        for _ in body.items():  # aborted transactions
            body.take(16)
        body.skip(4, since=11)  # preferred replica
        body.read_batches(topic)


def _commit(body: KafkaBody) -> None:
    body.subject = body.text()
    body.take(4)  # generation
    body.text()  # member
    if body.version >= 7:
        body.text()  # instance
    if body.version <= 4:
        body.take(8)  # retention
    for number, partition in enumerate(body.partitions(ids_since=10), 1):
        body.offsets[partition] = body.number(f"offset{number}", 8, FieldClass.ADDRESS)
        body.skip(4, since=6)  # leader's epoch
        body.text()  # metadata


def _commit_reply(body: KafkaBody) -> None:
    body.skip(4, since=3)  # throttle time
    for _ in body.partitions(ids_since=10):
        body.read_error()


def _join(body: KafkaBody) -> None:
    body.subject = body.text()
    body.number("session_timeout", 4, FieldClass.PROTOCOL)


def _metadata_reply(body: KafkaBody) -> None:
    body.skip(4, since=3)  # throttle time
    for number in body.items():
        body.take(4)  # broker's id
        length = len(body.take(body.length(2)))
        body.fields.append(Field(f"host{number}", body.at - length, length, FieldClass.ADDRESS))
        body.number(f"port{number}", 4, FieldClass.ADDRESS)
        if body.version >= 1:
            body.text()  # rack


def _end_transaction_reply(body: KafkaBody) -> None:
    body.take(4)  # throttle time
    body.read_error()


def _login(body: KafkaBody) -> None:
    length = len(body.take(body.length()))
    body.fields.append(Field("login", body.at - length, length, FieldClass.PROTOCOL))


class KafkaLayout(NamedTuple):
    """How to read the known `versions` of a request or a reply."""

    versions: range
    flexible_since: int
    read_fields: Callable[[KafkaBody], None]

    def read(self, body: KafkaBody) -> None:
        """Read the tags of a message's header, and its fields. Raises ValueError."""
        if body.version not in self.versions:
            raise ValueError(f"the unknown version {body.version}")
        body.is_flexible = body.version >= self.flexible_since
        body.skip_tags()
        self.read_fields(body)


REQUESTS = {
    "Produce": KafkaLayout(range(3, 14), 9, _produce),
    "OffsetCommit": KafkaLayout(range(2, 11), 8, _commit),
    "JoinGroup": KafkaLayout(range(10), 6, _join),
    "SaslAuthenticate": KafkaLayout(range(3), 2, _login),
}
REPLIES = {
    "Produce": KafkaLayout(range(3, 14), 9, _produce_reply),
    "Fetch": KafkaLayout(range(4, 19), 12, _fetch_reply),
    "OffsetCommit": KafkaLayout(range(2, 11), 8, _commit_reply),
    "Metadata": KafkaLayout(range(14), 9, _metadata_reply),
    "EndTxn": KafkaLayout(range(6), 3, _end_transaction_reply),
}
