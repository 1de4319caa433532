"""Register credentials found in captured messages for redaction.

`TrafficReader` does this for every message that it reads, so a credential is masked wherever else
it appears, such as in an error message. The messages themselves stay as they are.
"""

from __future__ import annotations

import re
from base64 import b64decode
from collections.abc import Iterator
from contextlib import suppress

from hpack import HPACKError
from hpack.huffman_table import decode_huffman

from straybit.quoting import gate
from straybit.quoting.patterns import is_secret_name
from straybit_faults.about import WholeMessage, whole
from straybit_faults.values import LARGEST, values_in
from straybit_faults.wire import Direction, Field

_HINTS = (
    b"pass",
    b"pwd",
    b"secret",
    b"token",
    b"credential",
    b"key",
    b"sess",
    b"auth",
    b"cookie",
    b"://",
)
"""Prefilter: every sensitive field name contains one of these substrings, and so does any URL.

Most messages contain none. Splitting every message into values would slow down large dumps.
"""

_AMQP_PLAIN = re.compile(rb"\x05PLAIN(?P<size>.{4})", re.DOTALL)
"""The mechanism in AMQP's `start-ok`, and the size of the response that follows it."""


def learn_credentials(wire: str, message: WholeMessage) -> None:
    """Register the credentials in `message` for redaction. `wire` is its protocol."""
    for password in _login_passwords(wire, message):
        gate.learn_secret(password)
    for field in message.fields:
        if field.name.startswith("header."):
            _learn_header(wire, field.name, _content(message, field))
        elif field.name == "target" or (wire, message.kind) == ("nats", "connect"):
            gate.learn_from_text(_content(message, field))
    _learn_values(wire, message)


def _learn_header(wire: str, name: str, value: bytes) -> None:
    candidates = [value]
    if wire == "http2":
        # A field doesn't say whether its sender compressed it, so try it raw and Huffman-decoded.
        with suppress(HPACKError):
            candidates.append(decode_huffman(value))
    for candidate in candidates:
        has_query_string = b"?" in candidate
        if _has_hint(name.encode() + candidate) or has_query_string:
            gate.learn(name, candidate)


def _learn_values(wire: str, message: WholeMessage) -> None:
    """Register the values with sensitive names, and the passwords in URLs."""
    # Search field names too: a column name, for example, is sent in an earlier message.
    field_names = " ".join(field.name for field in message.fields).encode()
    if not message.fields or not _has_hint(field_names + message.data[:LARGEST]):
        return
    for value in values_in(wire, message):
        content = message.data[value.at : value.at + min(value.length, LARGEST)]
        if value.steps:
            content = value.text[:LARGEST].encode(errors="replace")
        if is_secret_name(value.name) or (b"://" in content and b"@" in content):
            gate.learn(value.name, content)


def _has_hint(text: bytes) -> bool:
    return any(map(text.lower().__contains__, _HINTS))


def _content(message: WholeMessage, field: Field) -> bytes:
    value = whole(message, field, field.name)
    return message.data[value.at : value.at + value.length]


def _login_passwords(wire: str, message: WholeMessage) -> Iterator[bytes]:
    """Yield cleartext passwords that are identified by position, not by field name."""
    match wire, message.kind:
        case "resp", "command" if message.identity.startswith(("AUTH ", "HELLO ")):
            yield from _redis_password(message)
        case "postgres", "password" if message.data.endswith(b"\0"):
            # The steps of SASL have the same kind, but don't end in a zero byte.
            yield _content(message, message.fields[-1]).rstrip(b"\0")
        case "mysql", "authentication" if message.direction is Direction.UP:
            # Inside TLS, a full login has the password in clear text, with a zero byte after it.
            if message.data.endswith(b"\0"):
                yield message.data[4:-1]
        case "amqp", "connection" if plain := _AMQP_PLAIN.search(message.data):
            start = plain.end()
            size = int.from_bytes(plain["size"])
            response = message.data[start : start + size]
            yield response.rpartition(b"\0")[2]  # RFC 4616: authzid NUL authcid NUL passwd
        case "memcached", "login":
            yield message.data.split()[-1]
        case "kafka", "request" if b"\0" in (login := message.content_of("login")):
            yield login.rpartition(b"\0")[2]
        case "smtp", "command" if encoded := message.content_of("login"):
            yield encoded
            with suppress(ValueError):
                yield b64decode(encoded).rpartition(b"\0")[2]


def _redis_password(command: WholeMessage) -> list[bytes]:
    """Return the password of `AUTH [USER] PASSWORD` or `HELLO 3 AUTH USER PASSWORD`, if any."""
    arguments = [
        _content(command, field) for field in command.fields if field.name.startswith("arg")
    ]
    if command.identity.startswith("AUTH "):
        return arguments[-1:]
    for index, argument in enumerate(arguments):
        if argument.upper() == b"AUTH":
            return arguments[index + 2 : index + 3]
    return []
