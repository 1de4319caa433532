"""The record of an object, and its format on disk.

A file has the format
`data | record as JSON | length of the record u32 | CRC32C of the record u32 | magic`, big-endian.
The data comes first, so a bit has the same position in the object and in the file.
Since each object has a single file, a write needs only one rename,
and data and record always have the same version.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Callable
from itertools import count

import google_crc32c
import msgspec

BLOCK = 1024 * 1024
"""Size of a block in bytes.

Each has its own checksum, so that a part of a large object can be read and verified.
"""
STAMP_HEADER = "x-straybit-stamp"
"""In a balancer's request, its stamp.

In the reply, the stamp of a newer version if the request needs a larger one.
"""

_MAGIC = b"straybt1"
_TRAILER = struct.Struct(">II8s")
FOOTER_MAX = 32 * 1024
"""Maximum size of a footer in bytes:
a key and its headers have at most 7 KiB before JSON escapes them.
"""
_SEALED_STAMP = re.compile(r"([0-9]{20}-[A-Za-z0-9-]{1,64}) ([0-9a-f]{8})")


class Damaged(OSError):
    """Raised if stored bytes have changed; the message says which."""


class Record(msgspec.Struct, frozen=True, kw_only=True):
    """One version of one object, or its delete marker; a bucket is a record with an empty key.

    `stamp` orders versions: the largest is the newest.
    `crc` is the CRC32C of the stored data, `blocks` those of its blocks of `BLOCK` bytes.
    `etag` is the hex MD5 of the data, without quotes.
    `parts` are the sizes of the parts in which it was uploaded.
    `checksums` maps algorithms to the client's checksums in base64.
    `composite` checksums are computed from those
    of an upload's parts, and end in `-PARTS`, like the ETag.
    `headers` are returned with the object:
    content type, encoding and similar ones, and `x-amz-meta-*`.
    """

    bucket: str
    key: str
    stamp: str
    deleted: bool = False
    size: int = 0
    etag: str = ""
    crc: int = 0
    blocks: tuple[int, ...] = ()
    parts: tuple[int, ...] = ()
    headers: dict[str, str] = {}
    checksums: dict[str, str] = {}
    composite: bool = False

    @property
    def contents(self) -> tuple[int, int, str]:
        """Return the values that must be equal on all holders of a version."""
        return self.crc, self.size, self.etag

    @property
    def checksum_type(self) -> str:
        """Return S3's name for the type of the checksums."""
        return "COMPOSITE" if self.composite else "FULL_OBJECT"


decode_record = msgspec.json.Decoder(Record).decode
"""Decodes a record from JSON. Raises ValueError."""


def crc(data: bytes) -> int:
    """Return the CRC32C of `data`."""
    return int(google_crc32c.value(data))


def block_crcs(data: bytes) -> tuple[int, ...]:
    """Return the CRC32C of each block of `data`."""
    return tuple(crc(data[at : at + BLOCK]) for at in range(0, len(data), BLOCK))


def footer(record: Record) -> bytes:
    """Return the bytes that follow the data in a file."""
    text = msgspec.json.encode(record)
    return text + _TRAILER.pack(len(text), crc(text), _MAGIC)


def parse_footer(tail: bytes, *, verify: bool = True) -> Record:
    """Return the record from the last bytes of a file, which must include the whole footer.

    Raises Damaged.
    If `verify` is False, any record that can be parsed is accepted.
    """
    if len(tail) < _TRAILER.size:
        raise Damaged("the file is too short")
    length, checksum, magic = _TRAILER.unpack_from(tail, len(tail) - _TRAILER.size)
    end = len(tail) - _TRAILER.size
    if magic != _MAGIC or not 0 < length <= end:
        raise Damaged("the file has no valid trailer")
    text = tail[end - length : end]
    if verify and crc(text) != checksum:
        raise Damaged("the record does not have its checksum")
    try:
        return decode_record(text)
    except (ValueError, msgspec.DecodeError) as error:
        raise Damaged(f"not a record: {error}") from None


def make_stamp(now_ns: int, node: str, after: str = "") -> str:
    """Return a stamp for a new version, larger than `after` even if the clock is behind."""
    floor = int(after.partition("-")[0]) + 1 if after else 0
    return f"{max(now_ns, floor):020d}-{node}"


class Stamps:
    """Creates the stamps for the requests that a node receives; each stamp is unique."""

    def __init__(self, node: str, now_ns: Callable[[], int]) -> None:
        self._node = node
        self._now_ns = now_ns
        self._numbers = count()

    def make(self, after: str = "") -> str:
        """Return a stamp for a new request, larger than `after`."""
        return make_stamp(self._now_ns(), f"{self._node}-{next(self._numbers):x}", after)


def seal_stamp(stamp: str) -> str:
    """Return the value of a header with the stamp and its CRC32C."""
    return f"{stamp} {crc(stamp.encode()):08x}"


def unseal_stamp(text: str) -> str:
    """Return the stamp from the value of a header, or "" if it is missing or damaged."""
    match = _SEALED_STAMP.fullmatch(text)
    return match[1] if match and seal_stamp(match[1]) == text else ""


def stamp_time_s(stamp: str) -> float:
    """Return when a version was created, in seconds since 1970 by its coordinator's clock."""
    return int(stamp.partition("-")[0]) / 1e9
