"""Conditional requests (RFC 9110, 13).

They compare a version's ETag and date with the client's headers.
The precedence is that of the RFC and S3:
If-Match over If-Unmodified-Since, If-None-Match over If-Modified-Since.
"""

from __future__ import annotations

from collections.abc import Mapping
from email.utils import parsedate_to_datetime

from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.record import Record, stamp_time_s
from straybit_nodes.storage.request import COPY_SOURCE

WRITE_CONDITIONS = (
    "if-match",
    "if-none-match",
    "x-amz-if-match-last-modified-time",
    "x-amz-if-match-size",
)
"""Headers that make a write depend on the existing version."""


def range_applies(record: Record, headers: Mapping[str, str]) -> bool:
    """Return whether to apply a Range: If-Range is missing or matches this version.

    It can match by ETag or by date.
    """
    text = headers.get("if-range")
    return (
        text is None
        or text == f'"{record.etag}"'
        or _parse_date(text) == int(stamp_time_s(record.stamp))
    )


def check_copy(record: Record, headers: Mapping[str, str]) -> None:
    """Check the source of a copy against `x-amz-copy-source-if-*`.

    Raises S3Error PreconditionFailed.
    """
    if not_modified(record, headers, f"{COPY_SOURCE}-"):
        raise _precondition_error()


def check_write(record: Record | None, headers: Mapping[str, str]) -> None:
    """Check the existing version before a write against If-Match and If-None-Match.

    Raises S3Error PreconditionFailed, NoSuchKey, NotImplemented.
    """
    for name in WRITE_CONDITIONS[2:]:
        if name in headers:
            raise S3Error("NotImplemented", f"This server does not offer {name}.")
    none_match = headers.get("if-none-match")
    if none_match is not None and none_match.strip() != "*":
        raise S3Error("NotImplemented", "This server offers If-None-Match on a write only with *.")
    if record is None and "if-match" in headers:
        raise S3Error("NoSuchKey", "The specified key does not exist.")
    if record is not None and (
        none_match is not None or not _matches(record, headers.get("if-match", "*"))
    ):
        raise _precondition_error()


def not_modified(record: Record, headers: Mapping[str, str], prefix: str = "") -> bool:
    """Return whether the client already has this version, so a GET or HEAD gets a 304.

    Raises S3Error PreconditionFailed.
    """
    made = int(stamp_time_s(record.stamp))
    match = headers.get(f"{prefix}if-match")
    since = _parse_date(headers.get(f"{prefix}if-unmodified-since", ""))
    if match is not None and not _matches(record, match):
        raise _precondition_error()
    if match is None and since is not None and made > since:
        raise _precondition_error()
    none_match = headers.get(f"{prefix}if-none-match")
    if none_match is not None:
        return _matches(record, none_match)
    since = _parse_date(headers.get(f"{prefix}if-modified-since", ""))
    return since is not None and made <= since


def _matches(record: Record, header: str) -> bool:
    """Return whether a header lists the record's ETag, with or without quotes.

    Weak ETags count as strong ones.
    """
    tags = {tag.strip().removeprefix("W/").strip('"') for tag in header.split(",")}
    return "*" in tags or record.etag in tags


def _parse_date(header: str) -> float | None:
    """Return a date in seconds since 1970.

    None for a missing or invalid one, which is ignored (RFC 9110, 13.1.3).
    """
    try:
        return parsedate_to_datetime(header).timestamp()
    except (TypeError, ValueError, OverflowError):
        return None


def _precondition_error() -> S3Error:
    return S3Error(
        "PreconditionFailed", "At least one of the pre-conditions you specified did not hold"
    )
