"""Requests between storage nodes, called legs: each needs a place and opens a new connection.

A leg is an S3 request with the same method and target as the client's,
so that a fault on a link can find it by name.
It has three additional headers:

    x-straybit-replica: the run's token; a sender without it is treated as a client
    x-straybit-record:  the record in base64, for writes and for answers to reads
    x-straybit-crc32c:  the checksum of method, target and range (in a reply also the status),
                        record and body, in both directions, if `content-checksum` is on

With `content-checksum` on, a leg without a valid checksum is refused.
`RemoteReplica` sends legs, and `LegService` answers them.
"""

from __future__ import annotations

import asyncio
import base64
import sys
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from dataclasses import dataclass
from urllib.parse import quote

import google_crc32c
import msgspec
from aiohttp import web

from straybit_nodes.http1 import HttpError, HttpReply, Request, talk
from straybit_nodes.storage.answers import S3Reply
from straybit_nodes.storage.body import read_raw
from straybit_nodes.storage.errors import Refused, S3Error
from straybit_nodes.storage.listing import MAX_KEYS, Batch
from straybit_nodes.storage.parts import home, is_parts, split_part_key, stored_name
from straybit_nodes.storage.record import Record, decode_record
from straybit_nodes.storage.region import StorageRegion
from straybit_nodes.storage.replica import LocalReplica, ReplicaError, StaleVersionError
from straybit_nodes.storage.request import MAX_BODY, parse_number, parse_range, parse_target
from straybit_nodes.topology import ServiceKind

_BATCH = msgspec.json.Decoder(Batch)
_RECORDS = msgspec.json.Decoder(tuple[Record, ...])

TOKEN_HEADER = "x-straybit-replica"
RECORD_HEADER = "x-straybit-record"
CRC_HEADER = "x-straybit-crc32c"


@dataclass(eq=False)
class RemoteReplica:
    """Another storage node of `region`, reached by legs. Implements `Replica`.

    `checksums` enables `content-checksum`;
    `on_damage` is called with (method, target, why) for a reply that fails it.
    """

    node: str
    region: StorageRegion
    token: str
    checksums: bool
    on_damage: Callable[[str, str, str], None]

    async def put(self, record: Record, data: bytes) -> None:
        """See Replica."""
        method = "DELETE" if record.deleted else "PUT"
        async with self._leg(
            method, target_of(record.bucket, record.key), pack_record(record), data
        ) as reply:
            if reply.status == 409:
                raise StaleVersionError(
                    unpack_record(reply.header(RECORD_HEADER), record.bucket, record.key).stamp
                )

    async def find(self, bucket: str, key: str) -> Record | None:
        """See Replica."""
        async with self._leg("HEAD", target_of(bucket, key)) as reply:
            return _record(reply, bucket, key)

    async def fetch(
        self, bucket: str, key: str, span: range | None = None
    ) -> tuple[Record, bytes] | None:
        """See Replica."""
        text = f"bytes={span.start}-{span.stop - 1}" if span is not None else ""
        async with self._leg("GET", target_of(bucket, key), span=text) as reply:
            record = _record(reply, bucket, key)
            return None if record is None else (record, reply.body)

    async def scan(
        self, bucket: str, prefix: str, after: str, limit: int, *, partial: bool = False
    ) -> Batch:
        """See Replica."""
        kind = "uploads" if is_parts(bucket) else "list-type=2"
        query = (
            f"?{kind}&prefix={quote(prefix, safe='')}&start-after="
            f"{quote(after, safe='')}&max-keys={limit}"
        )
        query += "&partial" if partial else ""
        async with self._leg("GET", target_of(home(bucket, "")[0], "") + query) as reply:
            return _BATCH.decode(reply.body)

    async def buckets(self) -> tuple[Record, ...]:
        """See Replica."""
        async with self._leg("GET", "/") as reply:
            return _RECORDS.decode(reply.body)

    @asynccontextmanager
    async def _leg(
        self, method: str, target: str, record: str = "", body: bytes = b"", span: str = ""
    ) -> AsyncIterator[HttpReply]:
        """Send one request and yield its reply.

        The block raises ValueError if it cannot read the reply.
        Raises ReplicaError unless the reply is valid and its status is 2xx, 404 or 409.
        """
        subject = f"{method} {target}{span}"
        try:
            async with self.region.place(self.node) as address:
                stream = await self.region.dials.connect(address, ServiceKind.STORAGE)
                crc = leg_crc(subject, record, body) if self.checksums else ""
                own = (("Host", self.node), (TOKEN_HEADER, self.token))
                optional = ((RECORD_HEADER, record), (CRC_HEADER, crc), ("Range", span))
                headers = (*own, *((name, value) for name, value in optional if value))
                reply = await talk(stream, Request(method, target, headers, body), 2 * MAX_BODY)
        except (OSError, HttpError) as error:
            raise self._report_failure(str(error) or type(error).__name__) from error
        except asyncio.CancelledError:
            self._report_failure("no answer in time")
            raise
        if reply.status not in {404, 409} and not 200 <= reply.status < 300:
            raise self._report_failure(f"{method} was answered {reply.status}")
        right = leg_crc(f"{reply.status} {subject}", reply.header(RECORD_HEADER), reply.body)
        if self.checksums and reply.header(CRC_HEADER) != right:
            why = f"the reply of {self.node} does not have its checksum"
            self.on_damage(method, target, why)
            raise self._report_failure(why)
        try:
            yield reply
        except (ValueError, msgspec.DecodeError) as error:
            raise self._report_failure(f"the reply cannot be read: {error}") from error

    def _report_failure(self, why: str) -> ReplicaError:
        self.region.report_failure(self.node, why)
        return ReplicaError(f"{self.node}: {why}")


@dataclass(eq=False)
class LegService:
    """Answers the legs of other nodes from this node's own store.

    `checksums` enables `content-checksum`.
    """

    local: LocalReplica
    checksums: bool

    async def answer(self, request: web.BaseRequest, hold: Callable[[int], None]) -> S3Reply:
        """Answer one leg; `hold` is called with the size of data before it is read.

        Raises Refused, S3Error.
        """
        method, headers = request.method, request.headers
        body = await read_raw(request, hold, MAX_BODY) if method == "PUT" else b""
        record, span = headers.get(RECORD_HEADER, ""), headers.get("range", "")
        subject = f"{method} {request.raw_path}{span}"
        if self.checksums and headers.get(CRC_HEADER) != leg_crc(subject, record, body):
            message = "The request from the other node does not match its checksum."
            raise Refused("BadDigest", message, algorithm="crc32c")
        named, key, query = parse_target(request.raw_path)
        bucket, key = stored_name(named, key, query)
        try:
            if method in {"PUT", "DELETE"}:
                reply = await self._put(unpack_record(record, bucket, key), body)
            elif method == "GET" and key:
                reply = await self._fetch(bucket, key, parse_range(span, sys.maxsize), hold)
            else:
                reply = await self._read(method, bucket, key, query)
        except ValueError as error:
            raise S3Error("InvalidRequest", f"The leg's record is refused: {error}") from error
        except OSError as error:
            raise S3Error("InternalError", str(error)) from error
        if self.checksums:
            crc = leg_crc(
                f"{reply.status} {subject}", reply.headers.get(RECORD_HEADER, ""), reply.body
            )
            return S3Reply(reply.status, {**reply.headers, CRC_HEADER: crc}, reply.body)
        return reply

    async def _put(self, record: Record, body: bytes) -> S3Reply:
        try:
            await self.local.put(record, body)
        except StaleVersionError:
            return _reply(409, await self.local.find(record.bucket, record.key))
        return S3Reply(200)

    async def _fetch(
        self, bucket: str, key: str, span: range | None, hold: Callable[[int], None]
    ) -> S3Reply:
        record = await self.local.find(bucket, key)
        if record is not None:
            hold(record.size if span is None else min(record.size, len(span)))
        got = await self.local.fetch(bucket, key, span)
        return S3Reply(404) if got is None else _reply(200, *got)

    async def _read(self, method: str, bucket: str, key: str, query: Mapping[str, str]) -> S3Reply:
        if not bucket:
            return S3Reply(200, body=msgspec.json.encode(await self.local.buckets()))
        if method == "GET":
            limit = parse_number("max-keys", query.get("max-keys", ""), MAX_KEYS)
            prefix, after = query.get("prefix", ""), query.get("start-after", "")
            batch = await self.local.scan(bucket, prefix, after, limit, partial="partial" in query)
            return S3Reply(200, body=msgspec.json.encode(batch))
        if method == "HEAD":
            record = await self.local.find(bucket, key)
            return _reply(404 if record is None else 200, record)
        raise S3Error("MethodNotAllowed", f"No leg has the method {method}.")


def _reply(status: int, record: Record | None, body: bytes = b"") -> S3Reply:
    return S3Reply(status, {RECORD_HEADER: pack_record(record)} if record is not None else {}, body)


def _record(reply: HttpReply, bucket: str, key: str) -> Record | None:
    return None if reply.status == 404 else unpack_record(reply.header(RECORD_HEADER), bucket, key)


def target_of(bucket: str, key: str) -> str:
    """Return the request target of an object, part or bucket.

    All bytes except A-Z a-z 0-9 - . _ ~ / are quoted.
    """
    if is_parts(bucket):
        name, upload, number = split_part_key(key)
        return f"{target_of(home(bucket, key)[0], name)}?partNumber={number}&uploadId={upload}"
    return f"/{bucket}/{quote(key, safe='/')}" if key else f"/{bucket}"


def pack_record(record: Record) -> str:
    """Encode a record as the value of a header."""
    return base64.b64encode(msgspec.json.encode(record)).decode()


def unpack_record(text: str, bucket: str, key: str) -> Record:
    """Decode the record of an object from a header's value.

    Raises ValueError if it is invalid or another object's.
    """
    try:
        record = decode_record(base64.b64decode(text, validate=True))
    except msgspec.DecodeError as error:  # no ValueError in old versions of msgspec
        raise ValueError(str(error)) from None
    if (record.bucket, record.key) != (bucket, key):
        raise ValueError("it names another object than the request")
    if len(record.stamp) < 21 or not record.stamp[:20].isdigit():
        raise ValueError("it has no stamp")
    return record


def leg_crc(subject: str, record: str, body: bytes) -> str:
    """Return the checksum of a message between nodes.

    It is the CRC32C of subject, record and body, as 8 hex digits.
    `subject` is `METHOD TARGET` of a request, followed by its `Range`,
    and `STATUS METHOD TARGET` of its reply.
    Without it, a damaged target or status could make an existing object seem absent.
    """
    head = f"{subject}\n{record}\n".encode("utf-8", "surrogateescape")
    return f"{google_crc32c.extend(google_crc32c.value(head), body):08x}"
