"""Parses path-style S3 requests; the error for an unsupported feature names it."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from enum import Enum
from urllib.parse import parse_qsl, unquote

import msgspec

from straybit_nodes.storage.errors import S3Error

MAX_KEY = 1024
"""Maximum size of a key in bytes of UTF-8 (S3 User Guide, "Naming Amazon S3 objects")."""
MAX_BODY = 64 * 1024 * 1024
"""Maximum size of an object in bytes, also for multipart uploads,
since bodies are verified in memory first.
"""
COPY_SOURCE = "x-amz-copy-source"
"""The header that turns a write into a copy."""

_BUCKET = re.compile(r"[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]")
_RANGE = re.compile(r"bytes=([0-9]*)-([0-9]*)")
_DIGITS = 19
"""Maximum number of digits in a number from a client: enough for any size, and fast to convert."""
_NOT_OFFERED = (
    "abac accelerate acl analytics annotation cors encryption intelligent-tiering inventory "
    "legal-hold "
    "lifecycle logging metadataAnnotationTable metadataConfiguration metadataInventoryTable "
    "metadataJournalTable metadataTable metrics notification object-lock ownershipControls policy "
    "policyStatus "
    "publicAccessBlock renameObject replication requestPayment restore retention select session "
    "tagging torrent "
    "website"
)
"""S3's sub-resources that this server does not support.

They are refused so that they are not mistaken for others.
"""


class Operation(Enum):
    """S3's operations, each as method, number of names in the path, and sub-resource.

    One name is a bucket; two are a bucket and a key.
    """

    LIST_BUCKETS = ("GET", 0, "")
    CREATE_BUCKET = ("PUT", 1, "")
    HEAD_BUCKET = ("HEAD", 1, "")
    DELETE_BUCKET = ("DELETE", 1, "")
    GET_BUCKET_LOCATION = ("GET", 1, "location")
    GET_BUCKET_VERSIONING = ("GET", 1, "versioning")
    LIST_OBJECTS = ("GET", 1, "")
    LIST_OBJECTS_V2 = ("GET", 1, "list-type")
    LIST_OBJECT_VERSIONS = ("GET", 1, "versions")
    LIST_MULTIPART_UPLOADS = ("GET", 1, "uploads")
    DELETE_OBJECTS = ("POST", 1, "delete")
    PUT_OBJECT = ("PUT", 2, "")
    GET_OBJECT = ("GET", 2, "")
    HEAD_OBJECT = ("HEAD", 2, "")
    GET_OBJECT_ATTRIBUTES = ("GET", 2, "attributes")
    DELETE_OBJECT = ("DELETE", 2, "")
    CREATE_MULTIPART_UPLOAD = ("POST", 2, "uploads")
    UPLOAD_PART = ("PUT", 2, "uploadId")
    LIST_PARTS = ("GET", 2, "uploadId")
    COMPLETE_MULTIPART_UPLOAD = ("POST", 2, "uploadId")
    ABORT_MULTIPART_UPLOAD = ("DELETE", 2, "uploadId")


_OPERATIONS = {operation.value: operation for operation in Operation} | {
    ("GET", 2, "partNumber"): Operation.GET_OBJECT,
    ("HEAD", 2, "partNumber"): Operation.HEAD_OBJECT,
}
_SUB_RESOURCES = (
    "location",
    "versioning",
    "versions",
    "uploads",
    "delete",
    "attributes",
    "uploadId",
)
_OPTIONS = ("partNumber", "list-type")
"""Parameters that select an operation if there is no sub-resource."""
_METHODS = frozenset({"GET", "HEAD", "PUT", "POST", "DELETE"})


class S3Call(msgspec.Struct, frozen=True):
    """A parsed request; `bucket` and `key` are empty if the request does not name them.

    The other fields are set when its body was received and verified;
    `headers` must be looked up in lower case.
    `checksums` are the checksums of the body that the client sent, `{algorithm: base64}`;
    `md5` is its MD5 in hex.
    `stamp` is the stamp that a balancer gave the request, or "" if there was no balancer.
    `hold` is called with the size of data before it is read into memory;
    it may raise S3Error SlowDown.
    """

    operation: Operation
    bucket: str
    key: str
    query: dict[str, str]
    headers: Mapping[str, str] = {}
    body: bytes = b""
    checksums: dict[str, str] = {}
    md5: str = ""
    stamp: str = ""
    hold: Callable[[int], None] = lambda _: None


def parse_request(method: str, target: str) -> S3Call:
    """Parse the method and raw target of a request.

    Raises S3Error InvalidURI, InvalidBucketName, KeyTooLongError, MethodNotAllowed, NotImplemented,
    InvalidArgument or NoSuchVersion.
    """
    bucket, key, query = parse_target(target)
    return S3Call(_operation(method, query, 2 if key else 1 if bucket else 0), bucket, key, query)


def parse_target(target: str) -> tuple[str, str, dict[str, str]]:
    """Return bucket, key and query of a raw target; bucket and key may be empty.

    Raises S3Error InvalidURI, InvalidBucketName or KeyTooLongError.
    """
    path, _, query_text = _origin(target).partition("?")
    try:
        target.encode()  # fails if aiohttp could not decode a byte
        bucket, _, key = path[1:].partition("/")
        bucket, key = unquote(bucket, errors="strict"), unquote(key, errors="strict")
        query = dict(parse_qsl(query_text, keep_blank_values=True, errors="strict"))
    except UnicodeError:
        raise S3Error("InvalidURI", "Couldn't parse the specified URI: it is not UTF-8.") from None
    if bucket and (not _BUCKET.fullmatch(bucket) or ".." in bucket):
        raise S3Error("InvalidBucketName", "The specified bucket is not valid.")
    if key and not bucket:
        raise S3Error("InvalidBucketName", "The specified bucket is empty.")
    check_key(key)
    return bucket, key, query


def check_key(key: str) -> None:
    """Raise S3Error KeyTooLongError if the key is too long."""
    if len(key.encode(errors="replace")) > MAX_KEY:
        raise S3Error("KeyTooLongError", f"Your key is longer than {MAX_KEY} bytes.")


def check_size(size: int, limit: int) -> None:
    """Raise S3Error EntityTooLarge if an upload of `size` bytes exceeds `limit`."""
    if size > limit:
        raise S3Error("EntityTooLarge", f"Your upload exceeds {limit} bytes.")


def check_version(version: str) -> None:
    """Raise S3Error NoSuchVersion unless the version is `null`.

    Buckets without versioning have no other version.
    """
    if version != "null":
        raise S3Error("NoSuchVersion", "The specified version does not exist.")


def parse_number(name: str, text: str, most: int, *, least: int = 0) -> int:
    """Parse the number that a client sent as `name`.

    Raises S3Error InvalidArgument if it is out of range.
    """
    if text.isascii() and text.isdigit() and len(text) <= _DIGITS and least <= int(text) <= most:
        return int(text)
    raise S3Error(
        "InvalidArgument", f"{name} must be an integer between {least} and {most}, inclusive."
    )


def parse_range(header: str | None, size: int) -> range | None:
    """Return the range of a GET, or None for the whole object.

    An invalid header is ignored (RFC 9110, 14.2).
    Raises S3Error InvalidRange if it lies outside of the object,
    InvalidArgument if its numbers are too long.
    """
    match = _RANGE.fullmatch(header.strip()) if header else None
    if match is None or match[0] == "bytes=-":
        return None
    if max(map(len, match.groups())) > _DIGITS:
        raise S3Error("InvalidArgument", f"The numbers of a Range have at most {_DIGITS} digits.")
    first, last = (int(text) if text else None for text in match.groups())
    if first is None:
        found = range(max(size - (last or 0), 0), size)
    elif last is not None and last < first:
        return None
    else:
        found = range(first, size if last is None else min(last + 1, size))
    if not found:
        raise S3Error("InvalidRange", "The requested range is not satisfiable.")
    return found


def _operation(method: str, query: dict[str, str], depth: int) -> Operation:
    if unknown := sorted(query.keys() & _NOT_OFFERED.split()):
        raise S3Error("NotImplemented", f"This server does not offer ?{unknown[0]}.")
    check_version(query.get("versionId", "null"))
    sub = next((name for name in (*_SUB_RESOURCES, *_OPTIONS) if name in query), "")
    operation = _OPERATIONS.get((method, depth, sub))
    if method not in _METHODS:
        raise S3Error("MethodNotAllowed", f"S3 does not have the method {method}.")
    if operation is None:
        raise S3Error(
            "NotImplemented",
            f"This server does not offer {method}{' ?' + sub if sub else ''} here.",
        )
    if sub == "list-type" and query[sub] != "2":
        raise S3Error("InvalidArgument", "list-type must be 2.")
    return operation


def _origin(target: str) -> str:
    """Return the target in origin form.

    The absolute form, which is sent to proxies, is converted (RFC 9112, 3.2).
    """
    if target.lower().startswith(("http://", "https://")):
        slash = target.find("/", target.index("//") + 2)
        target = target[slash:] if slash >= 0 else "/"
    if not target.startswith("/"):
        raise S3Error("InvalidURI", "Couldn't parse the specified URI.")
    return target
