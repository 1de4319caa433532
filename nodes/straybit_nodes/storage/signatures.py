"""Verifies S3's signatures, given the bytes of a request, the secret and the time.

*Version 4.*
Source: Amazon S3 API reference, "Authenticating Requests (AWS Signature Version 4)":
the header, the query string,
and the signatures of the chunks and of the trailer of an aws-chunked body.

    canonical request = METHOD, path, query, headers, names of headers, payload, one a line
    string to sign    = AWS4-HMAC-SHA256, time, scope, sha256(canonical request), one a line
    signature         = HMAC(key of day, region and service, string to sign)

*Version 2* is only accepted in presigned URLs,
where boto3 and the AWS command line use it by default.
Source: Amazon S3 User Guide, "Authenticating requests using the REST API",
query string authentication.

    string to sign = METHOD, Content-MD5, Content-Type, Expires,
    x-amz- headers, resource, one a line
    signature      = base64(HMAC-SHA1(secret, string to sign))
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import re
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from urllib.parse import parse_qsl, quote, unquote_to_bytes

import msgspec

from straybit_nodes.storage.digests import EMPTY_SHA256
from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.request import parse_number

SKEW_S = 900
"""Maximum difference between a request's time and the node's clock (S3: 15 minutes)."""
EXPIRES_MAX_S = 604_800
"""Maximum lifetime of a presigned URL (S3: seven days)."""

_ALGORITHM = "AWS4-HMAC-SHA256"
_CREDENTIAL = re.compile(r"([^/]+(?:/[^/]+)*)/([0-9]{8}/[^/]+/s3/aws4_request)")
_TIME = re.compile(r"[0-9]{8}T[0-9]{6}Z")
_HEX = re.compile(r"[0-9a-f]{64}")
_QUERY_ERROR = "AuthorizationQueryParametersError"


class Credentials(msgspec.Struct, frozen=True):
    """The only valid access key, and its secret."""

    access_key: str
    secret_key: str


class Signed(msgspec.Struct, frozen=True):
    """A request with a valid signature.

    It computes the signatures of its chunks, each based on the previous one.
    """

    key: bytes
    time: str
    scope: str
    signature: str

    def chunk(self, before: str, body: bytes) -> str:
        """Return the signature of a chunk that follows one with the signature `before`."""
        return self._sign(
            "AWS4-HMAC-SHA256-PAYLOAD", before, EMPTY_SHA256, hashlib.sha256(body).hexdigest()
        )

    def trailer(self, before: str, lines: bytes) -> str:
        """Return the signature of the trailers, whose lines end with a line feed."""
        return self._sign("AWS4-HMAC-SHA256-TRAILER", before, hashlib.sha256(lines).hexdigest())

    def _sign(self, kind: str, *parts: str) -> str:
        return _hmac(self.key, "\n".join((kind, self.time, self.scope, *parts))).hex()


def verify(
    method: str, target: str, headers: Mapping[str, str], *, credentials: Credentials, now_s: float
) -> Signed:
    """Verify the signature of a request, given its method, raw target and headers.

    Header names must be in lower case.
    Raises S3Error AccessDenied (a missing or expired signature),
    InvalidAccessKeyId, RequestTimeTooSkewed,
    SignatureDoesNotMatch, AuthorizationHeaderMalformed, AuthorizationQueryParametersError.
    """
    path, _, query_text = target.partition("?")
    query = parse_qsl(query_text, keep_blank_values=True, errors="surrogateescape")
    presigned = "X-Amz-Algorithm" in dict(query)
    claim = _parse_presigned(dict(query)) if presigned else _parse_header(headers)
    credential = _CREDENTIAL.fullmatch(claim.get("Credential", ""))
    names = claim.get("SignedHeaders", "").split(";")
    time, signature = claim.get("Date", ""), claim.get("Signature", "")
    complete = all(names) and _HEX.fullmatch(signature) and _TIME.fullmatch(time)
    if not complete or credential is None or credential[2][:8] != time[:8]:
        raise S3Error(
            _QUERY_ERROR if presigned else "AuthorizationHeaderMalformed",
            (
                "The authorization wants a Credential, SignedHeaders, "
                "a Signature and a time of the same day."
            ),
        )
    access_key, scope = credential.groups()
    if access_key != credentials.access_key:
        raise S3Error(
            "InvalidAccessKeyId",
            "The AWS Access Key Id you provided does not exist in our records.",
        )
    _check_time(time, now_s, int(claim["Expires"]) if presigned else None)
    _check_names(
        names,
        headers,
        ["host"] if presigned else ["host", *(n for n in headers if n.startswith("x-amz-"))],
    )
    payload = headers.get("x-amz-content-sha256", "UNSIGNED-PAYLOAD" if presigned else "")
    if not payload:
        raise S3Error(
            "InvalidRequest", "Missing required header for this request: x-amz-content-sha256"
        )
    canonical = "\n".join(
        (
            method,
            quote(unquote_to_bytes(path), safe="/~"),
            "&".join(
                f"{k}={v}"
                for k, v in sorted(
                    (_quote(k), _quote(v)) for k, v in query if k != "X-Amz-Signature"
                )
            ),
            "".join(f"{name}:{' '.join(headers[name].split())}\n" for name in names),
            ";".join(names),
            payload,
        )
    )
    key = f"AWS4{credentials.secret_key}".encode()
    for part in scope.split("/"):
        key = _hmac(key, part)
    digest = hashlib.sha256(canonical.encode("utf-8", "surrogateescape")).hexdigest()
    right = _hmac(key, "\n".join((_ALGORITHM, time, scope, digest))).hex()
    if not hmac.compare_digest(right, signature):
        raise S3Error(
            "SignatureDoesNotMatch",
            "The request signature we calculated does not match the signature you provided. "
            "Check your key and signing method.",
        )
    return Signed(key, time, scope, signature)


def _parse_header(headers: Mapping[str, str]) -> dict[str, str]:
    """Return the parts of the Authorization header, and the request's date."""
    kind, _, rest = headers.get("authorization", "").partition(" ")
    time = headers.get("x-amz-date", "")
    if not kind or not time:
        raise S3Error(
            "AccessDenied",
            "Access Denied: AWS authentication requires Authorization and x-amz-date headers",
        )
    if kind != _ALGORITHM:
        raise S3Error(
            "InvalidRequest", f"This authorization mechanism is not supported; use {_ALGORITHM}."
        )
    return {**dict(part.strip().partition("=")[::2] for part in rest.split(",")), "Date": time}


def _parse_presigned(query: Mapping[str, str]) -> dict[str, str]:
    """Return the same parts, and the lifetime in seconds, from the query of a presigned URL."""
    if query["X-Amz-Algorithm"] != _ALGORITHM:
        raise S3Error(_QUERY_ERROR, f'X-Amz-Algorithm only supports "{_ALGORITHM}"')
    text = query.get("X-Amz-Expires", "")
    if not (text.isascii() and text.isdigit() and len(text) < 9 and 0 < int(text) <= EXPIRES_MAX_S):
        raise S3Error(
            _QUERY_ERROR, f"X-Amz-Expires must be a number from 1 to {EXPIRES_MAX_S} seconds"
        )
    return {name.removeprefix("X-Amz-"): value for name, value in query.items()}


def _check_time(time: str, now_s: float, expires_s: int | None) -> None:
    try:
        made = datetime.strptime(time, "%Y%m%dT%H%M%SZ").replace(tzinfo=UTC).timestamp()
    except ValueError:
        raise S3Error(
            "AccessDenied", "AWS authentication requires a valid Date or x-amz-date header"
        ) from None
    if expires_s is None and abs(now_s - made) > SKEW_S:
        raise S3Error(
            "RequestTimeTooSkewed",
            "The difference between the request time and the current time is too large.",
        )
    if expires_s is not None and not made - SKEW_S <= now_s <= made + expires_s:
        raise S3Error("AccessDenied", "Request has expired, or is not valid yet")


def _check_names(
    signed: Sequence[str], headers: Mapping[str, str], required: Sequence[str]
) -> None:
    """Check that all signed headers are present, and that all required headers are signed."""
    if wrong := sorted(
        {name for name in signed if name not in headers} | set(required) - set(signed)
    ):
        raise S3Error(
            "AccessDenied",
            f"There were headers present in the request which were not signed: {', '.join(wrong)}",
        )


def _quote(text: str) -> str:
    return quote(text.encode("utf-8", "surrogateescape"), safe="~")


def _hmac(key: bytes, text: str) -> bytes:
    return hmac.digest(key, text.encode("utf-8", "surrogateescape"), "sha256")


# -- version 2 -------------------------------------------------------------------------------------

_SIGNED_V2 = frozenset(
    {
        "delete",
        "location",
        "partNumber",
        "uploadId",
        "uploads",
        "versionId",
        "versioning",
        "versions",
    }
)
"""Parameters that are part of the signed resource, in addition to all `response-*` parameters."""
_SECONDS_MAX = 2**40


def is_presigned(target: str) -> bool:
    """Return whether a raw target has a signature of version 2."""
    return any(
        parameter.startswith("AWSAccessKeyId=") for parameter in target.partition("?")[2].split("&")
    )


def verify_url(
    method: str, target: str, headers: Mapping[str, str], *, credentials: Credentials, now_s: float
) -> None:
    """Verify a presigned URL; `headers` are the request's, with names in lower case.

    Raises S3Error AccessDenied, InvalidAccessKeyId, InvalidArgument, SignatureDoesNotMatch.
    """
    path, _, text = target.partition("?")
    query = dict(parse_qsl(text, keep_blank_values=True))
    if query["AWSAccessKeyId"] != credentials.access_key:
        raise S3Error(
            "InvalidAccessKeyId",
            "The AWS Access Key Id you provided does not exist in our records.",
        )
    if now_s > parse_number("Expires", query.get("Expires", ""), _SECONDS_MAX):
        raise S3Error("AccessDenied", "Request has expired")
    sent = {**headers, **query}  # boto3 moves signed headers into the query
    amz = sorted(f"{name}:{value}" for name, value in sent.items() if name.startswith("x-amz-"))
    signed = sorted(name for name in query if name in _SIGNED_V2 or name.startswith("response-"))
    resource = "&".join(f"{name}={query[name]}" if query[name] else name for name in signed)
    lines = (
        method,
        sent.get("content-md5", ""),
        sent.get("content-type", ""),
        query["Expires"],
        *amz,
    )
    to_sign = "\n".join((*lines, path + ("?" + resource if resource else "")))
    right = base64.b64encode(
        hmac.digest(credentials.secret_key.encode(), to_sign.encode(), "sha1")
    ).decode()
    if not hmac.compare_digest(right.encode(), query.get("Signature", "").encode()):
        raise S3Error(
            "SignatureDoesNotMatch",
            "The signature of this URL is not right; try signature version s3v4.",
        )
