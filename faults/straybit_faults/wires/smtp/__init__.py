"""The wire `smtp`: SMTP (RFC 5321), with pipelining (RFC 2920) and chunks (RFC 3030).

Kinds: `command` and `mail` travel upstream, and `reply` downstream.
Identity: the command without its arguments, as in `RCPT TO`. The mail itself is `MESSAGE`.
A reply has the identity of its command. After STARTTLS, messages are those of the wire `tls`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from straybit_faults.about import ProtocolInfo, Value, WholeMessage, payload
from straybit_faults.operation import (
    CallPart,
    OperationKind,
    ServerRole,
    TransactionStatus,
    WireOperation,
)
from straybit_faults.values.leaf import LARGEST
from straybit_faults.wire import BaseWire, Conversation, Direction, FieldClass
from straybit_faults.wires import tls
from straybit_faults.wires.smtp.effects import AcceptedMails
from straybit_faults.wires.smtp.mime import mail_values
from straybit_faults.wires.smtp.parsers import (
    CHUNK,
    MAIL,
    RECIPIENT,
    SENDER,
    SmtpCommands,
    SmtpReplies,
    SmtpSession,
)

_FIELDS = {
    "command": (("address", FieldClass.PAYLOAD, None), ("login", FieldClass.PROTOCOL, None)),
    "mail": (("content", FieldClass.PAYLOAD, None),),
    "reply": (("code", FieldClass.TYPE, 24), ("text", FieldClass.PROTOCOL, None)),
}

_OPERATIONS = {
    # A server forgets all of these unless it accepts the mail.
    **dict.fromkeys((SENDER, RECIPIENT, CHUNK), WireOperation(OperationKind.BEGIN, "mail")),
    MAIL: WireOperation(OperationKind.WRITE, "mail"),
}


def _data(message: WholeMessage) -> Iterator[Value]:
    for value in payload(message):
        if value.field == "content":
            stop = min(value.at + value.length, len(message.data), LARGEST)
            yield from mail_values(message.data, value.at, stop)
        else:
            yield value


def _unread(message: WholeMessage) -> Iterator[str]:
    if message.kind != "mail":
        return
    if len(message.data) > LARGEST:
        yield f"it follows the first {LARGEST // 1024} KiB of a mail"
    if message.identity == CHUNK:
        yield "its mail is sent in several chunks; turn off CHUNKING in the server"


def _part(message: WholeMessage) -> CallPart:
    if message.kind not in _FIELDS:
        return CallPart()
    if message.direction is Direction.UP:
        return CallPart(begins=True, awaits_reply=True)
    return CallPart(ends_reply=True)


class SmtpWire(BaseWire):
    """SMTP."""

    name = "smtp"
    kinds: Mapping[str, Direction | None] = {
        "command": Direction.UP,
        "mail": Direction.UP,
        "reply": Direction.DOWN,
        **tls.WIRE.kinds,
    }
    identity = MAIL
    greeting = rb"220[ -][^\r\n]* E?SMTP\b"  # FTP greets with 220, too
    opening = rb"(?i:EHLO|HELO) [!-~]+\r\n"
    setup = tls.SETUP
    about = ProtocolInfo(
        values=_data,
        is_setup=lambda message: message.kind in _FIELDS and message.identity not in _OPERATIONS,
        opaque=tls.OPAQUE,
        unread=_unread,
        schemes={"smtp": 25},
        usual=("mail", "reply"),
        readable="send mail without STARTTLS",
        remedy="SMTP has no checksum: use STARTTLS, or sign each mail and verify it",
        role=ServerRole.BROKER,
        operation=lambda message: _OPERATIONS.get(message.identity, WireOperation()),
        part=_part,
        effects=AcceptedMails,
        transaction=lambda reply: TransactionStatus.IDLE if reply.identity == MAIL else None,
    )

    def open(self) -> Conversation:
        """Return a conversation for a new connection."""
        session = SmtpSession()
        return Conversation(SmtpCommands(session), SmtpReplies(session))

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """Return the fields that a message of this kind may have."""
        return _FIELDS.get(kind) or tls.WIRE.fields(kind)


WIRE = SmtpWire()
