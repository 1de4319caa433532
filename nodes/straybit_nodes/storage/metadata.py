"""The headers of an object: which are stored when it is written, and which are sent with it."""

from __future__ import annotations

from collections.abc import Mapping

from straybit_nodes.storage.answers import http_date
from straybit_nodes.storage.digests import PREFIX
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.record import Record

_STORED = frozenset(
    {
        "cache-control",
        "content-disposition",
        "content-encoding",
        "content-language",
        "content-type",
        "expires",
    }
)
_META = "x-amz-meta-"
_META_LIMIT = 2048
_STORED_LIMIT = 6144
_REFUSED = (
    "x-amz-object-lock-",
    "x-amz-server-side-encryption",
    "x-amz-tagging",
    "x-amz-website-redirect-location",
)
"""Headers that must be refused, since a client would wrongly assume that they took effect."""


def stored_headers(headers: Mapping[str, str]) -> dict[str, str]:
    """Return the headers of a write to store with the object, with names in lower case.

    Raises S3Error MetadataTooLarge, InvalidArgument (not UTF-8),
    NotImplemented (encryption, tags, locks).
    """
    for name in map(str.lower, headers):
        if name.startswith(_REFUSED):
            raise S3Error("NotImplemented", f"This server does not offer {name}.")
    kept = {name.lower(): value for name, value in headers.items() if _is_stored(name.lower())}
    encodings = [part.strip() for part in kept.pop("content-encoding", "").split(",")]
    if encoding := ",".join(part for part in encodings if part and part != "aws-chunked"):
        kept["content-encoding"] = encoding
    try:
        meta = sum(
            len((name + value).encode()) for name, value in kept.items() if name.startswith(_META)
        )
        total = sum(len((name + value).encode()) for name, value in kept.items())
    except UnicodeEncodeError:
        raise S3Error("InvalidArgument", "A header is not UTF-8.") from None
    if meta > _META_LIMIT or total > _STORED_LIMIT:
        raise S3Error(
            "MetadataTooLarge", "Your metadata headers exceed the maximum allowed metadata size."
        )
    return kept


def object_headers(record: Record, query: Mapping[str, str]) -> dict[str, str]:
    """Return the headers to send with an object.

    `response-*` parameters of a query override stored ones.
    """
    kept = {name: value for name, value in record.headers.items() if _is_stored(name)}
    for name in _STORED:
        if (value := query.get(f"response-{name}")) is not None:
            if not value.isprintable():
                raise S3Error("InvalidArgument", "A response-* parameter is not one line of text.")
            kept[name] = value
    return {
        "Content-Type": kept.pop("content-type", "binary/octet-stream"),
        **kept,
        "ETag": f'"{record.etag}"',
        "Last-Modified": http_date(record.stamp),
        "Accept-Ranges": "bytes",
    }


def asked_checksum(record: Record, headers: Mapping[str, str]) -> dict[str, str]:
    """Return the stored checksum if the client requests it."""
    return (
        checksum_headers(record)
        if headers.get("x-amz-checksum-mode", "").upper() == "ENABLED"
        else {}
    )


def checksum_headers(record: Record) -> dict[str, str]:
    """Return the headers of the stored checksum and its type, if there is one."""
    if not record.checksums:
        return {}
    return {
        **{PREFIX + name: value for name, value in record.checksums.items()},
        f"{PREFIX}type": record.checksum_type,
    }


def _is_stored(name: str) -> bool:
    return name in _STORED or name.startswith(_META)
