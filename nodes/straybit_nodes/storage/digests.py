"""Reads the digests that a client sent for a body, and verifies them.

Sources: the S3 API reference, "Checking object integrity" (2026) and RFC 1864 (Content-MD5).
"""

from __future__ import annotations

import base64
import hashlib
import re
import zlib
from collections.abc import Callable, Iterable, Mapping

from straybit_nodes.storage.errors import Refused
from straybit_nodes.storage.record import crc

PREFIX = "x-amz-checksum-"
EMPTY_SHA256 = hashlib.sha256(b"").hexdigest()

_SHA256 = re.compile(r"[0-9a-f]{64}")
_NOT_DIGESTS = {f"{PREFIX}{name}" for name in ("mode", "type", "algorithm")}


def _crc64nvme(body: bytes) -> bytes:
    from anycrc import Model  # noqa: PLC0415 - it needs 3 MB, and few clients use this checksum

    return int(Model("CRC64-NVME").calc(body)).to_bytes(8, "big")


_COMPUTE: dict[str, Callable[[bytes], bytes]] = {
    "crc32": lambda body: zlib.crc32(body).to_bytes(4, "big"),
    "crc32c": lambda body: crc(body).to_bytes(4, "big"),
    "crc64nvme": _crc64nvme,
    "sha1": lambda body: hashlib.sha1(body, usedforsecurity=False).digest(),
    "sha256": lambda body: hashlib.sha256(body).digest(),
    "sha512": lambda body: hashlib.sha512(body).digest(),
}

ALGORITHMS = tuple(_COMPUTE)
"""The names of S3's checksum algorithms, in lower case."""


def check(body: bytes, headers: Mapping[str, str], trailers: Mapping[str, str]) -> dict[str, str]:
    """Verify a body against the digests in the headers and trailers.

    Header names may be in any case.
    Return the checksum to store with it, `{algorithm: base64}`, or {} if the client sent none.
    Raises Refused with the code BadDigest or XAmzContentSHA256Mismatch if the body does not match,
    InvalidDigest, InvalidRequest or InvalidArgument for a malformed digest,
    MalformedTrailerError for a missing one.
    """
    md5, payload = headers.get("content-md5"), headers.get("x-amz-content-sha256", "")
    malformed = Refused("InvalidDigest", "The Content-MD5 you specified is not valid.")
    if md5 is not None and _differs(md5, _md5_of(body), malformed):
        raise Refused(
            "BadDigest",
            "The Content-MD5 you specified did not match what we received.",
            algorithm="md5",
        )
    sent = [(name, headers[name]) for name in _checksum_headers(headers)]
    if trailer := headers.get("x-amz-trailer", "").strip().lower():
        sent.append((trailer, trailers.get(trailer, "")))
    if len(sent) > 1:
        raise Refused(
            "InvalidRequest",
            "Expecting a single x-amz-checksum- header. Multiple types are not allowed.",
        )
    checksums = {
        name.removeprefix(PREFIX): _verify_checksum(name, value, body) for name, value in sent
    }
    if payload and payload != "UNSIGNED-PAYLOAD" and not payload.startswith("STREAMING-"):
        if not _SHA256.fullmatch(payload):
            raise Refused(
                "InvalidArgument",
                "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-..., or a hash.",
            )
        if payload != hashlib.sha256(body).hexdigest():
            message = "The x-amz-content-sha256 you specified did not match the body."
            raise Refused("XAmzContentSHA256Mismatch", message, algorithm="sha256")
    return checksums


def checksum_header(headers: Mapping[str, str]) -> str:
    """Return the name of the header with a digest of the body, or "" if there is none.

    The signed hash of the payload counts if there is no stronger digest.
    Header names may be in any case.
    """
    signed = (
        ["x-amz-content-sha256"]
        if _SHA256.fullmatch(headers.get("x-amz-content-sha256", ""))
        else []
    )
    names = ("content-md5", *_checksum_headers(headers), "x-amz-trailer", *signed)
    return next((name for name in names if name in headers), "")


def compute(algorithm: str, body: bytes) -> str:
    """Return the checksum of a body, encoded as base64."""
    return base64.b64encode(_COMPUTE[algorithm](body)).decode()


def md5_hex(body: bytes) -> str:
    """Return the MD5 of a body as hex, which is its ETag without quotes."""
    return _md5_of(body).hex()


def _md5_of(body: bytes) -> bytes:
    return hashlib.md5(body, usedforsecurity=False).digest()


def _checksum_headers(headers: Iterable[str]) -> list[str]:
    """Return the names of the headers with checksums, in lower case."""
    return sorted(
        name
        for name in map(str.lower, headers)
        if name.startswith(PREFIX) and name not in _NOT_DIGESTS
    )


def _verify_checksum(header: str, value: str, body: bytes) -> str:
    """Return the value of a checksum header or trailer if it is that of the body."""
    algorithm = header.removeprefix(PREFIX)
    if not header.startswith(PREFIX) or algorithm not in _COMPUTE:
        known = ", ".join(_COMPUTE)
        raise Refused(
            "InvalidRequest", f"The checksum {header} is not supported here; use one of {known}."
        )
    if not value:
        raise Refused(
            "MalformedTrailerError", f"The trailer {header} was announced but did not come."
        )
    if _differs(
        value,
        _COMPUTE[algorithm](body),
        Refused("InvalidRequest", f"Value for {header} header is invalid."),
    ):
        message = f"The {algorithm.upper()} you specified did not match the calculated checksum."
        raise Refused("BadDigest", message, algorithm=algorithm)
    return value.strip()


def _differs(text: str, right: bytes, invalid: Refused) -> bool:
    """Return whether a digest in base64 is not the right one.

    Raises `invalid` if it cannot be a digest of its kind.
    """
    try:
        value = base64.b64decode(text.strip(), validate=True)
    except ValueError:
        raise invalid from None
    if len(value) != len(right):
        raise invalid
    return value != right
