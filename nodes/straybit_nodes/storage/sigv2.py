"""Signature version 2 of presigned URLs, which boto3 and the AWS command line create by default.

Source: Amazon S3 User Guide, "Authenticating requests using the REST API", query string authentication.

    string to sign = METHOD, Content-MD5, Content-Type, Expires, x-amz- headers, resource, one a line
    signature      = base64(HMAC-SHA1(secret, string to sign))
"""

from __future__ import annotations

import base64
import hmac
from collections.abc import Mapping
from urllib.parse import parse_qsl

from straybit_nodes.storage.errors import S3Error
from straybit_nodes.storage.request import parse_number
from straybit_nodes.storage.sigv4 import Credentials

_SIGNED = frozenset({"delete", "location", "partNumber", "uploadId", "uploads", "versionId", "versioning", "versions"})
"""Parameters that are part of the signed resource, in addition to all `response-*` parameters."""
_SECONDS_MAX = 2**40


def is_presigned(target: str) -> bool:
    """Return whether a raw target has a signature of version 2."""
    return any(parameter.startswith("AWSAccessKeyId=") for parameter in target.partition("?")[2].split("&"))


def verify_url(method: str, target: str, headers: Mapping[str, str], *, credentials: Credentials, now_s: float) -> None:
    """Verify a presigned URL; `headers` are the request's, with names in lower case.

    Raises S3Error AccessDenied, InvalidAccessKeyId, InvalidArgument, SignatureDoesNotMatch.
    """
    path, _, text = target.partition("?")
    query = dict(parse_qsl(text, keep_blank_values=True))
    if query["AWSAccessKeyId"] != credentials.access_key:
        raise S3Error("InvalidAccessKeyId", "The AWS Access Key Id you provided does not exist in our records.")
    if now_s > parse_number("Expires", query.get("Expires", ""), _SECONDS_MAX):
        raise S3Error("AccessDenied", "Request has expired")
    sent = {**headers, **query}  # boto3 moves signed headers into the query
    amz = sorted(f"{name}:{value}" for name, value in sent.items() if name.startswith("x-amz-"))
    signed = sorted(name for name in query if name in _SIGNED or name.startswith("response-"))
    resource = "&".join(f"{name}={query[name]}" if query[name] else name for name in signed)
    lines = (method, sent.get("content-md5", ""), sent.get("content-type", ""), query["Expires"], *amz)
    to_sign = "\n".join((*lines, path + ("?" + resource if resource else "")))
    right = base64.b64encode(hmac.digest(credentials.secret_key.encode(), to_sign.encode(), "sha1")).decode()
    if not hmac.compare_digest(right.encode(), query.get("Signature", "").encode()):
        raise S3Error("SignatureDoesNotMatch", "The signature of this URL is not right; try signature version s3v4.")
