"""The wire `nats-route`: what the servers of a NATS cluster tell each other; see `route.go` and `raft.go`.

Both directions are alike. JetStream replicates with Raft, whose messages are the payload of routed ones.
Identity of these: the group, `meta` or `stream`, and for `append` whether it has a `message`, `other` entries or
none (`heartbeat`). Any other routed message has its account and subject, as in `$G orders.new`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Sequence

from straybit_faults.wire import Field, FieldClass, Form, Message
from straybit_faults.wires.lines import LineKind, Lines

Layout = Sequence[tuple[str, int | str]]
"""Names of consecutive fields, each with its size or with the field that holds its size."""

_TEXTS = {"leader", "peer", "candidate"}
_ENTRY: Layout = (
    *(("entry.length", 4), ("entry.type", 1), ("entry.operation", 1), ("message.sequence", 8), ("message.time", 8)),
    *(("message.subject.length", 2), ("message.subject", "message.subject.length")),
    *(("message.reply.length", 2), ("message.reply", "message.reply.length")),
    *(("message.headers.length", 2), ("message.headers", "message.headers.length")),
    *(("message.data.length", 4), ("message.data", "message.data.length")),
)
_RAFT: dict[str, Layout] = {
    "append": (("leader", 8), ("term", 8), ("commit", 8), ("previous_term", 8), ("previous_index", 8), ("count", 2)),
    "append_reply": (("term", 8), ("index", 8), ("peer", 8), ("success", 1)),
    "vote": (("term", 8), ("last_term", 8), ("last_index", 8), ("candidate", 8)),
    "vote_reply": (("term", 8), ("peer", 8), ("granted", 1)),
}
_COUNT, _TYPE = slice(40, 42), slice(46, 48)
_STORE = b"\x00\x04"
"""Type and operation of an entry that stores a message in a stream."""
MAX_GROUPS = 1_024
_GENERATED = re.compile(r"(?<=\.)(?=\w*[a-z0-9])(?=\w*[A-Z])\w{8,}")


def _locate(layout: Layout, data: bytes, base: int) -> Iterator[Field]:
    at, values = 0, dict[str, int]()
    for name, given in layout:
        size = values[given] if isinstance(given, str) else given
        if at + size > len(data):
            return
        values[name] = int.from_bytes(data[at : at + size], "little")
        is_text = isinstance(given, str) or name in _TEXTS
        yield Field(name, base + at, size, _class_of(name), form=None if is_text else Form.INTEGER)
        at += size


def _class_of(name: str) -> FieldClass:
    return FieldClass.LENGTH if name.endswith(("length", "count")) else FieldClass.PAYLOAD


class _Session:
    """Finds the fields of Raft, and the group of each reply, whose subject is random."""

    def __init__(self) -> None:
        self._groups: dict[str, str] = {}

    def name(self, message: Message, text: Callable[[Field], bytes]) -> Message:
        texts = {field.name: text(field) for field in message.fields}
        account, subject, reply = (texts.get(one, b"").decode("latin-1") for one in ("account", "subject", "reply_to"))
        if message.kind not in _RAFT:
            identity = _GENERATED.sub("*", f"{account} {subject}").strip() or message.kind
            return Message(message.kind, message.size, message.fields, identity)
        *fields, payload = message.fields
        data, layout = texts["payload"], _RAFT[message.kind]
        identity = "meta" if subject.endswith("._meta_") else "stream"
        if message.kind.endswith("reply"):
            identity = self._groups.get(subject, "unknown")
        elif len(self._groups) < MAX_GROUPS:
            self._groups[reply] = identity
        if message.kind == "append":
            what = "heartbeat" if not any(data[_COUNT]) else "message" if data[_TYPE] == _STORE else "other"
            layout = (*layout, *{"heartbeat": (), "message": _ENTRY, "other": _ENTRY[:2]}[what])
            identity += f" {what}"
        return Message(message.kind, message.size, (*fields, *_locate(layout, data, payload.at)), identity)


def _routed(kind: str, subject: bytes, size: bytes = rb"\d{1,10}") -> LineKind:
    pattern = rb"(?P<verb>RMSG) (?P<account>\S+) (?P<subject>%s) (?:(?P<reply_to>.+) )?(?P<size>%s)"
    return LineKind(kind, pattern % (subject, size), body="payload")


_LINES = (
    _routed("append", rb"\$NRG\.AE\.\S+"),
    _routed("vote", rb"\$NRG\.V\.\S+"),
    _routed("append_reply", rb"\$NRG\.R\.\S+", b"25"),
    _routed("vote_reply", rb"\$NRG\.R\.\S+", b"17"),
    _routed("message", rb"\S+"),
    LineKind("message", rb"HMSG (?P<account>\S+) (?P<subject>\S+) (?:.+ )?(?P<head>\d+) (?P<size>\d+)", body="payload"),
    LineKind("subscribe", rb"(?P<verb>RS\+) (?P<account>\S+) (?P<subject>\S+).*"),
    LineKind("unsubscribe", rb"(?P<verb>RS-) (?P<account>\S+) (?P<subject>\S+).*"),
    *(LineKind(kind, rb"(?P<verb>%s)\s*" % kind.encode()) for kind in ("ping", "pong")),
    *(LineKind(kind, kind.encode() + rb" (?P<options>.*)") for kind in ("info", "connect")),
    LineKind("error", rb"-ERR (?P<text>.*)", error="text"),
)


class _Route(Lines):
    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        layout = (*_RAFT.get(kind, ()), *(_ENTRY if kind == "append" else ()))
        return (*super().fields(kind), *((name, _class_of(name), None) for name, _ in layout))


WIRE = _Route("nats-route", _LINES, _LINES, _Session, "stream message", classes={"options": FieldClass.ADDRESS})
