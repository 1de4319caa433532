"""The wire `etcd-raft`: what the members of etcd tell each other; see `rafthttp` and `raft.proto`.

Each member asks every other one for two endless HTTP replies,
whose chunks hold the messages of Raft.
`/raft/stream/message` has any message behind its length.
`/raft/stream/msgapp` has `append`, or just its `entries`.
Identity: what the first entry does: `put`, `delete`, `other`, or `empty` if there is none.
All other traffic is read by the wire `http1`.
Reading ends at a message that is spread over several chunks.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar

from straybit_faults.wire import (
    Conversation,
    Direction,
    Field,
    FieldClass,
    Form,
    Message,
    Parser,
    Part,
    Wire,
)
from straybit_faults.wires.http1 import WIRE as HTTP
from straybit_faults.wires.protobuf import read_varint

_TYPES = {
    **{2: "proposal", 3: "append", 4: "append_reply", 5: "vote", 6: "vote_reply", 8: "heartbeat"},
    **{
        9: "heartbeat_reply",
        13: "transfer",
        14: "timeout_now",
        15: "read_index",
        16: "read_index_reply",
    },
    **{17: "pre_vote", 18: "pre_vote_reply"},
}
_NAMES = {
    **{
        "1": "type",
        "2": "to",
        "3": "from",
        "4": "term",
        "5": "log_term",
        "6": "index",
        "8": "commit",
    },
    **{"9": "snapshot", "10": "reject", "11": "reject_hint", "12": "context", "13": "vote"},
    **{"7.1": "entry.type", "7.2": "entry.term", "7.3": "entry.index", "7.4": "entry.data"},
    **{
        "7.4.100.1": "entry.request",
        "7.4.4.1": "put.key",
        "7.4.4.2": "put.value",
        "7.4.5.1": "delete.key",
    },
}
"""Names of fields, by the numbers of the fields that lead to them."""
_NESTED = {"7", "7.4", "7.4.100", "7.4.4", "7.4.5"}
_LENGTHS = ("length", "count", "entry.length")
_END = b"\r\n"


def _fields(data: bytes, at: int, stop: int, path: str = "") -> Iterator[Field]:
    """Yield the known fields of a message of Protocol Buffers.

    Raises ValueError if it is invalid.
    """
    while at < stop:
        tag, start = read_varint(data, at)
        value, at = read_varint(data, start)
        key, form = f"{path}{tag >> 3}", None if tag & 7 else Form.VARINT
        if form is None:
            start, at = at, at + value
        if tag & 7 not in (0, 2) or not start <= at <= stop:
            raise ValueError(f"field {key} cannot be read")
        try:
            inner = (
                [*_fields(data, start, at, f"{key}.")] if key in _NESTED and form is None else []
            )
        except ValueError:  # an entry can hold anything
            inner = []
        yield from inner or (
            [Field(_NAMES[key], start, at - start, form=form)] if key in _NAMES else []
        )


def _sized(data: bytes, at: int, name: str, path: str = "") -> tuple[list[Field], int]:
    """Return an eight-byte length field and the fields after it, and the offset of their end."""
    stop = at + 8 + int.from_bytes(data[at : at + 8])
    if stop > len(data):
        raise ValueError("a message that is spread over several chunks")
    return [
        Field(name, at, 8, FieldClass.LENGTH, number=True),
        *_fields(data, at + 8, stop, path),
    ], stop


def _read_message(data: bytes, *head: Field) -> Message:
    fields, stop = _sized(data, len(head), "length")
    values = {field.name: read_varint(data, field.at)[0] for field in fields if field.form}
    kind = _TYPES.get(values.get("type", 0), "other") if values.get("to") else "keepalive"
    return _name(kind, stop, [*head, *fields])


def _read_append(data: bytes) -> Message:
    head = Field("format", 0, 1, number=True)
    if data[0] != 1:
        return _read_message(data, head) if data[0] else _name("msgapp_keepalive", 1, [head])
    fields, at = [head, Field("count", 1, 8, FieldClass.LENGTH, number=True)], 9
    for _ in range(int.from_bytes(data[1:9])):
        entry, at = _sized(data, at, "entry.length", "7.")
        fields += entry
    return _name("entries", at + 8, [*fields, Field("commit", at, 8, number=True)])


def _name(kind: str, size: int, fields: list[Field]) -> Message:
    owners = [field.name.partition(".")[0] for field in fields]
    verb = next(
        (one for one in owners if one in ("put", "delete")),
        "other" if "entry" in owners else "empty",
    )
    return Message(kind, size, fields, verb)


class _Replies:
    """Reads HTTP until a stream begins, and then the messages in its chunks."""

    def __init__(self, http: Parser) -> None:
        self._http = http
        self._stream = ""
        self._left = 0  # bytes of the current chunk

    def read(self, data: bytes) -> Message | Part | int:
        if not self._stream:
            found = self._http.read(data)
            if (
                isinstance(found, Message)
                and found.open
                and "/raft/stream/" in (found.identity or "")
            ):
                self._stream = found.identity or ""
                return Message(found.kind, found.size, (), found.identity)
            return found
        if not self._left:
            return self._begin_chunk(data)
        if len(data) < self._left:
            return self._left
        chunk = data[: self._left]
        message = _read_append(chunk) if "/msgapp/" in self._stream else _read_message(chunk)
        self._left -= message.size or 0
        if self._left < 0:
            raise ValueError("a message that is spread over several chunks")
        return message

    def _begin_chunk(self, data: bytes) -> Part | int:
        line, end, _ = data[:20].partition(_END)
        if not end and len(data) < 20:
            return len(data) + 1
        self._left = abs(int(line or b"0", 16))
        return Part(len(line + end))


class _Raft(Wire):
    name = "etcd-raft"
    identity = "put"
    kinds: ClassVar[dict[str, Direction | None]] = {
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
        lengths = ((name, FieldClass.LENGTH, 64) for name in _LENGTHS)
        return (
            *lengths,
            *((name, FieldClass.PAYLOAD, None) for name in ("format", *_NAMES.values())),
        )


WIRE = _Raft()
