"""The parsers of SMTP. Replies come in the order of their commands (RFC 2920)."""

from __future__ import annotations

import re
from collections.abc import Iterator

from straybit_faults.wire import BaseParser, Field, FieldClass, Message, Part
from straybit_faults.wires import tls
from straybit_faults.wires.bounded import Pending

SENDER, RECIPIENT, CHUNK, MAIL = "MAIL FROM", "RCPT TO", "BDAT", "MESSAGE"
"""The identities of the messages that make up a mail. The reply to `MAIL` accepts it."""

MAX_LINE = 16_384
"""Maximum size of a command or a reply. A login may have 12,288 bytes (RFC 4954, section 4)."""
MAX_HELD_MAIL = 65_536
"""Number of bytes of a mail that are held back to learn its size. The rest comes in parts."""

_END_OF_MAIL = b"\r\n.\r\n"
_EMPTY_MAIL = b".\r\n"
_ENVELOPE = re.compile(rb"(MAIL FROM|RCPT TO) ?: ?<?([^>\s]*)", re.IGNORECASE)
_CHUNK = re.compile(rb"BDAT (\d{1,10})( LAST)?\s*\Z", re.IGNORECASE)
_VERB = re.compile(
    rb"(EHLO|HELO|AUTH|STARTTLS|DATA|RSET|NOOP|QUIT|VRFY|EXPN|HELP)\s", re.IGNORECASE
)
_LOGIN = re.compile(rb"(?:AUTH +(\S+) *)?([\w+/=]*)", re.IGNORECASE)
_REPLY = re.compile(rb"(?:[2-5]\d\d-[^\n]*\n)*([2-5]\d\d)(?: ([^\r\n]*))?\r?\n")
_REPLY_START = re.compile(rb"(?:[2-5]\d\d-[^\n]*\n)*(?:[2-5]\d{0,2}|[2-5]\d\d[- \r][^\n]*)?")


class SmtpSession:
    """What both directions know about a connection."""

    def __init__(self) -> None:
        self.unanswered: Pending[str] = Pending()
        self.expects_mail = False
        """Whether the client has sent DATA, and the server has not refused it."""


class SmtpCommands(BaseParser):
    """Reads what a client sends."""

    def __init__(self, session: SmtpSession) -> None:
        self._session = session
        self._records = tls.WIRE.open().up
        self._is_in_long_mail = False
        self._expects_user = False
        self._latest = ""

    def read(self, data: bytes) -> Message | Part | int:
        """Return the next command, mail or part of a mail."""
        if self._is_in_long_mail:
            return self._rest_of_mail(data)
        if self._session.expects_mail:
            message = self._mail(data)
        elif data[0] in tls.RECORDS.first:
            return self._records.read(data)
        else:
            message = self._command(data)
        if isinstance(message, Message):
            self._latest = message.identity or ""
            self._session.unanswered.add(self._latest)
            self._session.expects_mail = self._latest == "DATA"
        return message

    def _command(self, data: bytes) -> Message | int:
        size = data.find(b"\n", 0, MAX_LINE) + 1
        if not size:
            if len(data) >= MAX_LINE:
                raise ValueError(f"a command of more than {MAX_LINE} bytes")
            return len(data) + 1
        if envelope := _ENVELOPE.match(data, 0, size):
            address = Field("address", envelope.start(2), len(envelope[2]))
            return Message("command", size, (address,), envelope[1].decode().upper())
        if chunk := _CHUNK.match(data, 0, size):
            length = int(chunk[1])
            content = Field("content", size, length)
            return Message("mail", size + length, (content,), MAIL if chunk[2] else CHUNK)
        if verb := _VERB.match(data, 0, size):
            identity = verb[1].decode().upper()
        else:  # this may be a password, so it must not become a name
            identity = "AUTH" if self._latest == "AUTH" else "OTHER"
        fields = self._login(data[:size]) if identity == "AUTH" else ()
        return Message("command", size, fields, identity)

    def _login(self, line: bytes) -> tuple[Field, ...]:
        """Return the field with a secret in one step of a login, if it has one."""
        step = _LOGIN.match(line)
        assert step is not None  # all its parts are optional
        if step[1]:
            self._expects_user = step[1].upper() == b"LOGIN"
        if not step[2]:
            return ()
        if self._expects_user:
            self._expects_user = False
            return ()
        return (Field("login", step.start(2), len(step[2]), FieldClass.PROTOCOL),)

    def _mail(self, data: bytes) -> Message | int:
        if data.startswith(_EMPTY_MAIL):
            return Message("mail", len(_EMPTY_MAIL), (), MAIL)
        end = data.find(_END_OF_MAIL, 0, MAX_HELD_MAIL)
        if end >= 0:
            return Message("mail", end + len(_END_OF_MAIL), (Field("content", 0, end),), MAIL)
        if len(data) < MAX_HELD_MAIL:
            return len(data) + 1
        self._is_in_long_mail = True
        return Message("mail", 0, (Field("content", 0, None),), MAIL, open=True)

    def _rest_of_mail(self, data: bytes) -> Part | int:
        end = data.find(_END_OF_MAIL)
        if end >= 0:
            self._is_in_long_mail = False
            return Part(end + len(_END_OF_MAIL), "content", 0, end, last=True)
        size = len(data)
        for length in range(1, len(_END_OF_MAIL)):
            if data.endswith(_END_OF_MAIL[:length]):
                size = len(data) - length
        return Part(size, "content", 0, size) if size else len(data) + 1


class SmtpReplies(BaseParser):
    """Reads what a server sends."""

    def __init__(self, session: SmtpSession) -> None:
        self._session = session
        self._records = tls.WIRE.open().down
        self._is_first = True

    def read(self, data: bytes) -> Message | Part | int:
        """Return the next reply, with all its lines."""
        if data[0] in tls.RECORDS.first:
            return self._records.read(data)
        reply = _REPLY.match(data, 0, MAX_LINE)
        if reply is None:
            if len(data) >= MAX_LINE or not _REPLY_START.fullmatch(data):
                raise ValueError(f"{data[:20]!r} where a reply should be")
            return len(data) + 1
        code = reply[1].decode()
        error = code if code.startswith(("4", "5")) else ""
        return Message("reply", reply.end(), _fields(reply), self._command_of(code), error=error)

    def _command_of(self, code: str) -> str:
        """Return the identity of the command that the next reply answers."""
        unanswered = self._session.unanswered
        if unanswered.lost:
            raise ValueError(unanswered.lost)
        is_greeting = self._is_first and code == "220"
        self._is_first = False
        if is_greeting:
            return "GREETING"
        command = unanswered.popleft() if unanswered else "OTHER"
        if command == "DATA" and code != "354":
            self._session.expects_mail = False
        return command


def _fields(reply: re.Match[bytes]) -> Iterator[Field]:
    yield Field("code", reply.start(1), len(reply[1]), FieldClass.TYPE)
    if reply[2]:
        yield Field("text", reply.start(2), len(reply[2]), FieldClass.PROTOCOL)
