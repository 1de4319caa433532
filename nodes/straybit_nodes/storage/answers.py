"""Answers to S3 calls, and the values that several of them contain."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from email.utils import formatdate
from urllib.parse import quote
from xml.sax.saxutils import escape

import msgspec

from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.record import Record, stamp_time_s

OWNER = {"ID": "straybit", "DisplayName": "straybit"}
"""The owner shown in all answers, since there are no accounts."""


class S3Reply(msgspec.Struct, frozen=True):
    """A reply, without the headers that the node adds to every one."""

    status: int
    headers: dict[str, str] = {}
    body: bytes = b""


def xml_reply(
    name: str, *contents: Mapping[str, object], headers: Mapping[str, str] | None = None
) -> S3Reply:
    """Return a successful reply whose body is the `document` with this name and these contents."""
    return S3Reply(
        200, {"Content-Type": "application/xml", **(headers or {})}, document(name, *contents)
    )


def copy_reply(name: str, record: Record) -> S3Reply:
    """Return the answer to CopyObject (`CopyObjectResult`) or UploadPartCopy (`CopyPartResult`)."""
    copied = {"LastModified": iso_date(record.stamp), "ETag": f'"{record.etag}"'}
    return xml_reply(name, copied, checksum_elements(record))


def error_xml(error: S3Error, resource: str, request_id: str) -> bytes:
    """Return the body of an error answer in S3's format."""
    origin = {"Resource": resource, "RequestId": request_id, "HostId": "straybit"}
    return document("Error", {"Code": error.code, "Message": error, **origin}, attributes="")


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


# -- XML in S3's format, which only needs elements with text or other elements ---------------------

_NAMESPACE = ' xmlns="http://s3.amazonaws.com/doc/2006-03-01/"'
_HEAD = '<?xml version="1.0" encoding="UTF-8"?>\n'
_NOT_XML = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]")


def document(name: str, *contents: Mapping[str, object], attributes: str = _NAMESPACE) -> bytes:
    """Return a complete document whose root element `name` contains `contents` in order.

    A mapping becomes an element with other elements, a list becomes one element for each item,
    and None is skipped.
    Characters that XML 1.0 does not allow are written as references, as in S3;
    lenient parsers accept them.
    """
    inside = "".join(map(_elements, contents))
    return f"{_HEAD}<{name}{attributes}>{inside}</{name}>".encode("utf-8", "replace")


def _elements(values: Mapping[str, object]) -> str:
    named = (
        (name, item)
        for name, value in values.items()
        for item in (value if isinstance(value, list) else [value])
    )
    return "".join(
        f"<{name}>{_format_value(item)}</{name}>" for name, item in named if item is not None
    )


def _format_value(value: object) -> str:
    if isinstance(value, Mapping):
        return _elements(value)
    if isinstance(value, bool):
        return "true" if value else "false"
    text = escape(str(value), {"\r": "&#13;", '"': "&quot;"})
    return _NOT_XML.sub(lambda match: f"&#x{ord(match[0]):x};", text)
