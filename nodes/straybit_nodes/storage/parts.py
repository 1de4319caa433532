"""Storage for the parts of an incomplete upload: a separate bucket that no client can name.

The upload itself is a record with the number 0, and its parts have the numbers 1 to 10,000.
They are stored, verified, replicated and repaired like objects,
by the holders of the object's own key.
"""

from __future__ import annotations

from collections.abc import Mapping

from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.request import parse_number

MAX_PARTS = 10_000
"""Maximum number of parts of an upload (S3 User Guide, "Amazon S3 multipart upload limits")."""
_MARK = "+parts"
_UPLOAD = 32
_TAIL = _UPLOAD + 7
"""Length of `/UPLOAD/NNNNN`, which follows the object's key in the name of a part."""


def parts_bucket(bucket: str) -> str:
    """Return the name of the bucket that holds a bucket's parts.

    It cannot clash, because clients cannot use `+` in bucket names.
    """
    return bucket + _MARK


def is_parts(bucket: str) -> bool:
    """Return whether the bucket holds parts."""
    return bucket.endswith(_MARK)


def part_key(key: str, upload: str, number: int) -> str:
    """Return the key under which a part is stored; its suffix has a fixed length."""
    return f"{key}/{upload}/{number:05d}"


def split_part_key(text: str) -> tuple[str, str, int]:
    """Return key, upload and number from a key created by `part_key`."""
    return text[:-_TAIL], text[1 - _TAIL : -6], int(text[-5:])


def home(bucket: str, key: str) -> tuple[str, str]:
    """Return the object whose holders store this record.

    For a part, that is the object it will belong to.
    """
    if not is_parts(bucket):
        return bucket, key
    return bucket.removesuffix(_MARK), key[:-_TAIL]


def parse_part_number(query: Mapping[str, str]) -> int:
    """Return the number of the part that a client names. Raises S3Error InvalidArgument."""
    return parse_number("Part number", query.get("partNumber", ""), MAX_PARTS, least=1)


def stored_name(bucket: str, key: str, query: Mapping[str, str]) -> tuple[str, str]:
    """Return the bucket and key under which the target of a request between nodes is stored.

    Raises S3Error NoSuchUpload for an invalid upload id,
    InvalidArgument for an invalid part number.
    """
    if not key and "uploads" in query:
        return parts_bucket(bucket), ""
    if "uploadId" not in query:
        return bucket, key
    upload, number = query["uploadId"], query.get("partNumber", "0")
    if len(upload) != _UPLOAD or not (upload.isascii() and upload.isalnum()):
        raise S3Error("NoSuchUpload", "The specified multipart upload does not exist.")
    return parts_bucket(bucket), part_key(
        key, upload, parse_number("Part number", number, MAX_PARTS)
    )
