"""The operations on multipart uploads.

Theory of operation.
An upload is a record stored beside the objects (see `parts`);
its parts are records with the same name and a number.
The upload's record has the stamp of its bucket as its ETag,
so if a bucket is deleted and created again,
the new bucket does not have the uploads of the old one.
A completion compares every part with the client's list, joins the parts,
and writes one object like a PUT:
the object is either complete or absent, and bit N of the object is bit N of its file.
Then a delete marker replaces the upload's record,
and each holder that receives it deletes the parts.
If a completion is repeated because its answer was lost, it finds the object by its ETag,
which depends on the parts.
"""

from __future__ import annotations

import asyncio
import base64
from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import quote

from straybit_nodes import machine
from straybit_nodes.storage.answers import (
    OWNER,
    S3Reply,
    checksum_elements,
    copy_reply,
    iso_date,
    key_encoder,
    xml_reply,
)
from straybit_nodes.storage.digests import PREFIX, compute, md5_hex
from straybit_nodes.storage.documents import NamedPart, parse_complete
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.listing import ListQuery, Summary, parse_limit
from straybit_nodes.storage.metadata import checksum_headers, stored_headers
from straybit_nodes.storage.objects import ObjectService, parse_algorithm
from straybit_nodes.storage.parts import (
    MAX_PARTS,
    parse_part_number,
    part_key,
    parts_bucket,
    split_part_key,
    stored_name,
)
from straybit_nodes.storage.record import Record
from straybit_nodes.storage.request import (
    COPY_SOURCE,
    MAX_BODY,
    S3Call,
    check_size,
    parse_number,
    parse_range,
)

MIN_PART = 5 * 1024 * 1024
"""Minimum size in bytes of all parts but the last (S3 User Guide,
"Amazon S3 multipart upload limits").
"""
_ALGORITHM = f"{PREFIX}algorithm"
_TYPE = f"{PREFIX}type"
_OWNED = {"Initiator": OWNER, "Owner": OWNER, "StorageClass": "STANDARD"}
_KINDS = {
    "crc64nvme": {"FULL_OBJECT"},
    "sha1": {"COMPOSITE"},
    "sha256": {"COMPOSITE"},
    "sha512": {"COMPOSITE"},
}
"""The checksum types of algorithms that do not have both."""


class UploadService(ObjectService):
    """Adds the operations on uploads to those on objects."""

    async def create_multipart_upload(self, call: S3Call) -> S3Reply:
        """CreateMultipartUpload."""
        kept = stored_headers(call.headers) | _checksum_kind(call.headers)
        bucket = await self.coordinator.need_bucket(call.bucket)
        upload = machine.token_hex(16)
        await self._put(call, upload, 0, stamp="", etag=bucket.stamp, headers=kept)
        told = {name: kept[name] for name in (_ALGORITHM, _TYPE) if name in kept}
        named = {"Bucket": call.bucket, "Key": call.key, "UploadId": upload}
        return xml_reply("InitiateMultipartUploadResult", named, headers=told)

    async def upload_part(self, call: S3Call) -> S3Reply:
        """UploadPart, or UploadPartCopy if the headers name a source."""
        upload = call.query["uploadId"]
        number = parse_part_number(call.query)
        begun = await self._require_upload(call)
        if COPY_SOURCE in call.headers:
            return await self._copy_part(call, begun, number)
        needed = self._part_algorithm(begun)
        if needed and needed not in call.checksums:
            sent = next(iter(call.checksums), "null")
            raise S3Error(
                "InvalidRequest",
                (
                    "Checksum Type mismatch occurred, expected checksum Type: "
                    f"{needed}, actual checksum Type: {sent}"
                ),
            )
        record = await self._put(
            call, upload, number, call.body, etag=call.md5, checksums=call.checksums
        )
        checksums = {PREFIX + name: value for name, value in record.checksums.items()}
        return S3Reply(200, {"ETag": f'"{record.etag}"', **checksums})

    async def list_parts(self, call: S3Call) -> S3Reply:
        """ListParts."""
        await self._require_upload(call)
        marker = parse_number(
            "part-number-marker", call.query.get("part-number-marker") or "0", MAX_PARTS
        )
        limit = parse_limit(call.query, "max-parts")
        upload = call.query["uploadId"]
        found = await self._scan(call, prefix=part_key(call.key, upload, 0)[:-5])
        parts = {number: item for item in found if (number := split_part_key(item.key)[2]) > marker}
        shown = [
            {
                "PartNumber": number,
                "LastModified": iso_date(part.stamp),
                "ETag": f'"{part.etag}"',
                "Size": part.size,
            }
            for number, part in [*parts.items()][:limit]
        ]
        named = {"Bucket": call.bucket, "Key": call.key, "UploadId": upload, **_OWNED}
        page = {
            "PartNumberMarker": marker,
            "NextPartNumberMarker": shown[-1]["PartNumber"] if shown else 0,
            "MaxParts": limit,
            "IsTruncated": len(parts) > limit,
        }
        return xml_reply("ListPartsResult", named, page, {"Part": shown})

    async def list_multipart_uploads(self, call: S3Call) -> S3Reply:
        """ListMultipartUploads, sorted by key and upload.

        Uploads beyond the first 10,000 or so parts are not listed.
        """
        if call.query.get("delimiter"):
            raise S3Error(
                "NotImplemented", "This server does not offer a delimiter on a list of uploads."
            )
        bucket = await self.coordinator.need_bucket(call.bucket)
        limit = parse_limit(call.query, "max-uploads")
        found = await self._scan(call, call.query.get("prefix", ""))
        named = (
            (split_part_key(item.key), item.stamp) for item in found if item.etag >= bucket.stamp
        )
        uploads = sorted(
            (key, upload, stamp) for (key, upload, number), stamp in named if number == 0
        )
        after = (call.query.get("key-marker", ""), call.query.get("upload-id-marker", "") or "~")
        behind = [upload for upload in uploads if not after[0] or upload[:2] > after]
        return _uploads_reply(call, behind, limit)

    async def complete_multipart_upload(self, call: S3Call) -> S3Reply:
        """CompleteMultipartUpload."""
        named = await asyncio.to_thread(parse_complete, call.body)
        begun = await self._find(call)
        record = await (
            self._find_completed(call, named)
            if begun is None
            else self._complete(call, begun, named)
        )
        place = {
            "Location": f"/{call.bucket}/{quote(call.key)}",
            "Bucket": call.bucket,
            "Key": call.key,
        }
        kind = record.checksum_type if record.checksums else None
        digests = {"ETag": f'"{record.etag}"', **checksum_elements(record), "ChecksumType": kind}
        return xml_reply(
            "CompleteMultipartUploadResult", place, digests, headers=checksum_headers(record)
        )

    async def _complete(self, call: S3Call, begun: Record, named: Sequence[NamedPart]) -> Record:
        """Join the named parts into an object, end the upload, and return the object's record."""
        await self._check_existing(call)
        needed = self._part_algorithm(begun)
        if lacking := [part.number for part in named if needed and needed not in part.checksums]:
            raise S3Error(
                "InvalidRequest",
                f"The upload was created using a {needed} checksum. "
                "The complete request must include the checksum "
                f"for each part. It was missing for part {lacking[0]} in the request.",
            )
        parts = await self._fetch_parts(call, named)
        data = b"".join(body for _, body in parts)
        records = [record for record, _ in parts]
        record = Record(
            bucket=call.bucket,
            key=call.key,
            stamp=call.stamp,
            parts=tuple(part.size for part in records),
            etag=_joint_etag(named),
            headers={
                name: value
                for name, value in begun.headers.items()
                if name not in {_ALGORITHM, _TYPE}
            },
            checksums=await asyncio.to_thread(self._object_checksums, call, begun, data, records),
            composite=bool(needed),
        )
        record = await self.coordinator.write(record, data)
        await self._end(call)
        return record

    async def abort_multipart_upload(self, call: S3Call) -> S3Reply:
        """AbortMultipartUpload."""
        await self._require_upload(call)
        await self._end(call)
        return S3Reply(204)

    async def _copy_part(self, call: S3Call, begun: Record, number: int) -> S3Reply:
        source, data = await self._fetch_source(call)
        if text := call.headers.get("x-amz-copy-source-range"):
            ranged = parse_range(text, source.size)
            if ranged is None or text != f"bytes={ranged.start}-{ranged.stop - 1}":
                raise S3Error(
                    "InvalidArgument",
                    "The x-amz-copy-source-range value must be of the form bytes=first-last",
                )
            data = data[ranged.start : ranged.stop]
        algorithm = self._algorithm(begun)
        checksums = (
            {algorithm: await asyncio.to_thread(compute, algorithm, data)} if algorithm else {}
        )
        etag = await asyncio.to_thread(md5_hex, data)
        kept = await self._put(
            call, call.query["uploadId"], number, data, etag=etag, checksums=checksums
        )
        return copy_reply("CopyPartResult", kept)

    async def _put(
        self,
        call: S3Call,
        upload: str,
        number: int,
        data: bytes = b"",
        **fields: Any,  # noqa: ANN401 - as Record
    ) -> Record:
        """Store a part, or the upload itself as number 0; `fields` are those of its record."""
        name = {
            "bucket": parts_bucket(call.bucket),
            "key": part_key(call.key, upload, number),
            "stamp": call.stamp,
        }
        return await self.coordinator.write(Record(**name | fields), data)

    async def _end(self, call: S3Call) -> None:
        await self._put(call, call.query["uploadId"], 0, stamp="", deleted=True)

    async def _find(self, call: S3Call) -> Record | None:
        bucket = await self.coordinator.need_bucket(call.bucket)
        name = stored_name(call.bucket, call.key, {"uploadId": call.query["uploadId"]})
        record = await self.coordinator.find(*name)
        return record if record is not None and record.etag >= bucket.stamp else None

    async def _require_upload(self, call: S3Call) -> Record:
        record = await self._find(call)
        if record is None:
            raise S3Error("NoSuchUpload", "The specified multipart upload does not exist.")
        return record

    async def _scan(self, call: S3Call, prefix: str) -> tuple[Summary, ...]:
        """Return the bucket's uploads and parts whose stored keys begin with `prefix`, in order."""
        page = await self.coordinator.page(
            parts_bucket(call.bucket), ListQuery(prefix, max_keys=MAX_PARTS + 1)
        )
        return page.contents

    async def _fetch_parts(
        self, call: S3Call, named: Sequence[NamedPart]
    ) -> list[tuple[Record, bytes]]:
        """Return the parts that the client named, with their data.

        Raises S3Error if they cannot be joined.
        """
        parts: list[tuple[Record, bytes]] = []

        def wanted(record: Record) -> range:
            check_size(record.size + sum(part.size for part, _ in parts), MAX_BODY)
            call.hold(2 * record.size)  # for the part, and for its share of the object
            return range(record.size)

        for part in named:
            name = part_key(call.key, call.query["uploadId"], part.number)
            got = await self.coordinator.fetch(parts_bucket(call.bucket), name, wanted)
            if (
                got is None
                or got[0].etag != part.etag
                or (self.checksums and _contradicts(part, got[0]))
            ):
                raise S3Error(
                    "InvalidPart",
                    f"Part {part.number} is missing, or its ETag or checksum differs.",
                )
            if parts and parts[-1][0].size < MIN_PART:
                raise S3Error(
                    "EntityTooSmall",
                    "Your proposed upload is smaller than the minimum allowed size",
                )
            parts.append(got)
        size = str(sum(part.size for part, _ in parts))
        if call.headers.get("x-amz-mp-object-size", size) != size:
            raise S3Error(
                "InvalidRequest",
                "The provided 'x-amz-mp-object-size' header does not match the upload's size.",
            )
        return parts

    def _algorithm(self, begun: Record) -> str:
        """Return the algorithm of an upload's checksum.

        Return "" if it has none or `content-checksum` is off.
        """
        return begun.headers.get(_ALGORITHM, "").lower() if self.checksums else ""

    def _part_algorithm(self, begun: Record) -> str:
        """Return the checksum algorithm that each part must use.

        Return "" if the upload has no composite checksum.
        """
        return self._algorithm(begun) if begun.headers.get(_TYPE) == "COMPOSITE" else ""

    def _object_checksums(
        self, call: S3Call, begun: Record, data: bytes, parts: Sequence[Record]
    ) -> dict[str, str]:
        """Return the checksum to store with the object. Raises S3Error BadDigest."""
        algorithm = self._algorithm(begun)
        if not algorithm:
            return {}
        value = (
            _composite_checksum(algorithm, parts)
            if self._part_algorithm(begun)
            else compute(algorithm, data)
        )
        told = call.headers.get(PREFIX + algorithm, value)
        if told != value and told != value.partition("-")[0]:
            raise S3Error(
                "BadDigest",
                f"The {algorithm.upper()} you specified did not match the calculated checksum.",
            )
        return {algorithm: value}

    async def _find_completed(self, call: S3Call, named: Sequence[NamedPart]) -> Record:
        """Return the object that an earlier completion with the same parts created."""
        record = await self.coordinator.find(call.bucket, call.key)
        if record is None or record.etag != _joint_etag(named):
            raise S3Error("NoSuchUpload", "The specified multipart upload does not exist.")
        return record


def _uploads_reply(call: S3Call, uploads: Sequence[tuple[str, str, str]], limit: int) -> S3Reply:
    """Return the answer to ListMultipartUploads, with at most `limit` of `uploads`.

    Each upload is a tuple (key, id, stamp).
    """
    encode = key_encoder(call.query)
    shown = uploads[:limit]
    last = shown[-1] if shown and len(uploads) > limit else None
    head = {
        "Bucket": call.bucket,
        "KeyMarker": encode(call.query.get("key-marker", "")),
        "UploadIdMarker": call.query.get("upload-id-marker", ""),
        "NextKeyMarker": encode(last[0]) if last else None,
        "NextUploadIdMarker": last[1] if last else None,
        "Prefix": encode(call.query.get("prefix", "")),
        "EncodingType": "url" if encode is quote else None,
        "MaxUploads": limit,
        "IsTruncated": len(uploads) > limit,
    }
    items = [
        {"Key": encode(key), "UploadId": upload, **_OWNED, "Initiated": iso_date(stamp)}
        for key, upload, stamp in shown
    ]
    return xml_reply("ListMultipartUploadsResult", head, {"Upload": items})


def _checksum_kind(headers: Mapping[str, str]) -> dict[str, str]:
    """Return the headers that specify an upload's checksum. Raises S3Error InvalidRequest."""
    algorithm = parse_algorithm(headers)
    kind = headers.get(_TYPE, "").upper()
    if not algorithm:
        if kind:
            raise S3Error(
                "InvalidRequest",
                "The x-amz-checksum-type header wants the x-amz-checksum-algorithm header.",
            )
        return {}
    kind = kind or ("FULL_OBJECT" if algorithm == "crc64nvme" else "COMPOSITE")
    if kind not in _KINDS.get(algorithm, {"COMPOSITE", "FULL_OBJECT"}):
        raise S3Error(
            "InvalidRequest",
            f"The {kind} checksum type cannot be used with the {algorithm} algorithm.",
        )
    return {_ALGORITHM: algorithm.upper(), _TYPE: kind}


def _contradicts(named: NamedPart, part: Record) -> bool:
    """Return whether the client names another checksum than the one stored with the part."""
    return any(part.checksums.get(name, value) != value for name, value in named.checksums.items())


def _joint_etag(parts: Sequence[NamedPart]) -> str:
    """Return the MD5 of the parts' MD5s and their count, or "" if an ETag is not an MD5."""
    try:
        joined = b"".join(bytes.fromhex(part.etag) for part in parts)
    except ValueError:
        return ""
    return f"{md5_hex(joined)}-{len(parts)}"


def _composite_checksum(algorithm: str, parts: Sequence[Record]) -> str:
    joined = b"".join(base64.b64decode(part.checksums[algorithm]) for part in parts)
    return f"{compute(algorithm, joined)}-{len(parts)}"
