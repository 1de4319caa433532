"""Sends one HTTP/1.1 request on a new connection, with target and headers unchanged byte for byte.

aiohttp's client quotes targets again and pools connections.
A relay must do neither, and in this model each request between servers has its own connection.
"""

from __future__ import annotations

import asyncio
import contextlib
import re
from collections.abc import Callable
from typing import Literal

import msgspec

Framing = Literal["length", "chunked", "none"]

_STATUS = re.compile(rb"HTTP/1\.[01] ([1-5][0-9]{2})(?: ([^\r\n]*))?")
SIZE_HEADER = "x-straybit-size"
"""The header of an interim reply that says how many bytes are being read for the final one."""
_INTERIM_MAX = 64
"""Maximum number of interim replies (100).

Completing an upload of 64 MiB sends one for each of its 13 parts.
"""


class HttpError(Exception):
    """Raised if a reply is incomplete or invalid."""


class NoReply(HttpError):
    """Raised if the connection ends before the first byte of a reply."""


class HttpReply(msgspec.Struct, frozen=True):
    """A complete reply; header names are unchanged."""

    status: int
    reason: str
    headers: tuple[tuple[str, str], ...]
    body: bytes

    def header(self, name: str) -> str:
        """Return the first header called `name`, ignoring case, or "" if there is none."""
        return next((value for key, value in self.headers if key.lower() == name), "")


class Request(msgspec.Struct, frozen=True):
    """A request whose target and headers are sent unchanged; `headers` must not include framing.

    `framing` adds it: `length` sends Content-Length if there is a body
    or the method usually has one,
    `chunked` sends Transfer-Encoding, `none` sends neither.
    """

    method: str
    target: str
    headers: tuple[tuple[str, str], ...]
    body: bytes = b""
    framing: Framing = "length"


async def talk(
    stream: tuple[asyncio.StreamReader, asyncio.StreamWriter],
    request: Request,
    limit: int,
    on_head: Callable[[int, int], None] = lambda _status, _size: None,
) -> HttpReply:
    """Send one request on `stream`, read its reply of at most `limit` bytes, and close the stream.

    `on_head` is called with the status and the size of the body as soon
    as the head of the reply has arrived.
    For an interim reply, it is called with 100 and the size from `SIZE_HEADER`:
    the final reply will take a while.
    Raises NoReply, HttpError; the caller must set a time limit.
    """
    reader, writer = stream
    body = request.body
    try:
        writer.write(_head(request))
        if request.framing == "chunked":
            body = (b"%x\r\n%b\r\n" % (len(body), body) if body else b"") + b"0\r\n\r\n"
        if body:
            writer.write(body)
        with contextlib.suppress(
            ConnectionError
        ):  # the server may have replied without reading the body
            await writer.drain()
        return await _read(reader, request.method, limit, on_head)
    finally:
        writer.close()


def _head(request: Request) -> bytes:
    lines = [
        f"{request.method} {request.target} HTTP/1.1",
        *(f"{name}: {value}" for name, value in request.headers),
    ]
    if request.framing == "chunked":
        lines.append("Transfer-Encoding: chunked")
    elif request.framing == "length" and (request.body or request.method in {"PUT", "POST"}):
        lines.append(f"Content-Length: {len(request.body)}")
    lines.append("Connection: close\r\n\r\n")
    return "\r\n".join(lines).encode("utf-8", "surrogateescape")


async def _read(
    reader: asyncio.StreamReader, method: str, limit: int, on_head: Callable[[int, int], None]
) -> HttpReply:
    for _ in range(_INTERIM_MAX + 1):
        status, reason, headers = _parse(await _read_head(reader))
        if status >= 200:
            break
        on_head(status, _length(headers, limit, SIZE_HEADER))
    else:
        raise HttpError(f"more than {_INTERIM_MAX} interim replies")
    length = 0 if method == "HEAD" or status in {204, 304} else _length(headers, limit)
    on_head(status, length)
    try:
        return HttpReply(status, reason, headers, await reader.readexactly(length))
    except (asyncio.IncompleteReadError, ConnectionError):
        raise HttpError("the reply ended early") from None


async def _read_head(reader: asyncio.StreamReader) -> bytes:
    try:
        return await reader.readuntil(b"\r\n\r\n")
    except asyncio.IncompleteReadError as error:
        if error.partial:
            raise HttpError("the head of the reply ended early") from None
        raise NoReply("the connection ended before a reply") from None
    except asyncio.LimitOverrunError:
        raise HttpError("the head of the reply is too long") from None
    except ConnectionError as error:
        raise NoReply(f"the connection broke before a reply: {error}") from None


def _parse(head: bytes) -> tuple[int, str, tuple[tuple[str, str], ...]]:
    first, *lines = head[:-4].split(b"\r\n")
    match = _STATUS.fullmatch(first)
    if match is None:
        raise HttpError(f"the reply begins with {first[:40]!r}")
    headers = []
    for line in lines:
        name, colon, value = line.decode("utf-8", "surrogateescape").partition(":")
        if not colon or not name or name != name.strip():
            raise HttpError(f"a header of the reply is {line[:40]!r}")
        headers.append((name, value.strip()))
    return int(match[1]), (match[2] or b"").decode("latin-1"), tuple(headers)


def _length(
    headers: tuple[tuple[str, str], ...], limit: int, header: str = "content-length"
) -> int:
    lengths = {value for name, value in headers if name.lower() == header}
    text = lengths.pop() if len(lengths) == 1 else ""
    if lengths or (text and not re.fullmatch("[0-9]{1,19}", text)):
        raise HttpError("the reply has no valid Content-Length")
    if any(name.lower() == "transfer-encoding" for name, _ in headers):
        raise HttpError("the reply is framed in a way that is not offered here")
    length = int(text or 0)
    if length > limit:
        raise HttpError(f"the reply has {length} bytes, more than {limit}")
    return length
