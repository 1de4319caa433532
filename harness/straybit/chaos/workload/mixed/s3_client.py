"""The mixed workload's client for S3.

botocore signs and sends its requests. boto3's models, events and parsers are left out,
because they take most of the processor time of a small request.
"""

from __future__ import annotations

import base64
import hashlib
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import quote
from xml.etree import ElementTree as ET

from straybit.chaos.history.operations import digest_of
from straybit.chaos.workload.mixed.clients import KeyClient, Kind
from straybit.chaos.workload.recorder import RefusedError, UnmetError
from straybit.chaos.workload.s3_clients import S3Address, ignore_unverified_warning

if TYPE_CHECKING:
    from botocore.awsrequest import AWSResponse

PART_BYTES = 5 << 20
"""The least that S3 allows for any part but the last."""
MAX_ETAGS = 10_000

_TIMEOUT_STATUSES = (408, 499)
"""The only errors of the class 4xx after which a server may still carry out the request."""


class ETags:
    """The ETags of the latest values, which need not be their MD5s. Thread-safe."""

    def __init__(self) -> None:
        self._by_digest: dict[str, str] = {}
        self._lock = threading.Lock()

    def add(self, value: bytes, etag: str | None) -> None:
        """Remember what the server has called a value."""
        digest = digest_of(value)
        with self._lock:
            if etag:
                self._by_digest[digest] = '"{}"'.format(etag.strip('"'))
            if len(self._by_digest) > MAX_ETAGS:
                del self._by_digest[next(iter(self._by_digest))]

    def of(self, value: bytes) -> str:
        """Return the ETag of a value. Raises RefusedError."""
        if etag := self._by_digest.get(digest_of(value)):
            return etag
        raise RefusedError("the server has sent no ETag")


class S3KeyClient(KeyClient):
    """See `KeyClient`. It has one connection, so only one thread may use it."""

    kinds = frozenset(Kind)
    stores_objects = True

    def __init__(self, address: S3Address, bucket: str, *, timeout_s: float, etags: ETags) -> None:
        from botocore.auth import S3SigV4Auth  # noqa: PLC0415 - slow
        from botocore.credentials import Credentials  # noqa: PLC0415 - with botocore
        from botocore.httpsession import URLLib3Session  # noqa: PLC0415 - with botocore

        self._address = address
        self._bucket = bucket
        self._etags = etags
        self._session = URLLib3Session(verify=address.verifies, timeout=timeout_s)  # type: ignore[arg-type]  # any number will do
        region = address.region or "us-east-1"
        self._signer = address.keys and S3SigV4Auth(Credentials(*address.keys), "s3", region)

    def put(self, key: str, value: bytes) -> None:
        """See KeyClient."""
        reply = _require_success(self._send("PUT", f"/{key}", value))
        self._etags.add(value, _etag_of(reply))

    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        """See KeyClient."""
        condition = {"If-Match": self._etags.of(expected)} if expected else {"If-None-Match": "*"}
        reply = self._send("PUT", f"/{key}", value, condition)
        if reply.status_code == 412 or (expected and _error_code(reply) == "NoSuchKey"):
            raise UnmetError(_describe(reply))
        self._etags.add(value, _etag_of(_require_success(reply)))

    def get(self, key: str) -> bytes | None:
        """See KeyClient. A balancer's own 404 says nothing about the key."""
        reply = self._send("GET", f"/{key}")
        if reply.status_code == 404 and _error_code(reply):
            return None
        self._etags.add(_require_success(reply).content, _etag_of(reply))
        return reply.content

    def delete(self, key: str) -> None:
        """See KeyClient."""
        _require_success(self._send("DELETE", f"/{key}"))

    def list_sizes(self, prefix: str) -> dict[str, int]:
        """See KeyClient."""
        listing = _document(self._send("GET", f"?list-type=2&prefix={prefix}"), "ListBucketResult")
        if listing.findtext("{*}IsTruncated") == "true":
            raise RefusedError("the listing has several pages")
        return {
            entry.findtext("{*}Key", ""): int(entry.findtext("{*}Size", ""))
            for entry in listing.iterfind("{*}Contents")
        }

    def staged(
        self, kind: Kind, key: str, value: bytes
    ) -> AbstractContextManager[Callable[[], None]]:
        """See KeyClient."""
        return self._with_source(key, value) if kind is Kind.COPY else self._with_parts(key, value)

    def close(self) -> None:
        """See KeyClient."""
        self._session.close()

    @contextmanager
    def _with_source(self, key: str, value: bytes) -> Iterator[Callable[[], None]]:
        """The source is written once, so the value stays unique. A failed copy may yet need it."""
        source = f"source-{digest_of(value)}"
        _require_success(self._send("PUT", f"/{source}", value))
        headers = {"x-amz-copy-source": f"/{self._bucket}/{source}"}
        copy = partial(self._send, "PUT", f"/{key}", b"", headers)
        yield partial(self._finish, value, copy, "CopyObjectResult")
        with suppress(OSError):  # it is removed with the bucket
            self.delete(source)

    @contextmanager
    def _with_parts(self, key: str, value: bytes) -> Iterator[Callable[[], None]]:
        begun = _document(self._send("POST", f"/{key}?uploads"), "InitiateMultipartUploadResult")
        upload = f"/{key}?uploadId={quote(begun.findtext('{*}UploadId', ''), safe='')}"
        try:
            complete = partial(self._send, "POST", upload, self._upload_parts(upload, value))
            yield partial(self._finish, value, complete, "CompleteMultipartUploadResult")
        except RefusedError:
            with suppress(OSError):  # it is removed with the bucket
                self._send("DELETE", upload)
            raise

    def _upload_parts(self, upload: str, value: bytes) -> bytes:
        """Return the document that completes the upload."""
        parts = ET.Element("CompleteMultipartUpload")
        for number, start in enumerate(range(0, len(value), PART_BYTES), 1):
            body = value[start : start + PART_BYTES]
            reply = _require_success(self._send("PUT", f"{upload}&partNumber={number}", body))
            part = ET.SubElement(parts, "Part")
            ET.SubElement(part, "PartNumber").text = str(number)
            ET.SubElement(part, "ETag").text = _etag_of(reply)
        return bytes(ET.tostring(parts))

    def _finish(self, value: bytes, send: Callable[[], AWSResponse], name: str) -> None:
        self._etags.add(value, _document(send(), name).findtext("{*}ETag"))

    def _send(
        self, method: str, target: str, body: bytes = b"", headers: Mapping[str, str] | None = None
    ) -> AWSResponse:
        from botocore.awsrequest import AWSRequest  # noqa: PLC0415 - slow
        from botocore.exceptions import BotoCoreError, ConnectTimeoutError, EndpointConnectionError  # noqa: PLC0415 - with botocore

        address = self._address
        request = AWSRequest(method, f"{address.endpoint}/{self._bucket}{target}", headers, body)
        if body and method == "PUT":
            md5 = hashlib.md5(body, usedforsecurity=False).digest()
            request.headers["Content-MD5"] = base64.b64encode(md5).decode()
        if self._signer:
            self._signer.add_auth(request)
        if not address.verifies:
            ignore_unverified_warning()
        try:
            reply = (address.answer or self._session.send)(request.prepare())
        except (EndpointConnectionError, ConnectTimeoutError):
            raise RefusedError("no connection") from None
        except BotoCoreError as error:
            raise OSError(f"no reply ({type(error).__name__})") from None
        if body and reply.status_code >= 300:
            self.close()  # MinIO resets the connection of an upload that it has not read
        # urllib3 1 does not compare the two.
        if len(reply.content) < int(_header(reply, "content-length") or 0):
            raise OSError("the reply was cut short")
        return reply


def _header(reply: AWSResponse, name: str) -> str | None:
    value: str | None = reply.headers.get(name)
    return value


def _etag_of(reply: AWSResponse) -> str | None:
    return _header(reply, "etag")


def _require_success(reply: AWSResponse) -> AWSResponse:
    status = reply.status_code
    if 400 <= status < 500 and status not in _TIMEOUT_STATUSES:
        raise RefusedError(_describe(reply))
    if status >= 300:
        raise OSError(_describe(reply))
    return reply


def _document(reply: AWSResponse, name: str) -> ET.Element:
    """Return the XML of a reply. A slow request can get an error after its status 200."""
    document = _parse(_require_success(reply))
    if not document.tag.endswith(name):
        raise OSError(f"{_describe(reply)}, without a {name}")
    return document


def _parse(reply: AWSResponse) -> ET.Element:
    try:
        return ET.fromstring(reply.content.strip())
    except ET.ParseError:
        return ET.Element("")


def _error_code(reply: AWSResponse) -> str:
    return _parse(reply).findtext("{*}Code", "")


def _describe(reply: AWSResponse) -> str:
    return f"{reply.status_code} {_error_code(reply)}".strip()
