"""Receives clients' requests, and verifies their signatures and digests first."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass

import msgspec
from aiohttp import web

from straybit_nodes.storage.answers import S3Reply
from straybit_nodes.storage.body import announce_large, read_body
from straybit_nodes.storage.digests import PREFIX, check, md5_hex
from straybit_nodes.storage.documents import MAX_DOCUMENT
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.record import STAMP_HEADER, unseal_stamp
from straybit_nodes.storage.request import COPY_SOURCE, MAX_BODY, Operation, S3Call, parse_request
from straybit_nodes.storage.service import S3Service
from straybit_nodes.storage.signatures import Credentials, Signed, is_presigned, verify, verify_url

_STORED = frozenset({Operation.PUT_OBJECT, Operation.UPLOAD_PART})
_LARGE = 64 * 1024
"""Size in bytes from which hashing in a thread is worthwhile: MD5 takes 0.2 ms for it."""
_DOCUMENTS = frozenset(
    {Operation.CREATE_BUCKET, Operation.DELETE_OBJECTS, Operation.COMPLETE_MULTIPART_UPLOAD}
)


@dataclass(eq=False)
class Front:
    """Verifies signatures, receives bodies, verifies their digests, and calls the service.

    Without `credentials`, signatures are ignored;
    `now_ns` is the clock used to check the time of a signature.
    Without `content-checksum`, digests are not even read, as in early 2008.
    """

    service: S3Service
    credentials: Credentials | None
    now_ns: Callable[[], int]

    async def answer(self, request: web.BaseRequest, hold: Callable[[int], None]) -> S3Reply:
        """Answer a client; `hold` is called with the size of data before it is read.

        Raises S3Error; Refused if the body does not match its digests.
        """
        call = parse_request(request.method, request.raw_path)
        signed = self._verify_signature(request)
        body, trailers = b"", dict[str, str]()
        if call.operation in _STORED and COPY_SOURCE not in request.headers:
            body, trailers = await read_body(request, hold, MAX_BODY, signed)
        elif call.operation in _DOCUMENTS and (
            request.content_length or not request.content.is_eof()
        ):
            body, trailers = await read_body(request, hold, MAX_DOCUMENT, signed)
        digests = _body_headers(request.headers, call) if self.service.checksums else {}
        checksums, md5 = await _compute_digests(
            body, digests, trailers, stored=call.operation in _STORED
        )
        await asyncio.sleep(
            0
        )  # lets the event loop notice whether the client has closed the connection
        if request.transport is None or request.transport.is_closing():
            raise S3Error("RequestTimeout", "The client did not wait for the answer.")
        stamp = unseal_stamp(request.headers.get(STAMP_HEADER, ""))
        received = {
            "headers": request.headers,
            "body": body,
            "checksums": checksums,
            "md5": md5,
            "stamp": stamp,
        }
        return await self.service.handle(
            msgspec.structs.replace(call, **received, hold=announce_large(request, hold))
        )

    def _verify_signature(self, request: web.BaseRequest) -> Signed | None:
        if self.credentials is None:
            return None
        headers = {name.lower(): ",".join(request.headers.getall(name)) for name in request.headers}
        check = verify_url if is_presigned(request.raw_path) else verify
        return check(
            request.method,
            request.raw_path,
            headers,
            credentials=self.credentials,
            now_s=self.now_ns() / 1e9,
        )


async def _compute_digests(
    body: bytes, digests: Mapping[str, str], trailers: Mapping[str, str], *, stored: bool
) -> tuple[dict[str, str], str]:
    """Return the checksums to store, and the MD5, which is an object's ETag.

    Raises the same errors as `check`.
    For a large body, both are computed at the same time in threads,
    so that the event loop is not blocked.
    """
    if not stored:
        return check(body, digests, trailers) if body else {}, ""
    if len(body) < _LARGE:
        return check(body, digests, trailers), md5_hex(body)
    return await asyncio.gather(
        asyncio.to_thread(check, body, digests, trailers), asyncio.to_thread(md5_hex, body)
    )


def _body_headers(headers: Mapping[str, str], call: S3Call) -> Mapping[str, str]:
    """Return the headers without the digests that do not cover the body.

    Those cover the object that a completion or a copy creates.
    """
    if call.operation is Operation.COMPLETE_MULTIPART_UPLOAD or COPY_SOURCE in headers:
        return {
            name.lower(): value
            for name, value in headers.items()
            if not name.lower().startswith(PREFIX)
        }
    return headers
