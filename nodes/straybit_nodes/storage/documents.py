"""Parses the XML documents that clients send; anything else is refused as `MalformedXML`.

Only UTF-8 without a document type is accepted, since S3's documents declare no entities.
Parsing a large document takes a while.
Call these functions in a thread: they regularly let other threads run.
"""

from __future__ import annotations

import itertools
import re
from xml.etree import ElementTree

import msgspec

from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.parts import MAX_PARTS

MAX_DOCUMENT = 4 * 1024 * 1024
"""Maximum size of a document in bytes: 10,000 parts with a checksum each need about 3 MB."""
_PART_NUMBER = re.compile("[0-9]{1,8}")
_MARKS_MAX = 250_000
"""Maximum number of characters that are costly to parse:
10,000 parts with two checksums each have about 200,000.
"""
_SLICE = 64 * 1024
"""Number of characters passed to the parser at a time.

It holds the interpreter lock until it has read them.
"""
MAX_DELETES = 1000
"""Maximum number of keys in one deletion (S3 API reference, DeleteObjects)."""


class NamedObject(msgspec.Struct, frozen=True):
    """One object in a deletion; `version` and `etag` are empty if they are not given."""

    key: str
    version: str
    etag: str


class NamedPart(msgspec.Struct, frozen=True):
    """One part as named in the completion of an upload. `checksums` maps algorithms to base64."""

    number: int
    etag: str
    checksums: dict[str, str]


def parse_delete(body: bytes) -> tuple[tuple[NamedObject, ...], bool]:
    """Return the objects in the body of DeleteObjects, and whether to report only errors.

    Raises S3Error MalformedXML, NotImplemented.
    """
    root = _root(body, "Delete")
    objects = root.findall("{*}Object")
    if not 1 <= len(objects) <= MAX_DELETES:
        raise _malformed(f"it names {len(objects)} objects, not 1 to {MAX_DELETES}")
    if any(
        item.findall(f"{{*}}{name}") for item in objects for name in ("LastModifiedTime", "Size")
    ):
        raise S3Error(
            "NotImplemented", "This server does not offer LastModifiedTime and Size in a deletion."
        )
    keys = tuple(
        NamedObject(_text(item, "Key"), _text(item, "VersionId"), _text(item, "ETag"))
        for item in objects
    )
    if not all(item.key for item in keys):
        raise _malformed("an object has no key")
    return keys, _text(root, "Quiet").lower() == "true"


def parse_complete(body: bytes) -> tuple[NamedPart, ...]:
    """Parse the body of CompleteMultipartUpload. Raises S3Error MalformedXML, InvalidPartOrder."""
    items = _root(body, "CompleteMultipartUpload").findall("{*}Part")
    if not 1 <= len(items) <= MAX_PARTS:
        raise _malformed(f"it names {len(items)} parts, not 1 to {MAX_PARTS}")
    parts = tuple(_named_part(item) for item in items)
    if any(later.number <= earlier.number for earlier, later in itertools.pairwise(parts)):
        raise S3Error("InvalidPartOrder", "The list of parts was not in ascending order.")
    return parts


def parse_create_bucket(body: bytes) -> str:
    """Return the location in the body of CreateBucket, or "" if there is none.

    Raises S3Error MalformedXML.
    """
    return _text(_root(body, "CreateBucketConfiguration"), "LocationConstraint") if body else ""


def _named_part(item: ElementTree.Element) -> NamedPart:
    number, etag = _text(item, "PartNumber"), _text(item, "ETag").strip().strip('"')
    if not _PART_NUMBER.fullmatch(number) or not 1 <= int(number) <= MAX_PARTS or not etag:
        raise _malformed("a part lacks its PartNumber or its ETag")
    sent = [child for child in item if _name(child).startswith("Checksum")]
    checksums = {
        _name(child).removeprefix("Checksum").lower(): (child.text or "").strip() for child in sent
    }
    return NamedPart(int(number), etag, checksums)


def _root(body: bytes, name: str) -> ElementTree.Element:
    if b"<!DOCTYPE" in body or b"\0" in body:
        raise _malformed("it has a document type, or is not UTF-8")
    if sum(map(body.count, (b"<", b"&", b"="))) > _MARKS_MAX:
        raise _malformed("it has too many elements")
    parser = ElementTree.XMLParser()
    try:
        text = body.decode("utf-8")
        for at in range(0, len(text), _SLICE):
            parser.feed(text[at : at + _SLICE])
        root = parser.close()
    except (ElementTree.ParseError, ValueError) as error:  # includes UnicodeDecodeError
        raise _malformed(str(error)) from None
    if _name(root) != name:
        raise _malformed(f"it is not a {name}")
    return root


def _name(element: ElementTree.Element) -> str:
    """Return an element's name without its namespace, which many clients leave out."""
    return element.tag.rpartition("}")[2]


def _text(element: ElementTree.Element, name: str) -> str:
    found = element.findall(f"{{*}}{name}")
    if len(found) > 1:
        raise _malformed(f"it has more than one {name}")
    return (found[0].text or "") if found else ""


def _malformed(why: str) -> S3Error:
    return S3Error(
        "MalformedXML", f"The XML you provided was not well-formed or did not validate: {why}."
    )
