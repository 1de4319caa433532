"""Answers requests from other storage nodes."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping

import msgspec

from straybit_nodes.storage.answers import S3Reply
from straybit_nodes.storage.errors import Refused, S3Error
from straybit_nodes.storage.legs import CRC_HEADER, RECORD_HEADER, leg_crc, pack_record, unpack_record
from straybit_nodes.storage.parts import stored_name
from straybit_nodes.storage.record import Record
from straybit_nodes.storage.replica import LocalReplica, StaleVersionError
from straybit_nodes.storage.request import parse_number, parse_range, parse_target

_SCAN_LIMIT = 1000


class ReplicaService:
    """Answers requests of other nodes from this node's own store. `checksums` enables `content-checksum`.

    Raises Refused, S3Error.
    """

    def __init__(self, local: LocalReplica, *, checksums: bool) -> None:
        self._local = local
        self._checksums = checksums

    async def handle(
        self, method: str, target: str, headers: Mapping[str, str], body: bytes, *, hold: Callable[[int], None]
    ) -> S3Reply:
        """Answer one request with this method and raw target; `headers` must be looked up in lower case.

        `hold` is called with the size of the data before it is read.
        """
        text = headers.get(RECORD_HEADER, "")
        subject = f"{method} {target}{headers.get('range', '')}"
        if self._checksums and headers.get(CRC_HEADER) != leg_crc(subject, text, body):
            raise Refused("BadDigest", "The leg does not have its checksum.")
        named, key, query = parse_target(target)
        bucket, key = stored_name(named, key, query)
        try:
            if method in {"PUT", "DELETE"}:
                answer = await self._put(unpack_record(text, bucket, key), body)
            elif method == "GET" and key:
                answer = await self._fetch(bucket, key, headers.get("range"), hold)
            else:
                answer = await self._read(method, bucket, key, query)
            return self._add_checksum(answer, subject)
        except ValueError as error:
            raise S3Error("InvalidRequest", f"The leg's record is refused: {error}") from error
        except OSError as error:
            raise S3Error("InternalError", str(error)) from error

    async def _put(self, record: Record, body: bytes) -> S3Reply:
        try:
            await self._local.put(record, body)
        except StaleVersionError:
            return _answer(await self._local.find(record.bucket, record.key), status=409)
        return S3Reply(200)

    async def _fetch(self, bucket: str, key: str, span: str | None, hold: Callable[[int], None]) -> S3Reply:
        record = await self._local.find(bucket, key)
        wanted = parse_range(span, sys.maxsize)
        if record is not None:
            hold(record.size if wanted is None else min(record.size, len(wanted)))
        got = await self._local.fetch(bucket, key, wanted)
        return _answer(status=404) if got is None else _answer(got[0], body=got[1])

    async def _read(self, method: str, bucket: str, key: str, query: Mapping[str, str]) -> S3Reply:
        local = self._local
        if not bucket:
            return _answer(body=msgspec.json.encode(await local.buckets()))
        if not key and method == "GET":
            limit = parse_number("max-keys", query.get("max-keys", ""), _SCAN_LIMIT)
            prefix, after = query.get("prefix", ""), query.get("start-after", "")
            batch = await local.scan(bucket, prefix, after, limit, partial="partial" in query)
            return _answer(body=msgspec.json.encode(batch))
        if method == "HEAD":
            record = await local.find(bucket, key)
            return _answer(record, status=404 if record is None else 200)
        raise S3Error("MethodNotAllowed", f"No leg has the method {method}.")

    def _add_checksum(self, answer: S3Reply, subject: str) -> S3Reply:
        if not self._checksums:
            return answer
        crc = leg_crc(f"{answer.status} {subject}", answer.headers.get(RECORD_HEADER, ""), answer.body)
        return S3Reply(answer.status, {**answer.headers, CRC_HEADER: crc}, answer.body)


def _answer(record: Record | None = None, *, status: int = 200, body: bytes = b"") -> S3Reply:
    return S3Reply(status, {RECORD_HEADER: pack_record(record)} if record is not None else {}, body)
