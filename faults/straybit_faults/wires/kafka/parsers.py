"""The parsers of Kafka's requests and replies.

Every message begins with its size, so one that is not understood does not affect the next.
Its content becomes the field `body`, which is reported as unread.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from straybit_faults.wire import BaseParser, Field, FieldClass, Message
from straybit_faults.wires.bounded import Recent
from straybit_faults.wires.kafka.apis import API_NAMES
from straybit_faults.wires.kafka.bodies import REPLIES, REQUESTS, KafkaBody, KafkaLayout
from straybit_faults.wires.kafka.cursor import CutOffError
from straybit_faults.wires.kafka.records import reseal_batch

MAX_READ = 65_536
"""Number of bytes of a message that are held back and searched for fields."""
MAX_SIZE = 1 << 28
"""Maximum size of a message. Brokers accept 100 MiB by default; TLS and text look larger."""
MAX_API = 255
MAX_VERSION = 63

_SIZE_END = 4
_REPLY_HEAD_END = 8
_REQUEST_HEAD = struct.Struct("!4xHH4sh")  # API, version, correlation id, size of the client's name
_REQUEST_KINDS = {"Produce": "produce", "Fetch": "fetch", "OffsetCommit": "commit"}
_REPLY_KINDS = {"produce": "ack", "fetch": "delivery", "commit": "committed", "request": "reply"}


class _Request(NamedTuple):
    """What a reply does not say about itself."""

    api: str = "Unknown"
    version: int = 0
    kind: str = "request"
    identity: str = "Unknown"


class KafkaSession:
    """What both directions know about a connection."""

    def __init__(self) -> None:
        self.unanswered: Recent[bytes, _Request] = Recent()
        self.latest_commit: tuple[str, dict[tuple[str, int], int]] | None = None
        self.has_bare_login = False
        """Whether SASL's messages come without a header, as after version 0 of its handshake."""


class KafkaRequests(BaseParser):
    """Reads what a client sends."""

    def __init__(self, session: KafkaSession) -> None:
        self._session = session

    def read(self, data: bytes) -> Message | int:
        """Return the next request."""
        size = _size_of(data)
        needed = min(size, MAX_READ)
        if len(data) < needed:
            return needed
        try:
            api, number, body = _open_request(data[:needed])
        except ValueError:
            if not self._session.has_bare_login:
                raise
            login = Field("login", _SIZE_END, size - _SIZE_END, FieldClass.PROTOCOL)
            return Message("request", size, (login,), "SaslAuthenticate")
        self._session.has_bare_login |= (api, body.version) == ("SaslHandshake", 0)

        is_read = _read_body(body, api, REQUESTS, size)
        kind = _REQUEST_KINDS.get(api, "request")
        identity = f"{api} {body.subject}".rstrip()
        if kind == "commit" and is_read:
            # Most clients commit on a timer, even if they have consumed nothing since.
            commit = (body.subject, body.offsets)
            if commit == self._session.latest_commit:
                kind, identity = "request", api
            self._session.latest_commit = commit
        self._session.unanswered[number] = _Request(api, body.version, kind, identity)
        return Message(kind, size, tuple(body.fields), identity)


class KafkaReplies(BaseParser):
    """Reads what a broker sends."""

    def __init__(self, session: KafkaSession) -> None:
        self._session = session

    def read(self, data: bytes) -> Message | int:
        """Return the next reply."""
        size = _size_of(data)
        needed = min(size, MAX_READ)
        if len(data) < needed:
            return needed
        data = data[:needed]
        request = self._session.unanswered.pop(data[_SIZE_END:_REPLY_HEAD_END], _Request())
        if request == _Request() and self._session.has_bare_login:
            return Message("reply", size, (), "SaslAuthenticate")
        if size < _REPLY_HEAD_END:
            raise ValueError(f"a reply of {size} bytes")

        body = KafkaBody(data, _REPLY_HEAD_END, version=request.version)
        is_read = _read_body(body, request.api, REPLIES, size)
        fields = tuple(body.fields)
        if request.api == "OffsetCommit" and body.error:
            self._session.latest_commit = None
        if body.subject:  # an error of another partition does not keep these records back
            return Message("delivery", size, fields, f"Fetch {body.subject}")
        is_empty = request.kind == "fetch" and is_read
        kind = "empty" if is_empty else _REPLY_KINDS[request.kind]
        return Message(kind, size, fields, request.identity, error=body.error, is_empty=is_empty)


def _size_of(data: bytes) -> int:
    """Return the size of the next message, or of its first field if that is incomplete."""
    length = int.from_bytes(data[:_SIZE_END].ljust(_SIZE_END, b"\0"))
    if length >= MAX_SIZE:
        raise ValueError(f"a message of more than {MAX_SIZE} bytes")
    return _SIZE_END + length if len(data) >= _SIZE_END else _SIZE_END


def _open_request(data: bytes) -> tuple[str, bytes, KafkaBody]:
    """Return the API of a request, its correlation id, and a cursor behind the client's name."""
    if len(data) < _REQUEST_HEAD.size:
        raise ValueError(f"a request of {len(data)} bytes")
    api, version, number, name_size = _REQUEST_HEAD.unpack_from(data)
    if api > MAX_API or version > MAX_VERSION:
        raise ValueError("other bytes where the header of a request should be")
    body = KafkaBody(data, _REQUEST_HEAD.size, version=version)
    body.take(max(name_size, 0))
    return API_NAMES.get(api, f"Request {api}"), number, body


def _read_body(body: KafkaBody, api: str, layouts: Mapping[str, KafkaLayout], size: int) -> bool:
    """Collect the fields of a message of `size` bytes, and return whether none is missing."""
    start = body.at

    def mark_unread(problem: str) -> None:
        encoding = f"unread: Kafka's {api} has {problem}"
        body.fields = [Field("body", start, size - start, encoding=encoding)]

    if api not in API_NAMES.values():
        mark_unread("an unknown layout")
        return False
    try:
        if api in layouts:
            layouts[api].read(body)
    except ValueError as error:
        is_long = isinstance(error, CutOffError) and size > MAX_READ
        if not is_long:
            mark_unread(str(error))
        return False
    return True


def reseal_batches(message: bytearray) -> bool:
    """Recompute the CRC of every batch in a message, and return whether it has any."""
    for layout, body in _readings_of(bytes(message)):
        try:
            layout.read(body)
            body.skip_tags()
        except ValueError:
            continue
        crcs = [field for field in body.fields if field.name.startswith("crc")]
        if crcs and body.at == len(message):
            for crc in crcs:
                reseal_batch(message, crc)
            return True
    return False


def _readings_of(data: bytes) -> Iterator[tuple[KafkaLayout, KafkaBody]]:
    """Yield the ways to read a message with records. A reply does not name its version."""
    for version in REPLIES["Fetch"].versions:
        yield REPLIES["Fetch"], KafkaBody(data, _REPLY_HEAD_END, version=version)
    try:
        _, _, body = _open_request(data)
    except ValueError:
        return
    yield REQUESTS["Produce"], body
