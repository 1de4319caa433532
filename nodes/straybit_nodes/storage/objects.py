"""The operations on objects."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass

import msgspec

from straybit_nodes.storage.answers import (
    S3Reply,
    checksum_elements,
    copy_reply,
    http_date,
    xml_reply,
)
from straybit_nodes.storage.conditions import (
    WRITE_CONDITIONS,
    check_copy,
    check_write,
    not_modified,
    range_applies,
)
from straybit_nodes.storage.coordinator import Coordinator
from straybit_nodes.storage.digests import ALGORITHMS, compute, md5_hex
from straybit_nodes.storage.documents import NamedObject, parse_delete
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.metadata import (
    asked_checksum,
    checksum_headers,
    object_headers,
    stored_headers,
)
from straybit_nodes.storage.parts import parse_part_number
from straybit_nodes.storage.record import Record
from straybit_nodes.storage.request import (
    COPY_SOURCE,
    S3Call,
    check_key,
    check_version,
    parse_range,
    parse_target,
)

_DELETES_AT_ONCE = 8
"""Concurrent deletions of one DeleteObjects; each needs two places, and a node has only a few."""


@dataclass(eq=False)
class ObjectService:
    """Operations on objects. `checksums` enables `content-checksum`. All errors are S3Errors."""

    coordinator: Coordinator
    checksums: bool = True

    async def put_object(self, call: S3Call) -> S3Reply:
        """PutObject, or CopyObject if the headers name a source."""
        if COPY_SOURCE in call.headers:
            return await self._copy(call)
        kept = stored_headers(call.headers)
        await self.coordinator.need_bucket(call.bucket)
        await self._check_existing(call)
        record = await self.coordinator.write(
            _version(call, call.md5, kept, call.checksums), call.body
        )
        return S3Reply(200, {"ETag": f'"{record.etag}"', **checksum_headers(record)})

    async def get_object(self, call: S3Call) -> S3Reply:
        """GetObject, or one part of it if `partNumber` is given."""

        def wanted(record: Record) -> range | None:
            span = _describe(record, call)[1]
            call.hold(len(span or ()))
            return span

        got = await self.coordinator.fetch(call.bucket, call.key, wanted)
        if got is None:
            raise await self._missing_key_error(call.bucket)
        answer, span = _describe(got[0], call)
        if span is None:
            return answer
        return S3Reply(
            answer.status, {**answer.headers, **await _part_checksum(*got, call)}, got[1]
        )

    async def head_object(self, call: S3Call) -> S3Reply:
        """HeadObject."""
        answer, span = _describe(await self._require_object(call), call)
        return (
            answer
            if span is None
            else S3Reply(answer.status, {**answer.headers, "Content-Length": str(len(span))})
        )

    async def get_object_attributes(self, call: S3Call) -> S3Reply:
        """GetObjectAttributes."""
        record = await self._require_object(call)
        asked = {
            name.strip() for name in call.headers.get("x-amz-object-attributes", "").split(",")
        }
        whole = {
            name: value.partition("-")[0] for name, value in checksum_elements(record).items()
        }  # without -PARTS
        attributes = {
            "ETag": record.etag,
            "Checksum": {**whole, "ChecksumType": record.checksum_type} if whole else None,
            "ObjectParts": {"PartsCount": len(record.parts)} if record.parts else None,
            "StorageClass": "STANDARD",
            "ObjectSize": record.size,
        }
        shown = {name: value for name, value in attributes.items() if name in asked}
        return xml_reply(
            "GetObjectAttributesResponse", shown, headers={"Last-Modified": http_date(record.stamp)}
        )

    async def delete_object(self, call: S3Call) -> S3Reply:
        """DeleteObject; deleting a missing object is not an error."""
        await self.coordinator.need_bucket(call.bucket)
        await self._check_existing(call)
        await self._delete(call, call.key)
        return S3Reply(204)

    async def delete_objects(self, call: S3Call) -> S3Reply:
        """DeleteObjects: delete each key independently, and list the failures in the answer."""
        items, quiet = await asyncio.to_thread(parse_delete, call.body)
        await self.coordinator.need_bucket(call.bucket)
        slots = asyncio.Semaphore(_DELETES_AT_ONCE)
        results = await asyncio.gather(*(self._try_delete(slots, call, item) for item in items))
        return xml_reply(
            "DeleteResult", *(result for result in results if "Error" in result or not quiet)
        )

    async def _copy(self, call: S3Call) -> S3Reply:
        directive = call.headers.get("x-amz-metadata-directive", "COPY").upper()
        if directive not in {"COPY", "REPLACE"}:
            raise S3Error("InvalidArgument", "Unknown metadata directive.")
        await self.coordinator.need_bucket(call.bucket)
        source, data = await self._fetch_source(call)
        if directive == "COPY" and (source.bucket, source.key) == (call.bucket, call.key):
            raise S3Error(
                "InvalidRequest",
                "This copy request is illegal because it is trying to copy an object to itself "
                "without changing "
                "the object's metadata, storage class, "
                "website redirect location or encryption attributes.",
            )
        await self._check_existing(call)
        kept = stored_headers(call.headers)
        asked = parse_algorithm(call.headers)
        algorithms = [asked] if asked else list(source.checksums)
        checksums = {name: await asyncio.to_thread(compute, name, data) for name in algorithms}
        headers = source.headers if directive == "COPY" else kept
        version = _version(call, await asyncio.to_thread(md5_hex, data), headers, checksums)
        return copy_reply("CopyObjectResult", await self.coordinator.write(version, data))

    async def _try_delete(
        self, slots: asyncio.Semaphore, call: S3Call, item: NamedObject
    ) -> dict[str, object]:
        """Delete one key of DeleteObjects, and return its element of the answer."""
        named = {"Key": item.key, "VersionId": item.version or None}
        try:
            check_key(item.key)
            check_version(item.version or "null")
            async with slots:
                if item.etag:
                    check_write(
                        await self.coordinator.find(call.bucket, item.key), {"if-match": item.etag}
                    )
                await self._delete(call, item.key)
        except S3Error as error:
            return {"Error": {**named, "Code": error.code, "Message": error}}
        return {"Deleted": named}

    async def _delete(self, call: S3Call, key: str) -> None:
        await self.coordinator.write(
            Record(bucket=call.bucket, key=key, stamp=call.stamp, deleted=True)
        )

    async def _require_object(self, call: S3Call) -> Record:
        record = await self.coordinator.find(call.bucket, call.key)
        if record is None:
            raise await self._missing_key_error(call.bucket)
        return record

    async def _fetch_source(self, call: S3Call) -> tuple[Record, bytes]:
        """Return the source object of a copy, if it meets the conditions in the headers.

        Raises S3Error InvalidArgument, NoSuchBucket, NoSuchKey, NoSuchVersion,
        PreconditionFailed, SlowDown.
        """
        source = call.headers[COPY_SOURCE]
        bucket, key, query = parse_target("/" + source.removeprefix("/"))
        if not bucket or not key:
            raise S3Error(
                "InvalidArgument",
                "Copy Source must mention the source bucket and key: sourcebucket/sourcekey",
            )
        check_version(query.get("versionId", "null"))

        def wanted(record: Record) -> range:
            check_copy(record, call.headers)
            call.hold(record.size)
            return range(record.size)

        got = await self.coordinator.fetch(bucket, key, wanted)
        if got is None:
            raise await self._missing_key_error(bucket)
        return got

    async def _check_existing(self, call: S3Call) -> None:
        """Check the conditions of a write against the existing version.

        Raises the same errors as `check_write`.
        """
        if any(name in call.headers for name in WRITE_CONDITIONS):
            record = await self.coordinator.find(call.bucket, call.key)
            if record is None or record.stamp != call.stamp:  # else another coordinator wrote it
                check_write(record, call.headers)

    async def _missing_key_error(self, bucket: str) -> S3Error:
        """Return the error for a missing key.

        Raises S3Error NoSuchBucket if the bucket is missing as well.
        """
        await self.coordinator.need_bucket(bucket)
        return S3Error("NoSuchKey", "The specified key does not exist.")


def _version(call: S3Call, etag: str, headers: dict[str, str], checksums: dict[str, str]) -> Record:
    return Record(
        bucket=call.bucket,
        key=call.key,
        stamp=call.stamp,
        etag=etag,
        headers=headers,
        checksums=checksums,
    )


def _describe(record: Record, call: S3Call) -> tuple[S3Reply, range | None]:
    """Return the reply to a read without its body, and the byte range of the body.

    The range is None if there is no body.
    """
    headers = object_headers(record, call.query)
    if not_modified(record, call.headers):
        return S3Reply(
            304, {name: value for name, value in headers.items() if name != "Content-Type"}
        ), None
    span = (
        parse_range(call.headers.get("range"), record.size)
        if range_applies(record, call.headers)
        else None
    )
    if "partNumber" in call.query:
        if span is not None:
            raise S3Error(
                "InvalidRequest", "Cannot specify both Range header and partNumber query parameter."
            )
        span = _part_range(record, parse_part_number(call.query))
        headers |= {"x-amz-mp-parts-count": str(len(record.parts))} if record.parts else {}
    if span is None:
        return S3Reply(200, {**headers, **asked_checksum(record, call.headers)}), range(record.size)
    headers |= (
        {"Content-Range": f"bytes {span.start}-{span.stop - 1}/{record.size}"} if span else {}
    )
    return S3Reply(206, headers), span


async def _part_checksum(record: Record, data: bytes, call: S3Call) -> dict[str, str]:
    """Return the checksum of one part with the content `data`, if the client requests it."""
    if "partNumber" not in call.query or not asked_checksum(record, call.headers):
        return {}
    checksums = {name: await asyncio.to_thread(compute, name, data) for name in record.checksums}
    return asked_checksum(msgspec.structs.replace(record, checksums=checksums), call.headers)


def _part_range(record: Record, number: int) -> range:
    """Return the range of a part in its object.

    An object that was not uploaded in parts has a single part.
    """
    sizes = record.parts or (record.size,)
    if number > len(sizes):
        raise S3Error("InvalidPartNumber", "The requested partnumber is not satisfiable")
    first = sum(sizes[: number - 1])
    return range(first, first + sizes[number - 1])


def parse_algorithm(headers: Mapping[str, str]) -> str:
    """Return the algorithm in `x-amz-checksum-algorithm`, or "" if there is none.

    Raises S3Error InvalidRequest.
    """
    name = headers.get("x-amz-checksum-algorithm", "").lower()
    if name and name not in ALGORITHMS:
        raise S3Error(
            "InvalidRequest",
            f"Checksum algorithm provided is unsupported; use one of {', '.join(ALGORITHMS)}.",
        )
    return name
