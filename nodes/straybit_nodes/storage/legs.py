"""Requests between storage nodes, called legs: each needs a place and opens a new connection.

A leg is an S3 request with the same method and target as the client's, so that a fault on a link can find it by name.
It has three additional headers:

    x-straybit-replica: the run's token; a sender without it is treated as a client
    x-straybit-record:  the record in base64, for writes and for answers to reads
    x-straybit-crc32c:  the checksum of method, target and range (in a reply also the status), record and body,
                        in both directions, if `content-checksum` is on

With `content-checksum` on, a leg without a valid checksum is refused.
"""

from __future__ import annotations

import asyncio
import base64
from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from typing import Protocol, TypeVar
from urllib.parse import quote

import google_crc32c
import msgspec

from straybit_nodes.dial import DialTable
from straybit_nodes.http1 import HttpError, HttpReply, Request, talk
from straybit_nodes.storage.listing import Batch
from straybit_nodes.storage.parts import home, is_parts, split_part_key
from straybit_nodes.storage.record import Record, decode_record
from straybit_nodes.storage.replica import ReplicaError, StaleVersionError
from straybit_nodes.storage.request import MAX_BODY
from straybit_nodes.topology import ServiceKind

T = TypeVar("T")

_BATCH = msgspec.json.Decoder(Batch)
_RECORDS = msgspec.json.Decoder(tuple[Record, ...])

TOKEN_HEADER = "x-straybit-replica"
RECORD_HEADER = "x-straybit-record"
CRC_HEADER = "x-straybit-crc32c"


class PlaceSource(Protocol):
    """Provides places for talking to peers, according to the gossip rules."""

    def place(self, peer: str) -> AbstractAsyncContextManager[int]:
        """Hold a place for talking to the gossip member `peer`, and yield its address according to gossip.

        Raises ConnectionError if the place is denied.
        """


@dataclass(eq=False)
class RemoteReplica:
    """Another storage node, reached by legs. `node` is its name, `member` the gossip member of the same server.

    `on_failure` is called with (node, why) for each failed leg, `on_damage` with (method, target, why) for a reply
    with a wrong checksum. `checksums` enables `content-checksum`.
    """

    node: str
    member: str
    places: PlaceSource
    dials: DialTable
    token: str
    checksums: bool
    on_failure: Callable[[str, str], None]
    on_damage: Callable[[str, str, str], None]

    async def put(self, record: Record, data: bytes) -> None:
        """See Replica."""
        method = "DELETE" if record.deleted else "PUT"

        def newer(reply: HttpReply) -> Record | None:
            return _record(reply, record.bucket, record.key) if reply.status == 409 else None

        found = await self._call(method, target_of(record.bucket, record.key), newer, record=record, body=data)
        if found is not None:
            raise StaleVersionError(found.stamp)

    async def find(self, bucket: str, key: str) -> Record | None:
        """See Replica."""
        return await self._call("HEAD", target_of(bucket, key), lambda reply: _record(reply, bucket, key))

    async def fetch(self, bucket: str, key: str, span: range | None = None) -> tuple[Record, bytes] | None:
        """See Replica."""

        def found(reply: HttpReply) -> tuple[Record, bytes] | None:
            record = _record(reply, bucket, key)
            return None if record is None else (record, reply.body)

        text = f"bytes={span.start}-{span.stop - 1}" if span is not None else ""
        return await self._call("GET", target_of(bucket, key), found, span=text)

    async def scan(self, bucket: str, prefix: str, after: str, limit: int, *, partial: bool = False) -> Batch:
        """See Replica."""
        kind = "uploads" if is_parts(bucket) else "list-type=2"
        query = f"?{kind}&prefix={quote(prefix, safe='')}&start-after={quote(after, safe='')}&max-keys={limit}"
        query += "&partial" if partial else ""
        target = target_of(home(bucket, "")[0], "") + query
        return await self._call("GET", target, lambda reply: _BATCH.decode(reply.body))

    async def buckets(self) -> tuple[Record, ...]:
        """See Replica."""
        return await self._call("GET", "/", lambda reply: _RECORDS.decode(reply.body))

    async def _call(
        self,
        method: str,
        target: str,
        read: Callable[[HttpReply], T],
        *,
        record: Record | None = None,
        body: bytes = b"",
        span: str = "",
    ) -> T:
        """Send one request and return what `read` finds in its reply, which raises ValueError for an invalid one.

        Raises ReplicaError unless the reply is valid and its status is 2xx, 404 or 409.
        """
        try:
            async with self.places.place(self.member) as address:
                stream = await self.dials.connect(address, ServiceKind.STORAGE)
                text = pack_record(record) if record else ""
                crc = leg_crc(f"{method} {target}{span}", text, body) if self.checksums else ""
                own = (("Host", self.node), (TOKEN_HEADER, self.token))
                optional = ((RECORD_HEADER, text), (CRC_HEADER, crc), ("Range", span))
                headers = (*own, *((name, value) for name, value in optional if value))
                reply = await talk(stream, Request(method, target, headers, body), 2 * MAX_BODY)
        except (OSError, HttpError) as error:
            raise self._report_failure(str(error) or type(error).__name__) from error
        except asyncio.CancelledError:
            self._report_failure("no answer in time")
            raise
        if reply.status in {404, 409} or 200 <= reply.status < 300:
            self._check(method, target, span, reply)
            try:
                return read(reply)
            except ValueError as error:
                raise self._report_failure(f"the reply cannot be read: {error}") from error
        raise self._report_failure(f"{method} was answered {reply.status}")

    def _check(self, method: str, target: str, span: str, reply: HttpReply) -> None:
        right = leg_crc(f"{reply.status} {method} {target}{span}", reply.header(RECORD_HEADER), reply.body)
        if self.checksums and reply.header(CRC_HEADER) != right:
            why = f"the reply of {self.node} does not have its checksum"
            self.on_damage(method, target, why)
            raise self._report_failure(why)

    def _report_failure(self, why: str) -> ReplicaError:
        self.on_failure(self.node, why)
        return ReplicaError(f"{self.node}: {why}")


def _record(reply: HttpReply, bucket: str, key: str) -> Record | None:
    return None if reply.status == 404 else unpack_record(reply.header(RECORD_HEADER), bucket, key)


def target_of(bucket: str, key: str) -> str:
    """Return the request target of an object, part or bucket; all bytes except A-Z a-z 0-9 - . _ ~ / are quoted."""
    if is_parts(bucket):
        name, upload, number = split_part_key(key)
        return f"{target_of(home(bucket, key)[0], name)}?partNumber={number}&uploadId={upload}"
    return f"/{bucket}/{quote(key, safe='/')}" if key else f"/{bucket}"


def pack_record(record: Record) -> str:
    """Encode a record as the value of a header."""
    return base64.b64encode(msgspec.json.encode(record)).decode()


def unpack_record(text: str, bucket: str, key: str) -> Record:
    """Decode the record of an object from a header's value. Raises ValueError if it is invalid or another object's."""
    record = decode_record(base64.b64decode(text, validate=True))
    if (record.bucket, record.key) != (bucket, key):
        raise ValueError("it names another object than the request")
    if len(record.stamp) < 21 or not record.stamp[:20].isdigit():
        raise ValueError("it has no stamp")
    return record


def leg_crc(subject: str, record: str, body: bytes) -> str:
    """Return the checksum of a message between nodes: the CRC32C of subject, record and body as 8 hex digits.

    `subject` is `METHOD TARGET` of a request, followed by its `Range`, and `STATUS METHOD TARGET` of its reply.
    Without it, a damaged target or status could make an existing object seem absent.
    """
    head = f"{subject}\n{record}\n".encode("utf-8", "surrogateescape")
    value: int = google_crc32c.extend(google_crc32c.value(head), body)
    return f"{value:08x}"
