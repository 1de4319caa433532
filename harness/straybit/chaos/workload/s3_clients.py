"""Unmodified boto3 clients, configured to send the checksums of 2008 or of today.

Detection depends on the checksums that a client sends (observed with botocore 1.44):
over plain HTTP, today's defaults send a CRC32 and sign the SHA-256 of the body;
a client of early 2008 sent neither, and sent a Content-MD5 only if the caller supplied one.
A mode sends the same checksums with every supported version of botocore.
Retries are off, because a retry hides the fault.
HTTP_PROXY is ignored: every endpoint is a link's listener on this machine,
which an external HTTP proxy cannot reach.
"""

from __future__ import annotations

import base64
import functools
import hashlib
import threading
import warnings
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

import google_crc32c
import msgspec

from straybit.chaos.workload.old_botocore import emulate_checksum_settings, has_checksum_settings

if TYPE_CHECKING:
    from boto3.session import Session
    from botocore.awsrequest import AWSPreparedRequest, AWSResponse
    from mypy_boto3_s3 import S3Client

PLACEHOLDER_KEYS = ("straybit", "straybit")
"""Keys for servers that do not check signatures; boto3 sends no request without keys."""
PARSE = "client:parse"
"""`noticed_by` of a reply that the client could not parse.

This is detection by luck: a flip of a different bit could have gone unnoticed.
"""
BAD_SIGNED_HASH = "XAmzContentSHA256Mismatch"
BAD_CHECKSUM_CODES = frozenset(
    {"BadDigest", "InvalidDigest", "XAmzContentChecksumMismatch", BAD_SIGNED_HASH}
)
"""The error codes with which S3 servers refuse a body that does not match its checksum."""


UNPROCESSED_CODES = frozenset({"ServiceUnavailable", "SlowDown", "400", "502", "503", "504"})
"""Error codes for requests that were not processed.

boto3 reports the status as the code if the reply is not an error of S3. That happens if a server
could not even parse the request, or if a balancer found no server.
"""


class Mode(msgspec.Struct, frozen=True):
    """A configuration of an S3 client that decides which checksums it sends.

    `checksum` names the headers that protect the body, if any.
    `algorithm` is the one that the client announces at the start of a multipart upload.
    """

    name: str
    era: str
    checksum: str
    signed: bool = False
    calculate: str = "when_required"
    arguments: Callable[[bytes], dict[str, Any]] = lambda _: {}
    algorithm: str = ""


def _md5(body: bytes) -> dict[str, Any]:
    md5 = hashlib.md5(body, usedforsecurity=False).digest()
    return {"ContentMD5": base64.b64encode(md5).decode()}


MODES: dict[str, Mode] = {
    mode.name: mode
    for mode in (
        Mode("2008-plain", "2008", ""),
        Mode("2008-md5", "2008", "Content-MD5", arguments=_md5),
        Mode("today-off", "today", ""),
        Mode("today-signed", "today", "x-amz-content-sha256", signed=True),
        Mode(
            "today-crc32",
            "today",
            "x-amz-checksum-crc32",
            calculate="when_supported",
            algorithm="CRC32",
        ),
        Mode(
            "today-sha256",
            "today",
            "x-amz-checksum-sha256",
            calculate="when_supported",
            arguments=lambda _: {"ChecksumAlgorithm": "SHA256"},
            algorithm="SHA256",
        ),
        Mode(
            "today-default",
            "today",
            "x-amz-checksum-crc32, x-amz-content-sha256",
            signed=True,
            calculate="when_supported",
            algorithm="CRC32",
        ),
    )
}
"""Every mode in which the workload can write, by name."""


def _crc32c(body: bytes) -> dict[str, Any]:
    """Return the boto3 argument that sends the CRC32C checksum of an upload's body.

    botocore could compute that itself only with the package awscrt.
    """
    crc = google_crc32c.value(body).to_bytes(4, "big")
    return {"ChecksumCRC32C": base64.b64encode(crc).decode()}


DEFAULT_CHECKSUM = "default"
CHECKSUMS: dict[str, Mode] = {
    "md5": MODES["2008-md5"],
    "crc32": MODES["today-crc32"],
    "crc32c": Mode(
        "today-crc32c", "today", "x-amz-checksum-crc32c", arguments=_crc32c, algorithm="CRC32C"
    ),
    "sha256": MODES["today-sha256"],
    "none": MODES["2008-plain"],
    DEFAULT_CHECKSUM: MODES["today-default"],
}
"""For each checksum, the mode of a client that sends only that one.

By default, boto3 sends a CRC32 and signs a SHA-256.
"""


def checksum_name(checksum: str | None) -> str:
    """Normalize the name of an S3 checksum algorithm, such as `CRC32`; None means `none`.

    The result is a key in `CHECKSUMS`. Raises ValueError for an unknown name.
    """
    name = "none" if checksum is None else str(checksum).lower().replace("-", "")
    if name not in CHECKSUMS:
        raise ValueError(f"unknown checksum {checksum!r}; choose from {', '.join(CHECKSUMS)}")
    return name


def explain_unsent(check: str, checksum: str) -> str:
    """Return advice if a test expects a checksum algorithm that its S3 clients don't send.

    `check` is the expected algorithm, and `checksum` the clients' setting.
    """
    in_use = ("crc32", "sha256") if checksum == DEFAULT_CHECKSUM else (checksum,)
    if check not in CHECKSUMS or check in in_use:
        return ""
    return f'The clients of this trial send no {check}: pass checksum="{check}" to cluster.trial.'


class Reply(msgspec.Struct, frozen=True):
    """The result of an S3 request: `ok`, or an HTTP status (0 if no reply) and error code.

    `noticed_by` names the client-side check that rejected the reply, if any.
    """

    ok: bool
    status: int = 200
    code: str = ""
    etag: str = ""
    body: bytes = b""
    noticed_by: str = ""

    @property
    def refusal(self) -> str:
        """Why an S3 request was rejected, or an empty string.

        That is the name of the client's own failed check, or the server's error as
        `http:STATUS:CODE`.
        """
        if self.noticed_by:
            return self.noticed_by
        if self.ok or not self.status:
            return ""
        return f"http:{self.status}:{self.code}"

    @property
    def error(self) -> str:
        """A short text on why an S3 request failed, such as `503 SlowDown`."""
        if self.is_cut_short:
            return "the reply was cut short"
        if self.is_lost:
            return f"no reply ({self.code})"
        return f"{self.status} {self.code or self.noticed_by}"

    @property
    def is_refused(self) -> bool:
        """Whether the request certainly had no effect: it got a 4xx status, or no connection."""
        return 400 <= self.status < 500 or self.code == "EndpointConnectionError"

    @property
    def is_bad_checksum(self) -> bool:
        """Whether the server refused a body because it did not match its checksum."""
        return self.code in BAD_CHECKSUM_CODES

    @property
    def is_denied(self) -> bool:
        """Whether the S3 server denied the request, as for a lack of rights or of space."""
        if self.is_bad_checksum or self.status in (404, 408, 429):  # missing, slow or too frequent
            return False
        return 400 <= self.status < 500 or self.status == 507

    @property
    def is_cut_short(self) -> bool:
        """Whether the server closed the connection after the headers of its reply."""
        return self.code in ("ResponseStreamingError", "IncompleteReadError")

    @property
    def is_lost(self) -> bool:
        """Whether an S3 request got no reply, and no check of the client explains why."""
        return not (self.status or self.noticed_by)


class S3Request(msgspec.Struct, frozen=True):
    """One request of an S3 client.

    `key` is empty if the request is about a bucket. `body` is None if a file is uploaded.
    """

    method: str
    bucket: str
    key: str = ""
    body: bytes | None = None
    is_multipart: bool = False

    @property
    def path(self) -> str:
        """The URL path of an S3 request, as it is sent and as a fault's receipt shows it."""
        return quote(f"/{self.bucket}/{self.key}" if self.key else f"/{self.bucket}")


@dataclass(frozen=True, repr=False)
class S3Address:
    """The URL, credentials and other settings for reaching an S3 endpoint.

    The class `S3` documents the fields.
    """

    endpoint: str
    keys: tuple[str, str] | None
    region: str | None
    answer: Callable[[AWSPreparedRequest], AWSResponse] | None
    verifies: bool


class S3:
    """A boto3 client for one S3 endpoint, which sends a chosen set of checksums. Thread-safe.

    `deadline_s` limits both the wait for a connection and each wait for data.
    `keys` are the access key and the secret key. With None, requests are not signed.
    Server and network errors are returned as a `Reply`, not raised.
    If `answer` is given, it handles each request instead of the network;
    its exceptions count as network errors.
    Without `verifies`, any certificate is accepted. That is for a test server in a container.
    """

    def __init__(
        self,
        endpoint: str,
        mode: Mode = MODES["today-default"],
        *,
        deadline_s: float = 1.0,
        keys: tuple[str, str] | None = ("", ""),
        region: str | None = None,
        answer: Callable[[AWSPreparedRequest], AWSResponse] | None = None,
        verifies: bool = True,
    ) -> None:
        self.mode = mode
        self.on_reply: Callable[[Reply], None] = lambda _: None
        self.send: Callable[[S3Request, Callable[[], Reply]], Reply] = lambda _, send: send()
        """A hook around each request, which must call its second argument and return the result."""
        if keys is not None and not all(keys):
            keys = PLACEHOLDER_KEYS
        self.address = S3Address(endpoint, keys, region, answer, verifies)
        self._client = _boto3_client(endpoint, mode, deadline_s, keys, region, verifies=verifies)
        if not verifies:
            self._client.meta.events.register("before-send.s3", ignore_unverified_warning)
        if answer is not None:
            stand_in: Callable[..., Any] = lambda request, **_: answer(request)  # noqa: E731 - typed as the stubs want it
            self._client.meta.events.register("before-send.s3", stand_in)

    def create_bucket(self, bucket: str) -> Reply:
        """Create a bucket if it does not exist."""
        arguments: dict[str, Any] = {"Bucket": bucket}
        region = self._client.meta.region_name
        if region != "us-east-1":  # S3 requires the constraint elsewhere, and refuses it there
            arguments["CreateBucketConfiguration"] = {"LocationConstraint": region}
        return self._request(
            S3Request("PUT", bucket), lambda: self._client.create_bucket(**arguments)
        )

    def put(self, bucket: str, key: str, body: bytes | str) -> Reply:
        """Upload an S3 object with this client's checksums. Text is sent as UTF-8.

        Raises TypeError for a body that cannot be sent.
        """
        if isinstance(body, str):
            body = body.encode()
        elif isinstance(body, bytearray | memoryview):
            body = bytes(body)
        elif not isinstance(body, bytes) and not hasattr(body, "read"):  # boto3 also takes files
            raise TypeError(f"the body must be bytes or str, not {type(body).__name__}")
        # Computed outside `_call`, which would mistake a TypeError for an unreadable reply.
        checksum_arguments = self.mode.arguments(body)
        return self._request(
            S3Request("PUT", bucket, key, body if isinstance(body, bytes) else None),
            lambda: self._client.put_object(
                Bucket=bucket, Key=key, Body=body, **checksum_arguments
            ),
        )

    def put_multipart(self, bucket: str, key: str, body: bytes) -> Reply:
        """Upload an object as the only part of a multipart upload. Abort it if that fails."""
        client = self._client
        algorithm = self.mode.algorithm
        announced: dict[str, Any] = {"ChecksumAlgorithm": algorithm} if algorithm else {}
        checksum_arguments = self.mode.arguments(body)
        upload: dict[str, Any] = {"Bucket": bucket, "Key": key}

        def call() -> Mapping[str, Any]:
            upload["UploadId"] = client.create_multipart_upload(**upload, **announced)["UploadId"]
            sent = dict(client.upload_part(**upload, PartNumber=1, Body=body, **checksum_arguments))
            part: Any = {"PartNumber": 1, "ETag": sent["ETag"]}
            if (name := f"Checksum{algorithm}") in sent:
                part[name] = sent[name]
            return client.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})

        reply = self._request(S3Request("PUT", bucket, key, body), call)
        if not reply.ok and "UploadId" in upload:
            self._reply_to(lambda: client.abort_multipart_upload(**upload))
        return reply

    def get(self, bucket: str, key: str) -> Reply:
        """Download a whole S3 object, and return the reply.

        If the object's checksum is wrong, the reply's `noticed_by` is `client:checksum`.
        """

        def call() -> dict[str, Any]:
            response = self._client.get_object(Bucket=bucket, Key=key)
            return {**response, "read": response["Body"].read()}

        return self._request(S3Request("GET", bucket, key), call)

    def delete(self, bucket: str, key: str) -> Reply:
        """DELETE an object. Deleting a missing object succeeds."""
        return self._request(
            S3Request("DELETE", bucket, key),
            lambda: self._client.delete_object(Bucket=bucket, Key=key),
        )

    def remove_bucket(self, bucket: str) -> Reply:
        """Delete a bucket and all its objects."""

        def call() -> Mapping[str, Any]:
            for page in self._client.get_paginator("list_objects_v2").paginate(Bucket=bucket):
                for stored in page.get("Contents", ()):
                    self._client.delete_object(Bucket=bucket, Key=stored["Key"])
            return self._client.delete_bucket(Bucket=bucket)

        return self._request(S3Request("DELETE", bucket), call)

    def close(self) -> None:
        """Close the client's connections."""
        self._client.close()

    def _request(self, request: S3Request, call: Callable[[], Any]) -> Reply:
        return self.send(request, lambda: self._call(call))

    def _call(self, call: Callable[[], Any]) -> Reply:
        reply = self._reply_to(call)
        self.on_reply(reply)
        return reply

    def _reply_to(self, call: Callable[[], Any]) -> Reply:
        from botocore.exceptions import BotoCoreError, ClientError, FlexibleChecksumError  # noqa: PLC0415 - slow
        from botocore.parsers import ResponseParserError  # noqa: PLC0415 - with botocore
        from urllib3.exceptions import HTTPError  # noqa: PLC0415 - with botocore

        try:
            response = call()
        except ClientError as error:
            status = error.response["ResponseMetadata"]["HTTPStatusCode"]
            code = error.response.get("Error", {}).get("Code", "")
            return Reply(ok=False, status=status, code=code)
        except FlexibleChecksumError:
            return Reply(ok=False, status=200, noticed_by="client:checksum")
        except (BotoCoreError, HTTPError) as error:
            return Reply(ok=False, status=0, code=type(error).__name__)
        except (ResponseParserError, ValueError, LookupError, AttributeError, TypeError) as error:
            # invalid XML, an invalid date or number in a header,
            # or a status that botocore cannot handle (300, 600)
            return Reply(ok=False, status=0, code=type(error).__name__, noticed_by=PARSE)
        etag = response.get("ETag", "").strip('"')
        return Reply(ok=True, status=200, etag=etag, body=response.get("read", b""))


def ignore_unverified_warning(**_: object) -> None:
    """Silence urllib3's warning about unverified certificates before each request.

    It has to be repeated, because pytest resets the filters for each test.
    """
    warnings.filterwarnings("ignore", "Unverified HTTPS request is being made to host")


def _boto3_client(
    endpoint: str,
    mode: Mode,
    deadline_s: float,
    keys: tuple[str, str] | None,
    region: str | None,
    *,
    verifies: bool,
) -> S3Client:
    from botocore import UNSIGNED  # noqa: PLC0415 - with boto3
    from botocore.config import Config  # noqa: PLC0415 - with boto3

    settings: dict[str, Any] = {
        "connect_timeout": deadline_s,
        "read_timeout": deadline_s,
        "retries": {"mode": "standard", "total_max_attempts": 1},
        "s3": {"addressing_style": "path", "payload_signing_enabled": mode.signed},
        "max_pool_connections": 64,
        "user_agent": "Boto3",  # otherwise botocore describes this machine anew for each request
        "proxies": {},  # None would make botocore read the environment
    }
    if has_checksum_settings():
        settings["request_checksum_calculation"] = mode.calculate
        settings["response_checksum_validation"] = mode.calculate
    if keys is None:
        settings["signature_version"] = UNSIGNED
    with _SESSION_LOCK:
        client: S3Client = _session(keys or PLACEHOLDER_KEYS).client(
            "s3",
            region,
            endpoint_url=endpoint,
            verify=None if verifies else False,
            config=Config(**settings),
        )
    if not has_checksum_settings():
        emulate_checksum_settings(client, mode.calculate)
    return client


_SESSION_LOCK = threading.Lock()
"""A lock for creating clients.

Threads may share a client, but only one thread at a time may create one.
"""


@functools.cache
def _session(keys: tuple[str, str]) -> Session:
    import boto3  # noqa: PLC0415 - takes half a second, and only a workload needs it

    return boto3.session.Session(*keys, region_name="us-east-1")


@dataclass(frozen=True)
class S3Route:
    """How to reach one S3 endpoint: its link, and a function that creates a client for it.

    It takes `read_count` reads in a row to reach every server behind that endpoint.
    """

    link: str
    connect: Callable[[], S3]
    read_count: int = 1
