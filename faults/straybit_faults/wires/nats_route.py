"""The wire `nats-route`: the messages between NATS servers; see `route.go` and `raft.go`.

Both directions use the same format.
JetStream replicates with Raft. Each Raft message is the payload of a routed message.
The identity of a Raft message is its group, `meta` or `stream`.
An `append` adds the type of its entries: `message`, `other`, or `heartbeat` if it has no entries.
The identity of any other routed message is its account and subject, as in `$G orders.new`.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from straybit_faults.wire import Field, FieldClass, Message
from straybit_faults.wires.bounded import Recent
from straybit_faults.wires.framed import Part, locate, number
from straybit_faults.wires.grammar import BaseSession
from straybit_faults.wires.lines import LineKind, Lines


def _int64s(*names: str) -> list[Part]:
    return [number(name, 8) for name in names]


def _prefixed_text(name: str, size: int) -> tuple[Part, Part]:
    length = number(f"{name}.length", size, FieldClass.LENGTH, nullable=False)
    return length, Part(name, f"{name}.length")


_ENTRY = (
    number("entry.length", 4, FieldClass.LENGTH),
    number("entry.type", 1),
    number("entry.operation", 1),
    *_int64s("message.sequence", "message.time"),
    *_prefixed_text("message.subject", 2),
    *_prefixed_text("message.reply", 2),
    *_prefixed_text("message.headers", 2),
    *_prefixed_text("message.data", 4),
)
_ENTRY_COUNT = number("count", 2, FieldClass.LENGTH)
_RAFT: dict[str, tuple[Part, ...]] = {
    "append": (
        Part("leader", 8),
        *_int64s("term", "commit", "previous_term", "previous_index"),
        _ENTRY_COUNT,
    ),
    "append_reply": (*_int64s("term", "index"), Part("peer", 8), number("success", 1)),
    "vote": (*_int64s("term", "last_term", "last_index"), Part("candidate", 8)),
    "vote_reply": (number("term", 8), Part("peer", 8), number("granted", 1)),
}
_COUNT_BYTES = slice(40, 42)
_TYPE_BYTES = slice(46, 48)
_STORES_MESSAGE = b"\x00\x04"
"""Type and operation of an entry that stores a message in a stream."""
_RANDOM_TOKEN = re.compile(r"(?<=\.)(?=\w*[a-z0-9])(?=\w*[A-Z])\w{8,}")


class _Session(BaseSession):
    """Parses the Raft fields of routed messages.

    A reply has a random subject, so the session remembers the Raft group of each request.
    """

    def __init__(self) -> None:
        self._groups: Recent[str, str] = Recent()

    def name(self, message: Message, text: Callable[[Field], bytes]) -> Message:
        texts = {field.name: text(field) for field in message.fields}
        account, subject, reply = (
            texts.get(name, b"").decode("latin-1") for name in ("account", "subject", "reply_to")
        )
        if message.kind not in _RAFT:
            identity = _RANDOM_TOKEN.sub("*", f"{account} {subject}").strip() or message.kind
            return Message(message.kind, message.size, message.fields, identity)
        *fields, payload = message.fields
        data = texts["payload"]
        layout = _RAFT[message.kind]
        identity = "meta" if subject.endswith("._meta_") else "stream"
        if message.kind.endswith("reply"):
            identity = self._groups.get(subject, "unknown")
        else:
            self._groups[reply] = identity
        if message.kind == "append":
            content, entry_layout = _classify_entries(data)
            layout += entry_layout
            identity += f" {content}"
        fields += [field.move(payload.at) for field in locate(layout, data, little=True)]
        return Message(message.kind, message.size, tuple(fields), identity)


def _classify_entries(append: bytes) -> tuple[str, tuple[Part, ...]]:
    """Return the type of an `append`'s entries, and the layout of the first entry."""
    if not any(append[_COUNT_BYTES]):
        return "heartbeat", ()
    if append[_TYPE_BYTES] == _STORES_MESSAGE:
        return "message", _ENTRY
    return "other", _ENTRY[:2]


def _routed(kind: str, subject: bytes, size: bytes = rb"\d{1,10}") -> LineKind:
    pattern = rb"(?P<verb>RMSG) (?P<account>\S+) (?P<subject>%s) (?:(?P<reply_to>.+) )?(?P<size>%s)"
    return LineKind(kind, pattern % (subject, size), body="payload")


_LINES = (
    _routed("append", rb"\$NRG\.AE\.\S+"),
    _routed("vote", rb"\$NRG\.V\.\S+"),
    _routed("append_reply", rb"\$NRG\.R\.\S+", b"25"),
    _routed("vote_reply", rb"\$NRG\.R\.\S+", b"17"),
    _routed("message", rb"\S+"),
    LineKind(
        "message",
        rb"HMSG (?P<account>\S+) (?P<subject>\S+) (?:.+ )?(?P<head>\d+) (?P<size>\d+)",
        body="payload",
    ),
    LineKind("subscribe", rb"(?P<verb>RS\+) (?P<account>\S+) (?P<subject>\S+).*"),
    LineKind("unsubscribe", rb"(?P<verb>RS-) (?P<account>\S+) (?P<subject>\S+).*"),
    *(LineKind(kind, rb"(?P<verb>%s)\s*" % kind.encode()) for kind in ("ping", "pong")),
    *(LineKind(kind, kind.encode() + rb" (?P<options>.*)") for kind in ("info", "connect")),
    LineKind("error", rb"-ERR (?P<text>.*)", error="text"),
)


class _Route(Lines):
    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        layout = _RAFT.get(kind, ())
        if kind == "append":
            layout += _ENTRY
        return (*super().fields(kind), *((part.name, part.cls, None) for part in layout))


WIRE = _Route(
    "nats-route",
    _LINES,
    _LINES,
    _Session,
    "stream message",
    # Both servers speak at once. A server greets a client with its `client_id`.
    opening=rb'CONNECT \{[^\r\n]*"cluster":',
    greeting=rb'INFO \{(?![^\r\n]*"client_id":)[^\r\n]*"cluster":',
    classes={"options": FieldClass.ADDRESS},
)
