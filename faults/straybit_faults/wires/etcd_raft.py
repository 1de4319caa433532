"""The wire `etcd-raft`: the messages between members of etcd; see `rafthttp` and `raft.proto`.

Each member opens two streaming HTTP replies from every peer. Their chunks hold Raft messages:

- `/raft/stream/message` carries length-prefixed messages of any kind.
- `/raft/stream/msgapp` carries `append` messages, or only their `entries`.

A message's identity is the operation of its first entry: `put`, `delete` or `other`.
A message without entries has the identity `empty`.
All other traffic is read by the wire `http1`.
Parsing stops if a message spans several chunks.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import suppress

from straybit_faults.wire import (
    BaseParser,
    BaseWire,
    Conversation,
    Direction,
    Field,
    FieldClass,
    Form,
    Message,
    Parser,
    Part,
)
from straybit_faults.wires.http1 import WIRE as HTTP
from straybit_faults.wires.protobuf import read_varint

_TYPES = {
    2: "proposal",
    3: "append",
    4: "append_reply",
    5: "vote",
    6: "vote_reply",
    8: "heartbeat",
    9: "heartbeat_reply",
    13: "transfer",
    14: "timeout_now",
    15: "read_index",
    16: "read_index_reply",
    17: "pre_vote",
    18: "pre_vote_reply",
}
_NAMES = {
    "1": "type",
    "2": "to",
    "3": "from",
    "4": "term",
    "5": "log_term",
    "6": "index",
    "8": "commit",
    "9": "snapshot",
    "10": "reject",
    "11": "reject_hint",
    "12": "context",
    "13": "vote",
    "7.1": "entry.type",
    "7.2": "entry.term",
    "7.3": "entry.index",
    "7.4": "entry.data",
    "7.4.100.1": "entry.request",
    "7.4.4.1": "put.key",
    "7.4.4.2": "put.value",
    "7.4.5.1": "delete.key",
}
"""Field names, keyed by their path of protobuf field numbers."""
_NESTED = {"7", "7.4", "7.4.100", "7.4.4", "7.4.5"}
_LENGTHS = ("length", "count", "entry.length")
_CRLF = b"\r\n"
_MAX_CHUNK_HEADER = 20

# Wire types of Protocol Buffers.
_VARINT = 0
_LENGTH_DELIMITED = 2

# The first byte of a message on the msgapp stream. Any other value starts a full message.
_KEEPALIVE = 0
_ENTRIES_ONLY = 1


def _protobuf_fields(data: bytes, at: int, stop: int, path: str = "") -> Iterator[Field]:
    """Yield the known fields of the protobuf message in `data[at:stop]`.

    Raises ValueError if the message is invalid.
    """
    while at < stop:
        tag, start = read_varint(data, at)
        value, at = read_varint(data, start)
        key = f"{path}{tag >> 3}"
        wire_type = tag & 7
        if wire_type == _LENGTH_DELIMITED:
            start = at
            at += value
        if wire_type not in (_VARINT, _LENGTH_DELIMITED) or not start <= at <= stop:
            raise ValueError(f"field {key} cannot be read")

        nested: list[Field] = []
        if key in _NESTED and wire_type == _LENGTH_DELIMITED:
            with suppress(ValueError):  # an entry can hold anything
                nested = list(_protobuf_fields(data, start, at, f"{key}."))
        if nested:
            yield from nested
        elif key in _NAMES:
            form = Form.VARINT if wire_type == _VARINT else None
            yield Field(_NAMES[key], start, at - start, form=form)


def _length_prefixed(data: bytes, at: int, name: str, path: str = "") -> tuple[list[Field], int]:
    """Parse a message with an 8-byte length prefix. Return its fields and its end offset."""
    stop = at + 8 + int.from_bytes(data[at : at + 8])
    if stop > len(data):
        raise ValueError("a message that is spread over several chunks")
    length = Field(name, at, 8, FieldClass.LENGTH, number=True)
    return [length, *_protobuf_fields(data, at + 8, stop, path)], stop


def _read_message(data: bytes, *head: Field) -> Message:
    fields, stop = _length_prefixed(data, len(head), "length")
    values = {field.name: read_varint(data, field.at)[0] for field in fields if field.form}
    type_name = _TYPES.get(values.get("type", 0), "other")
    kind = type_name if values.get("to") else "keepalive"  # a keepalive has no recipient
    return _identify(kind, stop, [*head, *fields])


def _read_append(data: bytes) -> Message:
    head = Field("format", 0, 1, number=True)
    if data[0] == _KEEPALIVE:
        return _identify("msgapp_keepalive", 1, [head])
    if data[0] != _ENTRIES_ONLY:
        return _read_message(data, head)

    fields = [head, Field("count", 1, 8, FieldClass.LENGTH, number=True)]
    at = 9
    for _ in range(int.from_bytes(data[1:9])):
        entry, at = _length_prefixed(data, at, "entry.length", "7.")
        fields += entry
    return _identify("entries", at + 8, [*fields, Field("commit", at, 8, number=True)])


def _identify(kind: str, size: int, fields: list[Field]) -> Message:
    """Return a message whose identity says what its first entry does."""
    owners = [field.name.partition(".")[0] for field in fields]
    for owner in owners:
        if owner in ("put", "delete"):
            return Message(kind, size, fields, owner)
    return Message(kind, size, fields, "other" if "entry" in owners else "empty")


class _Replies(BaseParser):
    """Reads HTTP until a stream begins, and then the messages in its chunks."""

    def __init__(self, http: Parser) -> None:
        self._http = http
        self._stream = ""
        self._chunk_left = 0

    def read(self, data: bytes) -> Message | Part | int:
        if not self._stream:
            item = self._http.read(data)
            if isinstance(item, Message) and item.open and "/raft/stream/" in (item.identity or ""):
                self._stream = item.identity or ""
                return Message(item.kind, item.size, (), item.identity)
            return item
        if not self._chunk_left:
            return self._begin_chunk(data)
        if len(data) < self._chunk_left:
            return self._chunk_left
        chunk = data[: self._chunk_left]
        message = _read_append(chunk) if "/msgapp/" in self._stream else _read_message(chunk)
        self._chunk_left -= message.size or 0
        if self._chunk_left < 0:
            raise ValueError("a message that is spread over several chunks")
        return message

    def _begin_chunk(self, data: bytes) -> Part | int:
        line, end, _ = data[:_MAX_CHUNK_HEADER].partition(_CRLF)
        if not end and len(data) < _MAX_CHUNK_HEADER:
            return len(data) + 1
        self._chunk_left = abs(int(line or b"0", 16))
        return Part(len(line + end))


class _Raft(BaseWire):
    name = "etcd-raft"
    identity = "put"
    opening = rb"GET /raft/stream/(message|msgapp)/\w+ HTTP/1\.1\r\n.+"
    kinds: Mapping[str, Direction | None] = {
        **HTTP.kinds,
        **dict.fromkeys(
            (*_TYPES.values(), "entries", "keepalive", "msgapp_keepalive", "other"), Direction.DOWN
        ),
    }

    def open(self) -> Conversation:
        http = HTTP.open()
        return Conversation(http.up, _Replies(http.down))

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        if kind in HTTP.kinds:
            return HTTP.fields(kind)
        lengths = [(name, FieldClass.LENGTH, 64) for name in _LENGTHS]
        payloads = [(name, FieldClass.PAYLOAD, None) for name in ("format", *_NAMES.values())]
        return (*lengths, *payloads)


WIRE = _Raft()
