"""Reads request bodies, with limits on size and time."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Callable

from aiohttp import ClientPayloadError, HttpVersion11, web

from straybit_nodes.http1 import SIZE_HEADER
from straybit_nodes.storage.chunked import decode
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.record import STAMP_HEADER
from straybit_nodes.storage.request import MAX_BODY, check_size, parse_number
from straybit_nodes.storage.signatures import Signed

IDLE_S = 5.0
"""Time without data after which a client is answered RequestTimeout."""
LARGE = 4 * 1024 * 1024
"""Size in bytes from which reading a body may take longer than a balancer waits for a reply."""
FRAMING = 1024 * 1024
"""Number of bytes that aws-chunked may add to a body:
signed chunks of 8 KiB add about 90 bytes each.
"""


async def read_body(
    request: web.BaseRequest,
    hold: Callable[[int], None],
    limit: int = MAX_BODY,
    signed: Signed | None = None,
) -> tuple[bytes, dict[str, str]]:
    """Return a body of at most `limit` bytes without its aws-chunked framing, and its trailers.

    `hold` is called with the size before anything is read;
    it raises S3Error SlowDown if there is not enough memory.
    `signed` verifies the signatures in the framing, if the request has them.

    Raises S3Error MissingContentLength, EntityTooLarge, SlowDown, IncompleteBody,
    RequestTimeout, InvalidArgument,
    MalformedTrailerError, SignatureDoesNotMatch.
    """
    decoded = _decoded_length(request)
    if decoded is None:
        if request.content_length is None:
            raise S3Error(
                "MissingContentLength", "You must provide the Content-Length HTTP header."
            )
        return await read_raw(request, hold, limit), {}
    check_size(decoded, limit)
    framed = await read_raw(request, hold, limit + FRAMING, expected=decoded)
    signs = request.headers.get("x-amz-content-sha256", "").startswith("STREAMING-AWS4-")
    return decode(framed, decoded, signed if signs else None)


async def read_raw(
    request: web.BaseRequest, hold: Callable[[int], None], limit: int, *, expected: int = 0
) -> bytes:
    """Return the body as it was sent; `expected` is its size if the request has no Content-Length.

    Raises S3Error EntityTooLarge, SlowDown, IncompleteBody, RequestTimeout.
    """
    size = expected if request.content_length is None else request.content_length
    check_size(size, limit)
    hold(size)
    if request.headers.get("Expect", "").lower() == "100-continue":
        _write_interim(request)  # the client waits for this before it sends the body
    body = await _receive(request, limit)
    if request.content_length not in {None, len(body)}:
        raise S3Error(
            "IncompleteBody", "You did not provide the number of bytes your header promised."
        )
    return body


async def _receive(request: web.BaseRequest, limit: int) -> bytes:
    parts: list[bytes] = []
    total = 0
    try:
        while True:
            async with asyncio.timeout(IDLE_S):
                part = await request.content.readany()
            if not part:
                return b"".join(parts)
            total += len(part)
            check_size(total, limit)
            parts.append(part)
    except TimeoutError:
        raise S3Error(
            "RequestTimeout", "Your socket connection was not read from within the timeout."
        ) from None
    except (ClientPayloadError, web.RequestPayloadError, ConnectionError):
        raise S3Error("IncompleteBody", "The body ended before its length.") from None


def announce_large(request: web.BaseRequest, hold: Callable[[int], None]) -> Callable[[int], None]:
    """Return a `hold` that also tells a balancer if reading the data will take a while.

    A balancer is recognised by its stamp.
    """

    def hold_and_announce(size: int) -> None:
        hold(size)
        if size >= LARGE and request.version >= HttpVersion11 and STAMP_HEADER in request.headers:
            _write_interim(request, f"{SIZE_HEADER}: {size}\r\n")

    return hold_and_announce


def _write_interim(request: web.BaseRequest, headers: str = "") -> None:
    if request.transport is not None:
        request.transport.write(f"HTTP/1.1 100 Continue\r\n{headers}\r\n".encode())


def _decoded_length(request: web.BaseRequest) -> int | None:
    """Return the body's length without its aws-chunked framing, or None if it has none."""
    headers = request.headers
    encodings = {part.strip() for part in headers.get("content-encoding", "").lower().split(",")}
    if "aws-chunked" not in encodings and not headers.get("x-amz-content-sha256", "").startswith(
        "STREAMING-"
    ):
        return None
    text = headers.get("x-amz-decoded-content-length")
    if text is None:
        raise S3Error(
            "MissingContentLength", "You must provide the x-amz-decoded-content-length HTTP header."
        )
    return parse_number("x-amz-decoded-content-length", text, sys.maxsize)
