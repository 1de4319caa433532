"""Removes the aws-chunked framing of a body.

    HEXSIZE[;chunk-signature=HEX64] CRLF  bytes CRLF
    ...
    0[;chunk-signature=...] CRLF  trailers  CRLF

Source: Amazon S3 API reference, "Signature calculations for the Authorization header:
transferring payload in
multiple chunks" and "... including trailing headers". If the request is signed and says so,
each chunk and the trailers carry a signature that is based on the previous one.
"""

from __future__ import annotations

import hmac
import re

from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.signatures import Signed

_HEAD = re.compile(rb"([0-9a-fA-F]{1,8})(?:;chunk-signature=([0-9a-fA-F]{64}))?")
_HEAD_LIMIT = 256
_TRAILER_LIMIT = 4096
_TRAILERS = re.compile(
    rb"((?:[!-9;-~]+:[ -~]*\n?\r\n){0,8})\r\n"
)  # MinIO's client for Go sends the \n as well
_SIGNATURE = "x-amz-trailer-signature"


def decode(
    framed: bytes, decoded_length: int, signed: Signed | None = None
) -> tuple[bytes, dict[str, str]]:
    """Return the body and its trailers (with names in lower case).

    If `signed` is given, verify all signatures.
    Raises S3Error IncompleteBody if the framing or the length is wrong,
    MalformedTrailerError if a trailer cannot be parsed, SignatureDoesNotMatch.
    """
    parts: list[bytes] = []
    before = signed.signature if signed else ""
    at = 0
    while True:
        size, signature, at = _chunk_head(framed, at)
        if size and framed[at + size : at + size + 2] != b"\r\n":
            raise _framing_error(f"the chunk before byte {at + size} does not end where it says")
        if signed:
            before = _verify(signature, signed.chunk(before, framed[at : at + size]))
        if size == 0:
            break
        parts.append(framed[at : at + size])
        at += size + 2
    body = b"".join(parts)
    if len(body) != decoded_length:
        raise _framing_error(
            f"the chunks hold {len(body)} bytes, x-amz-decoded-content-length says {decoded_length}"
        )
    trailers = _trailers(framed[at:])
    told = trailers.pop(_SIGNATURE, "")
    if signed and trailers:
        lines = "".join(f"{name}:{value}\n" for name, value in trailers.items())
        _verify(told.encode(), signed.trailer(before, lines.encode()))
    return body, trailers


def _verify(signature: bytes, right: str) -> str:
    if not hmac.compare_digest(signature, right.encode()):
        raise S3Error(
            "SignatureDoesNotMatch", "A signature inside the aws-chunked body does not match."
        )
    return right


def _chunk_head(framed: bytes, at: int) -> tuple[int, bytes, int]:
    end = framed.find(b"\r\n", at, at + _HEAD_LIMIT)
    match = _HEAD.fullmatch(framed, at, end) if end >= 0 else None
    if match is None:
        raise _framing_error(f"no chunk begins at byte {at}")
    return int(match[1], 16), match[2] or b"", end + 2


def _trailers(rest: bytes) -> dict[str, str]:
    match = _TRAILERS.fullmatch(rest) if len(rest) <= _TRAILER_LIMIT else None
    if match is None:
        raise S3Error(
            "MalformedTrailerError",
            "The trailers are not a few lines of NAME:VALUE and an empty one.",
        )
    lines = (line.partition(":") for line in match[1].decode().split("\r\n")[:-1])
    return {name.strip().lower(): value.strip() for name, _, value in lines}


def _framing_error(why: str) -> S3Error:
    return S3Error("IncompleteBody", f"The aws-chunked body cannot be read: {why}.")
