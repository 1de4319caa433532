"""Answers to S3 calls, and the values that several of them contain."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from email.utils import formatdate
from urllib.parse import quote

import msgspec

from straybit_nodes.storage.record import Record, stamp_time_s
from straybit_nodes.storage.xml import document

OWNER = {"ID": "straybit", "DisplayName": "straybit"}
"""The owner shown in all answers, since there are no accounts."""


class S3Reply(msgspec.Struct, frozen=True):
    """A reply, without the headers that the node adds to every one."""

    status: int
    headers: dict[str, str] = {}
    body: bytes = b""


def xml_reply(name: str, *contents: Mapping[str, object], headers: Mapping[str, str] | None = None) -> S3Reply:
    """Return a successful reply whose body is the `document` with this name and these contents."""
    return S3Reply(200, {"Content-Type": "application/xml", **(headers or {})}, document(name, *contents))


def copy_reply(name: str, record: Record) -> S3Reply:
    """Return the answer to CopyObject (`CopyObjectResult`) or UploadPartCopy (`CopyPartResult`)."""
    copied = {"LastModified": iso_date(record.stamp), "ETag": f'"{record.etag}"'}
    return xml_reply(name, copied, checksum_elements(record))


def checksum_elements(record: Record) -> dict[str, str]:
    """Return the stored checksum as an element of a document, if there is one."""
    return {f"Checksum{name.upper()}": value for name, value in record.checksums.items()}


def key_encoder(query: Mapping[str, str]) -> Callable[[str], str]:
    """Return the function that encodes the keys and prefixes of a list as the client requests."""
    return quote if query.get("encoding-type") == "url" else str


def http_date(stamp: str) -> str:
    """Return the time of a version in the format of Last-Modified."""
    return formatdate(stamp_time_s(stamp), usegmt=True)


def iso_date(stamp: str) -> str:
    """Return the time of a version in the format of lists."""
    return datetime.fromtimestamp(stamp_time_s(stamp), UTC).strftime("%Y-%m-%dT%H:%M:%S.000Z")
