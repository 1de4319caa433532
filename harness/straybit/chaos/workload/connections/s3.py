"""The connections of workloads to S3.

botocore signs and sends their requests. boto3's models, events and parsers are left out,
because they take most of the processor time of a small request.
"""

from __future__ import annotations

import base64
import hashlib
import threading
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import partial
from typing import TYPE_CHECKING
from urllib.parse import quote
from xml.etree import ElementTree as ET

from typing_extensions import override

from straybit.chaos.history.operations import digest_of
from straybit.chaos.workload.connections.connection import Kind, RefusedError, UnmetError
from straybit.chaos.workload.connections.keys import (
    ConditionalWriter,
    Deleter,
    KeyConnection,
    Lister,
    StagedWriter,
)
from straybit.chaos.workload.connections.s3_errors import (
    NoConnectionError,
    ReplyError,
    raise_unless_ok,
)
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.s3_clients import S3, Reply, S3Address, ignore_unverified_warning

if TYPE_CHECKING:
    from botocore.awsrequest import AWSResponse

PART_BYTES = 5 << 20
"""The smallest size that S3 allows for any part of an upload but the last."""
MAX_ETAGS = 10_000

_NAMESPACE = "http://s3.amazonaws.com/doc/2006-03-01/"
KINDS = frozenset(
    {
        Kind.ADD,
        Kind.GET,
        Kind.PUT,
        Kind.DELETE,
        Kind.LIST,
        Kind.COPY,
        Kind.MULTIPART,
        Kind.IF_MATCH,
        Kind.IF_NONE_MATCH,
    }
)


def object_store(
    name: str,
    nodes: Collection[str],
    client_of: Callable[[str, str], S3],
    *,
    bucket: str,
    timeout_s: float,
) -> Store:
    """Return a `Store` that reaches an S3 bucket through the given endpoints.

    `client_of` returns the client for an endpoint and the name of a checksum.
    """
    etags = ETags()

    def connect(node: str, timeout_s: float) -> S3Connection:
        address = client_of(node, "md5").address
        return S3Connection(address, bucket, timeout_s=timeout_s, etags=etags)

    return Store(
        name,
        dict.fromkeys(nodes, KINDS),
        connect,
        timeout_s=timeout_s,
        stores_objects=True,
        probed_kinds=(Kind.ADD, Kind.GET),
        connect_with_checksum=lambda node, name: Boto3Connection(client_of(node, name), bucket),
    )


class Boto3Connection(KeyConnection, Deleter):
    """A workload's connection to S3 that sends its requests with an ordinary boto3 client.

    It is used to test whether boto3's checksums detect a flipped bit. The client is shared.
    """

    def __init__(self, s3: S3, bucket: str) -> None:
        self._s3 = s3
        self._bucket = bucket

    @override
    def put(self, key: str, value: bytes) -> None:
        raise_unless_ok(self._s3.put(self._bucket, key, value))

    @override
    def get(self, key: str) -> bytes | None:
        reply = self._s3.get(self._bucket, key)
        return None if reply.status == 404 else raise_unless_ok(reply).body

    @override
    def delete(self, key: str) -> None:
        raise_unless_ok(self._s3.delete(self._bucket, key))


class ETags:
    """A cache of the ETags that an S3 server gave to the latest values. Thread-safe.

    An ETag need not be the MD5 of its value.
    """

    def __init__(self) -> None:
        self._by_digest: dict[str, str] = {}
        self._lock = threading.Lock()

    def add(self, value: bytes, etag: str | None) -> None:
        """Remember the ETag that an S3 server gave to a value, for later conditional writes."""
        digest = digest_of(value)
        with self._lock:
            if etag:
                self._by_digest[digest] = '"{}"'.format(etag.strip('"'))
            if len(self._by_digest) > MAX_ETAGS:
                del self._by_digest[next(iter(self._by_digest))]

    def of(self, value: bytes) -> str:
        """Return the ETag that S3 gave to a value. Raises RefusedError if none is known."""
        if etag := self._by_digest.get(digest_of(value)):
            return etag
        raise RefusedError("the server has sent no ETag")


class S3Connection(KeyConnection, Deleter, ConditionalWriter, Lister, StagedWriter):
    """A workload's connection to an S3 endpoint. Its uploads carry an MD5 checksum."""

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

    @override
    def put(self, key: str, value: bytes) -> None:
        reply = _require_success(self._send("PUT", f"/{key}", value))
        self._etags.add(value, _etag_of(reply))

    @override
    def add(self, key: str, value: bytes) -> None:
        """Store a value under a new key, and create the bucket if it is missing."""
        try:
            self.put(key, value)
        except ReplyError as error:
            if error.reply.code != "NoSuchBucket":
                raise
            self._send("PUT", "", _location_of(self._address.region))
            self.put(key, value)

    @override
    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        condition = {"If-Match": self._etags.of(expected)} if expected else {"If-None-Match": "*"}
        reply = self._send("PUT", f"/{key}", value, condition)
        if reply.status_code == 412 or (expected and _error_code(reply) == "NoSuchKey"):
            raise UnmetError(_describe(reply))
        self._etags.add(value, _etag_of(_require_success(reply)))

    @override
    def get(self, key: str) -> bytes | None:
        """Return the value of a key, or None if S3 says that it is absent.

        A balancer's own 404 says nothing about the key, and raises an error.
        """
        reply = self._send("GET", f"/{key}")
        if reply.status_code == 404 and _error_code(reply):
            return None
        self._etags.add(_require_success(reply).content, _etag_of(reply))
        return reply.content

    @override
    def delete(self, key: str) -> None:
        _require_success(self._send("DELETE", f"/{key}"))

    @override
    def list_sizes(self, prefix: str) -> dict[str, int]:
        listing = _document(self._send("GET", f"?list-type=2&prefix={prefix}"), "ListBucketResult")
        if listing.findtext("{*}IsTruncated") == "true":
            raise RefusedError("the listing has several pages")
        return {
            entry.findtext("{*}Key", ""): int(entry.findtext("{*}Size", ""))
            for entry in listing.iterfind("{*}Contents")
        }

    @override
    def staged(
        self, kind: Kind, key: str, value: bytes
    ) -> AbstractContextManager[Callable[[], None]]:
        return self._with_source(key, value) if kind is Kind.COPY else self._with_parts(key, value)

    @override
    def close(self) -> None:
        self._session.close()

    @contextmanager
    def _with_source(self, key: str, value: bytes) -> Iterator[Callable[[], None]]:
        """Prepare a server-side copy in S3: upload its source, and yield a function to copy it.

        The source is written once, so the value stays unique.
        It is kept if the copy fails, since a failed copy may still take effect later.
        """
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
        """Upload the parts of an S3 multipart upload, and return the XML that completes it."""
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
        request.stream_output = True  # so that an error in the body can be told from no reply
        try:
            reply = (address.answer or self._session.send)(request.prepare())
        except (EndpointConnectionError, ConnectTimeoutError):
            raise NoConnectionError("no connection") from None
        except BotoCoreError as error:
            raise TimeoutError(f"no reply ({type(error).__name__})") from None
        _read_body(reply)
        if body and reply.status_code >= 300:
            self.close()  # MinIO resets the connection of an upload that it has not read
        return reply


def _read_body(reply: AWSResponse) -> None:
    from urllib3.exceptions import HTTPError, ReadTimeoutError  # noqa: PLC0415 - with botocore

    try:
        size = len(reply.content)
    except ReadTimeoutError:
        raise TimeoutError("no reply (ReadTimeoutError)") from None
    except HTTPError:
        size = -1
    if size < int(_header(reply, "content-length") or 0):  # urllib3 1 does not compare the two
        raise OSError("the reply was cut short")


def _location_of(region: str | None) -> bytes:
    """Return the body of the request that creates an S3 bucket in a region.

    It is empty for us-east-1, since S3 requires a body only for the other regions.
    """
    if region in (None, "us-east-1"):
        return b""
    configuration = ET.Element("CreateBucketConfiguration", xmlns=_NAMESPACE)
    ET.SubElement(configuration, "LocationConstraint").text = region
    return bytes(ET.tostring(configuration))


def _header(reply: AWSResponse, name: str) -> str | None:
    value: str | None = reply.headers.get(name)
    return value


def _etag_of(reply: AWSResponse) -> str | None:
    return _header(reply, "etag")


def _require_success(reply: AWSResponse) -> AWSResponse:
    if reply.status_code >= 300:
        raise_unless_ok(Reply(ok=False, status=reply.status_code, code=_error_code(reply)))
    return reply


def _document(reply: AWSResponse, name: str) -> ET.Element:
    """Parse an S3 reply as the XML element `name`, and raise OSError for anything else.

    A slow request can get an error in its body after the status 200.
    """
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
