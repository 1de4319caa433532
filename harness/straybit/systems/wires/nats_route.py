"""The wire `nats-route`: what the servers of a NATS cluster tell each other.

See `route.go` and `raft.go`.
Both directions are alike.
JetStream replicates with Raft, whose messages are the payload of routed ones.
Identity of these: the group, `meta` or `stream`,
and for `append` whether it has a `message`, `other` entries or
none (`heartbeat`). Any other routed message has its account and subject, as in `$G orders.new`.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from straybit_faults.wire import Field, FieldClass, Message
from straybit_faults.wires.bounded import Recent
from straybit_faults.wires.framed import Part, locate, number
from straybit_faults.wires.lines import LineKind, Lines


def _eight(*names: str) -> list[Part]:
    return [number(name, 8) for name in names]


def _text(name: str, size: int) -> tuple[Part, Part]:
    return number(f"{name}.length", size, FieldClass.LENGTH, nullable=False), Part(
        name, f"{name}.length"
    )


_ENTRY = (
    *(
        number("entry.length", 4, FieldClass.LENGTH),
        number("entry.type", 1),
        number("entry.operation", 1),
    ),
    *_eight("message.sequence", "message.time"),
    *(*_text("message.subject", 2), *_text("message.reply", 2)),
    *(*_text("message.headers", 2), *_text("message.data", 4)),
)
_ENTRIES = number("count", 2, FieldClass.LENGTH)
_RAFT: dict[str, tuple[Part, ...]] = {
    "append": (
        Part("leader", 8),
        *_eight("term", "commit", "previous_term", "previous_index"),
        _ENTRIES,
    ),
    "append_reply": (*_eight("term", "index"), Part("peer", 8), number("success", 1)),
    "vote": (*_eight("term", "last_term", "last_index"), Part("candidate", 8)),
    "vote_reply": (number("term", 8), Part("peer", 8), number("granted", 1)),
}
_COUNT, _TYPE = slice(40, 42), slice(46, 48)
_STORE = b"\x00\x04"
"""Type and operation of an entry that stores a message in a stream."""
_GENERATED = re.compile(r"(?<=\.)(?=\w*[a-z0-9])(?=\w*[A-Z])\w{8,}")


class _Session:
    """Finds the fields of Raft, and the group of each reply, whose subject is random."""

    def __init__(self) -> None:
        self._groups: Recent[str, str] = Recent()

    def name(self, message: Message, text: Callable[[Field], bytes]) -> Message:
        texts = {field.name: text(field) for field in message.fields}
        account, subject, reply = (
            texts.get(one, b"").decode("latin-1") for one in ("account", "subject", "reply_to")
        )
        if message.kind not in _RAFT:
            identity = _GENERATED.sub("*", f"{account} {subject}").strip() or message.kind
            return Message(message.kind, message.size, message.fields, identity)
        *fields, payload = message.fields
        data, layout = texts["payload"], _RAFT[message.kind]
        identity = "meta" if subject.endswith("._meta_") else "stream"
        if message.kind.endswith("reply"):
            identity = self._groups.get(subject, "unknown")
        else:
            self._groups[reply] = identity
        if message.kind == "append":
            what = (
                "heartbeat"
                if not any(data[_COUNT])
                else "message"
                if data[_TYPE] == _STORE
                else "other"
            )
            layout = (*layout, *{"heartbeat": (), "message": _ENTRY, "other": _ENTRY[:2]}[what])
            identity += f" {what}"
        fields += [field.move(payload.at) for field in locate(layout, data, little=True)]
        return Message(message.kind, message.size, tuple(fields), identity)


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
        layout = (*_RAFT.get(kind, ()), *(_ENTRY if kind == "append" else ()))
        return (*super().fields(kind), *((part.name, part.cls, None) for part in layout))


WIRE = _Route(
    "nats-route",
    _LINES,
    _LINES,
    _Session,
    "stream message",
    classes={"options": FieldClass.ADDRESS},
)
