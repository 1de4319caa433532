"""Unmodified boto3 clients on virtual time: their requests go over in-memory connections.

Only the network is replaced.
boto3 itself still produces the headers, digests, checks and errors.
The date, signature and invocation ID headers are replaced by constants,
so that two runs with the same seed send the same bytes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from io import BytesIO
from typing import Any
from urllib.parse import urlsplit

from botocore.awsrequest import AWSPreparedRequest, AWSResponse
from botocore.exceptions import ConnectionClosedError, EndpointConnectionError, ReadTimeoutError
from urllib3 import HTTPResponse

from straybit.backends.virtual.tasks import Tasks
from straybit_nodes.http1 import Framing, HttpError, HttpReply, Request, talk

CONSTANT_HEADERS = {
    "x-amz-date": "20080720T000000Z",
    "authorization": "AWS4-HMAC-SHA256 Credential=straybit/20080720/us-east-1/s3/aws4_request, "
    "SignedHeaders=host;x-amz-content-sha256;x-amz-date, Signature=" + "0" * 64,
    "amz-sdk-invocation-id": "00000000-0000-4000-8000-000000000000",
}
"""Constant values for headers that differ between runs, by lower-case name.

No simulated node verifies them.
"""
FRAMING_BY_HEADER: dict[str, Framing] = {"content-length": "length", "transfer-encoding": "chunked"}
MAX_REPLY_BYTES = 64 * 1024 * 1024
"""Maximum size of a reply, in bytes."""
CONNECTION_HEADERS = {*FRAMING_BY_HEADER, "expect", "connection"}
"""Headers that the connection adds itself, or does not need."""


def send_request(tasks: Tasks, timeout_s: float, prepared: AWSPreparedRequest) -> AWSResponse:
    """Send a client's request to its balancer, and return the reply.

    Raises a botocore exception on timeout or connection failure.
    """
    url = urlsplit(prepared.url)
    target = f"{url.path}?{url.query}" if url.query else url.path

    request = Request(
        prepared.method,
        target,
        headers=(("Host", url.netloc), ("Accept-Encoding", "identity"), *_headers(prepared)),
        body=_body(prepared),
        framing=_framing(prepared),
    )

    async def call() -> HttpReply:
        try:
            connection = await asyncio.open_connection(url.hostname, url.port)
        except OSError as error:
            raise EndpointConnectionError(endpoint_url=prepared.url, error=error) from None
        return await talk(connection, request, MAX_REPLY_BYTES)

    try:
        reply = tasks.run(call(), within_s=timeout_s)
    except TimeoutError:
        raise ReadTimeoutError(endpoint_url=prepared.url) from None
    except (OSError, HttpError):
        raise ConnectionClosedError(endpoint_url=prepared.url) from None
    headers = dict(reply.headers)
    raw = HTTPResponse(
        BytesIO(reply.body), headers=headers, status=reply.status, preload_content=False
    )
    return AWSResponse(prepared.url, reply.status, headers, raw)  # type: ignore[arg-type]  # any mapping will do


def _framing(prepared: AWSPreparedRequest) -> Framing:
    names = {name.lower() for name in prepared.headers}
    for name, framing in FRAMING_BY_HEADER.items():
        if name in names:
            return framing
    return "none"


def _body(prepared: AWSPreparedRequest) -> bytes:
    body: Any = prepared.body or b""
    data = body.read() if hasattr(body, "read") else body
    return data.encode() if isinstance(data, str) else bytes(data)


def _headers(prepared: AWSPreparedRequest) -> Iterator[tuple[str, str]]:
    for name, value in prepared.headers.items():
        if name.lower() not in CONNECTION_HEADERS:
            text = value.decode() if isinstance(value, bytes) else str(value)
            yield name, CONSTANT_HEADERS.get(name.lower(), text)
