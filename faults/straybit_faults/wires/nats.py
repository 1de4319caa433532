"""The wire `nats`: NATS (https://docs.nats.io/reference/reference-protocols/nats-protocol).

Kinds: `publish` (up) and `delivery` (down) carry the messages of applications;
the others have the protocol's names.
Identity: the subject, as in `publish orders.new`.
An answer has the subject of its request: `delivery reply to price`.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

import msgspec

from straybit_faults.about import ProtocolInfo, Value, WholeMessage, payload
from straybit_faults.operation import CallPart, OperationKind, ServerRole, WireOperation
from straybit_faults.wire import Field, FieldClass, Message
from straybit_faults.wires.bounded import Recent
from straybit_faults.wires.grammar import BaseSession
from straybit_faults.wires.header_names import header_class
from straybit_faults.wires.lines import LineKind, Lines

_TO = rb"\s+(?P<subject>\S+)"
_SIZES = rb"(?:\s+(?P<reply_to>\S+))?\s+(?P<size>\d{1,10})"
_HEAD = rb"(?:\s+(?P<reply_to>\S+))?\s+(?P<head>\d{1,10})\s+(?P<size>\d{1,10})"
_BOTH = (LineKind("ping", rb"PING\s*"), LineKind("pong", rb"PONG\s*"))
_GENERATED = re.compile(r"\b(?![A-Z]?[a-z]{2,}(?:[A-Z][a-z]{2,})*\b)[0-9A-Za-z]{20,}\b")
"""Identifiers that clients and servers invent;
some have no digit, but none is a word in camel case.
"""


class _Session(BaseSession):
    """Names an answer after its request, since its subject is random."""

    def __init__(self) -> None:
        self.asked: Recent[str, str] = Recent()

    def name(self, message: Message, text: Callable[[Field], bytes]) -> Message:
        """Name a message after its subject."""
        words = {
            one.name: text(one).decode(errors="backslashreplace")
            for one in message.fields
            if one.name in _WORDS
        }
        if "subject" not in words:
            return msgspec.structs.replace(message, identity=message.kind)
        subject = words["subject"]
        name = (
            f"reply to {self.asked[subject]}"
            if subject in self.asked
            else _GENERATED.sub("*", subject)
        )
        if subject.startswith("$JS.ACK."):
            name = "acknowledgement"
        fields = message.fields
        if name != subject or subject.startswith("$JS."):  # generated, so it is not data
            fields = tuple(
                one.with_class(FieldClass.ADDRESS) if one.name == "subject" else one
                for one in fields
            )
        if "reply_to" in words:
            self.asked[words["reply_to"]] = name
        content = words.get("headers", "") + words.get("payload", "")
        error = _ERROR.match(content) if message.kind == "delivery" else None
        code = "" if error is None else error[error.lastindex or 0]
        return msgspec.structs.replace(
            message, identity=f"{message.kind} {name}", layout=fields, error=code
        )


_ERROR = re.compile(
    r"NATS/1\.0 (503)"  # nobody listens to the subject
    r"|NATS/1\.0\r\n(?:.+\r\n)*?Nats-Service-Error-Code: ?(?!404)(\d+)"
    r'|\{"type":"io\.nats\.jetstream\.api[^{]*"error":\{"code":(?!404)(\d+)'
    r'|\{"error":\{"code":(?!404)(\d+),"err_code"'  # a stream refuses a message
)
"""Errors of the server, of services and of JetStream; 404 is a normal answer to a lookup."""

_API = re.compile(r"\$JS\.API\.(?!DIRECT\.GET\.)")
"""Requests that manage streams and consumers.

The exception reads a stored message, such as a value in a bucket.
"""

_WORDS = frozenset({"subject", "reply_to", "headers", "payload"})

_HEADER = re.compile(rb"\n([^\r\n:]+):[ ]?([^\r\n]+)")


def _data(message: WholeMessage) -> Iterator[Value]:
    """Yield the subject, the payload, and the value of each header of the application."""
    for value in payload(message) if message.identity != "publish acknowledgement" else ():
        if value.field != "headers":
            yield value
            continue
        for found in _HEADER.finditer(message.data, value.at, value.at + value.length):
            name = found[1].decode(errors="backslashreplace")
            if header_class(name) is FieldClass.PAYLOAD and not name.startswith("Nats-"):
                yield Value(f"headers.{name}", "headers", found.start(2), len(found[2]))


def _operation(message: WholeMessage) -> WireOperation:
    if message.kind == "delivery":
        return WireOperation(OperationKind.DELIVER)
    if message.kind != "publish":
        return WireOperation()
    if message.identity != "publish acknowledgement":
        return WireOperation(OperationKind.PUBLISH)
    is_postponed = message.content_of("payload").startswith((b"-NAK", b"+WPI"))
    return WireOperation(OperationKind.WRITE if is_postponed else OperationKind.ACKNOWLEDGE)


WIRE = Lines(
    "nats",
    (
        LineKind("publish", rb"PUB" + _TO + _SIZES, body="payload"),
        LineKind("publish", rb"HPUB" + _TO + _HEAD, body="payload"),
        LineKind("connect", rb"CONNECT\s+(?P<options>.*)"),
        LineKind("subscribe", rb"SUB\s+(?P<options>.*)"),
        LineKind("unsubscribe", rb"UNSUB\s+(?P<options>.*)"),
        *_BOTH,
    ),
    (
        LineKind("delivery", rb"MSG" + _TO + rb"\s+(?P<sid>\S+)" + _SIZES, body="payload"),
        LineKind("delivery", rb"HMSG" + _TO + rb"\s+(?P<sid>\S+)" + _HEAD, body="payload"),
        LineKind("info", rb"INFO\s+(?P<options>.*)"),
        LineKind("ok", rb"\+OK"),
        LineKind("error", rb"-ERR\s+'?(?P<text>.*?)'?\s*", error="text"),
        *_BOTH,
    ),
    session=_Session,
    identity="publish orders.new",
    greeting=rb"INFO\s+\{",
    setup=("connect", "info", "subscribe", "unsubscribe", "ping", "pong", "ok"),
    classes=dict.fromkeys(("options", "sid", "reply_to", "text"), FieldClass.PROTOCOL),
    about=ProtocolInfo(
        values=_data,
        is_setup=lambda message: _API.search(message.identity) is not None,
        schemes={"nats": 4222},
        usual=("publish", "delivery"),
        remedy="NATS has no checksum on the wire: use TLS, or send a checksum with each message",
        role=ServerRole.BROKER,
        operation=_operation,
        part=lambda message: CallPart(begins=message.kind == "publish"),
    ),
)
