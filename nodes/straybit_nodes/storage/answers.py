"""Answers to S3 calls, and their XML bodies."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import UTC, datetime
from email.utils import formatdate
from urllib.parse import quote

import msgspec

from straybit_nodes.storage.documents import NamedObject
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.listing import ListQuery, Page, Summary
from straybit_nodes.storage.record import Record, stamp_time_s
from straybit_nodes.storage.xml import document

XML = {"Content-Type": "application/xml"}
OWNER = {"ID": "straybit", "DisplayName": "straybit"}
"""The owner shown in all answers, since there are no accounts."""
_OWNED = {"Initiator": OWNER, "Owner": OWNER, "StorageClass": "STANDARD"}


class S3Reply(msgspec.Struct, frozen=True):
    """A reply. `length` is the Content-Length if it differs from the size of the body (HEAD)."""

    status: int
    headers: dict[str, str] = {}
    body: bytes = b""
    length: int | None = None


def buckets_xml(buckets: Iterable[Record]) -> bytes:
    """Return the answer to ListBuckets."""
    items = [{"Name": bucket.bucket, "CreationDate": iso_date(bucket.stamp)} for bucket in buckets]
    return document("ListAllMyBucketsResult", {"Owner": OWNER, "Buckets": {"Bucket": items}})


def copy_xml(name: str, record: Record) -> bytes:
    """Return the answer to CopyObject (`CopyObjectResult`) or UploadPartCopy (`CopyPartResult`)."""
    copied = {"LastModified": iso_date(record.stamp), "ETag": f'"{record.etag}"'}
    return document(name, copied, _checksums(record))


def attributes_xml(record: Record, asked: Collection[str]) -> bytes:
    """Return the answer to GetObjectAttributes, with the requested attributes of an object."""
    whole = {name: value.partition("-")[0] for name, value in _checksums(record).items()}  # without the number of parts
    attributes = {
        "ETag": record.etag,
        "Checksum": {**whole, "ChecksumType": record.checksum_type} if whole else None,
        "ObjectParts": {"PartsCount": len(record.parts)} if record.parts else None,
        "StorageClass": "STANDARD",
        "ObjectSize": record.size,
    }
    return document("GetObjectAttributesResponse", {name: attributes[name] for name in attributes if name in asked})


def delete_xml(results: Iterable[tuple[NamedObject, S3Error | None]], *, quiet: bool) -> bytes:
    """Return the answer to DeleteObjects, given each key and the error if it could not be deleted."""
    return document("DeleteResult", *(_delete_result(*result) for result in results if result[1] or not quiet))


def upload_xml(bucket: str, key: str, upload: str) -> bytes:
    """Return the answer to CreateMultipartUpload."""
    return document("InitiateMultipartUploadResult", {"Bucket": bucket, "Key": key, "UploadId": upload})


def complete_xml(bucket: str, key: str, record: Record) -> bytes:
    """Return the answer to CompleteMultipartUpload."""
    place = {"Location": f"/{bucket}/{quote(key)}", "Bucket": bucket, "Key": key, "ETag": f'"{record.etag}"'}
    kind = record.checksum_type if record.checksums else None
    return document("CompleteMultipartUploadResult", place, _checksums(record), {"ChecksumType": kind})


def parts_xml(bucket: str, key: str, upload: str, *, parts: Mapping[int, Summary], limit: int, marker: int) -> bytes:
    """Return the answer to ListParts: at most `limit` of `parts`, which begin after the part number `marker`."""
    shown = [
        {"PartNumber": number, "LastModified": iso_date(part.stamp), "ETag": f'"{part.etag}"', "Size": part.size}
        for number, part in [*parts.items()][:limit]
    ]
    named = {"Bucket": bucket, "Key": key, "UploadId": upload, **_OWNED}
    page = {
        "PartNumberMarker": marker,
        "NextPartNumberMarker": shown[-1]["PartNumber"] if shown else 0,
        "MaxParts": limit,
        "IsTruncated": len(parts) > limit,
    }
    return document("ListPartsResult", named, page, {"Part": shown})


def uploads_xml(bucket: str, query: Mapping[str, str], uploads: Sequence[tuple[str, str, str]], limit: int) -> bytes:
    """Return the answer to ListMultipartUploads: at most `limit` of `uploads`, which begin after the markers.

    Each upload is (key, id, stamp).
    """
    write = quote if query.get("encoding-type") == "url" else str
    shown = uploads[:limit]
    last = shown[-1] if shown and len(uploads) > limit else None
    head = {
        "Bucket": bucket,
        "KeyMarker": write(query.get("key-marker", "")),
        "UploadIdMarker": query.get("upload-id-marker", ""),
        "NextKeyMarker": write(last[0]) if last else None,
        "NextUploadIdMarker": last[1] if last else None,
        "Prefix": write(query.get("prefix", "")),
        "EncodingType": "url" if write is quote else None,
        "MaxUploads": limit,
        "IsTruncated": len(uploads) > limit,
    }
    items = [
        {"Key": write(key), "UploadId": upload, **_OWNED, "Initiated": iso_date(stamp)} for key, upload, stamp in shown
    ]
    return document("ListMultipartUploadsResult", head, {"Upload": items})


def list_xml(bucket: str, query: ListQuery, page: Page) -> bytes:
    """Return the answer to ListObjectsV2."""
    markers = {
        "KeyCount": len(page.contents) + len(page.prefixes),
        "ContinuationToken": query.token or None,
        "StartAfter": query.written(query.start_after) or None,
        "NextContinuationToken": page.next_token or None,
    }
    owner = OWNER if query.owner else None
    return _list("ListBucketResult", bucket, query, page, markers, "Contents", Owner=owner)


def list_v1_xml(bucket: str, query: ListQuery, page: Page) -> bytes:
    """Return the answer to ListObjects, which clients used before 2016. It has NextMarker whenever there is more."""
    markers = {"Marker": query.written(query.start_after), "NextMarker": query.written(page.next_marker) or None}
    return _list("ListBucketResult", bucket, query, page, markers, "Contents", Owner=OWNER)


def versions_xml(bucket: str, query: ListQuery, page: Page) -> bytes:
    """Return the answer to ListObjectVersions for an unversioned bucket, in which every version is `null`."""
    markers = {
        "KeyMarker": query.written(query.start_after),
        "VersionIdMarker": "",
        "NextKeyMarker": query.written(page.next_marker) if page.next_token else None,
        "NextVersionIdMarker": "null" if page.next_token else None,
    }
    version = {"VersionId": "null", "IsLatest": True, "Owner": OWNER}
    return _list("ListVersionsResult", bucket, query, page, markers, "Version", **version)


def _list(
    root: str, bucket: str, query: ListQuery, page: Page, markers: Mapping[str, object], item: str, **values: object
) -> bytes:
    """Return one of the three formats of a page; `values` are added to the common elements of each `item`."""
    head = {
        "Name": bucket,
        "Prefix": query.written(query.prefix),
        "MaxKeys": query.max_keys,
        "Delimiter": query.written(query.delimiter) or None,
        "EncodingType": "url" if query.url_encoding else None,
        "IsTruncated": bool(page.next_token),
    }
    items = [
        {
            "Key": query.written(summary.key),
            "LastModified": iso_date(summary.stamp),
            "ETag": f'"{summary.etag}"',
            "Size": summary.size,
            "StorageClass": "STANDARD",
            **values,
        }
        for summary in page.contents
    ]
    prefixes = [{"Prefix": query.written(prefix)} for prefix in page.prefixes]
    return document(root, head, markers, {item: items, "CommonPrefixes": prefixes})


def http_date(stamp: str) -> str:
    """Return the time of a version in the format of Last-Modified."""
    return formatdate(stamp_time_s(stamp), usegmt=True)


def iso_date(stamp: str) -> str:
    """Return the time of a version in the format of lists."""
    return datetime.fromtimestamp(stamp_time_s(stamp), UTC).strftime("%Y-%m-%dT%H:%M:%S.000Z")


def _checksums(record: Record) -> dict[str, str]:
    return {f"Checksum{name.upper()}": value for name, value in record.checksums.items()}


def _delete_result(item: NamedObject, error: S3Error | None) -> dict[str, object]:
    named = {"Key": item.key, "VersionId": item.version or None}
    return {"Error": {**named, "Code": error.code, "Message": error}} if error else {"Deleted": named}
