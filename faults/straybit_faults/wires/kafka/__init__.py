"""The wire `kafka`: Kafka's protocol between clients and brokers.

Kinds: `produce` and its `ack`; `fetch`, answered by a `delivery` of records or by `empty`;
`commit` and `committed` for new offsets; `request` and `reply` for everything else.
Identity: the API and the first topic or the group, as in `Produce orders`.

Recent versions name a topic by its id, and so does the identity. The topic's name may have passed
on another connection, or before straybit attached, so it would not be known in every run.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

import msgspec

from straybit_faults.about import ProtocolInfo, Value, WholeMessage, payload
from straybit_faults.operation import CallPart, OperationKind, ServerRole, WireOperation
from straybit_faults.wire import BaseWire, Conversation, Direction, FieldClass
from straybit_faults.wires.kafka.apis import API_NAMES
from straybit_faults.wires.kafka.parsers import (
    MAX_READ,
    KafkaReplies,
    KafkaRequests,
    KafkaSession,
    reseal_batches,
)

DEFAULT_SESSION_S = 45.0
"""The default session timeout of Java's client and librdkafka, and of brokers (KIP-848)."""

_OFFSET = ("offsetN", FieldClass.ADDRESS, 64)
_ERROR = ("errorN", FieldClass.TYPE, 16)
_BATCHES = (
    _OFFSET,
    ("crcN", FieldClass.CHECKSUM, 32),
    ("keyN", FieldClass.PAYLOAD, None),
    ("valueN", FieldClass.PAYLOAD, None),
    ("headersN.NAME", FieldClass.PAYLOAD, None),
    ("compressedN", FieldClass.PAYLOAD, None),
)
_FIELDS: dict[str, tuple[tuple[str, FieldClass, int | None], ...]] = {
    "produce": (("acks", FieldClass.FLAGS, 16), *_BATCHES),
    "ack": (_ERROR,),
    "fetch": (),
    "delivery": (_ERROR, *_BATCHES),
    "empty": (_ERROR, *_BATCHES[:2]),
    "commit": (_OFFSET,),
    "committed": (_ERROR,),
    "request": (
        _OFFSET,
        ("session_timeout", FieldClass.PROTOCOL, 32),
        ("login", FieldClass.PROTOCOL, None),
    ),
    "reply": (_ERROR, ("hostN", FieldClass.ADDRESS, None), ("portN", FieldClass.ADDRESS, 32)),
}

_OPERATIONS = {
    "Produce": WireOperation(OperationKind.PUBLISH),
    "Fetch": WireOperation(OperationKind.FETCH),
    "OffsetCommit": WireOperation(OperationKind.ACKNOWLEDGE),
    # A transaction spans several connections, so its end cannot be a `COMMIT` of this one.
    "EndTxn": WireOperation(OperationKind.WRITE),
    "TxnOffsetCommit": WireOperation(OperationKind.WRITE),
}
_SETUP = frozenset(API_NAMES.values()) - {"EndTxn", "TxnOffsetCommit"}
_NUMBER = re.compile(r"\d+")


def _api_of(message: WholeMessage) -> str:
    return message.identity.partition(" ")[0]


def _data(message: WholeMessage) -> Iterator[Value]:
    """Yield keys, values and headers, without the numbers of their records in their names."""
    for value in payload(message):
        yield msgspec.structs.replace(value, name=_NUMBER.sub("", value.name, count=1))


def _unread(message: WholeMessage) -> Iterator[str]:
    if len(message.data) > MAX_READ:
        yield f"it follows the first {MAX_READ // 1024} KiB of a message"


def _is_setup(message: WholeMessage) -> bool:
    return message.kind in ("request", "reply") and _api_of(message) in _SETUP


def _part(message: WholeMessage) -> CallPart:
    """Pair messages by their correlation ids."""
    if message.direction is Direction.UP:
        return CallPart(key=message.data[8:12], begins=True)
    return CallPart(key=message.data[4:8], ends_reply=True)


def _redelivery_s(message: WholeMessage) -> float | None:
    """Return how long a group waits for a silent member before others get its partitions."""
    if timeout_ms := message.content_of("session_timeout"):
        return int.from_bytes(timeout_ms) / 1000
    # A consumer may have joined before straybit attached.
    is_member = message.identity in ("Heartbeat", "ConsumerGroupHeartbeat")
    return DEFAULT_SESSION_S if is_member else None


def _advertised(message: WholeMessage) -> Iterator[tuple[str, int]]:
    for field in message.fields:
        if field.name.startswith("port"):
            host = message.content_of(field.name.replace("port", "host"))
            yield host.decode(errors="replace"), int.from_bytes(message.content_of(field.name))


class KafkaWire(BaseWire):
    """Kafka."""

    name = "kafka"
    kinds: Mapping[str, Direction | None] = {
        **dict.fromkeys(("produce", "fetch", "commit", "request"), Direction.UP),
        **dict.fromkeys(("ack", "delivery", "empty", "committed", "reply"), Direction.DOWN),
    }
    identity = "Produce orders"
    opening = (
        rb"\0...(?!\0\x03\0.[a-zA-Z_]{4})"  # size; PostgreSQL's login looks like Metadata
        rb"(?:\0[\0-\x5f]\0[\0-\x1f]....\0[\x01-\xff][ -~]"  # API, version, id, client's name
        rb"|\0\x12\0[\0-\x1f]....(?:\0\0|\xff\xff))"  # ApiVersions of a client without a name
    )
    about = ProtocolInfo(
        values=_data,
        is_setup=_is_setup,
        unread=_unread,
        schemes={"kafka": 9092},
        usual=("produce", "delivery"),
        readable="connect to a PLAINTEXT listener",
        remedies={
            "delivery": "make the consumer verify Kafka's CRC (check.crcs=true), or use TLS",
        },
        role=ServerRole.BROKER,
        operation=lambda message: _OPERATIONS.get(_api_of(message), WireOperation()),
        part=_part,
        redelivery_s=_redelivery_s,
        advertised=_advertised,
    )

    def open(self) -> Conversation:
        """Return a conversation for a new connection."""
        session = KafkaSession()
        return Conversation(KafkaRequests(session), KafkaReplies(session))

    def reseal(self, message: bytearray) -> bool:
        """Recompute the CRC of every batch; return False if there is none."""
        return reseal_batches(message)

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """Return the fields that a message of this kind may have."""
        return (*_FIELDS[kind], ("body", FieldClass.PAYLOAD, None))


WIRE = KafkaWire()
