"""S3's errors: their codes and HTTP statuses."""

from __future__ import annotations

_CODES = {
    400: (
        "AuthorizationHeaderMalformed AuthorizationQueryParametersError BadDigest EntityTooLarge "
        "EntityTooSmall IncompleteBody InvalidArgument InvalidBucketName InvalidDigest InvalidPart "
        "InvalidPartOrder InvalidRequest InvalidURI KeyTooLongError MalformedTrailerError "
        "MalformedXML "
        "MetadataTooLarge RequestTimeout XAmzContentSHA256Mismatch"
    ),
    403: "AccessDenied InvalidAccessKeyId RequestTimeTooSkewed SignatureDoesNotMatch",
    404: "NoSuchBucket NoSuchKey NoSuchUpload NoSuchVersion",
    405: "MethodNotAllowed",
    409: "BucketAlreadyOwnedByYou BucketNotEmpty",
    411: "MissingContentLength",
    412: "PreconditionFailed",
    416: "InvalidPartNumber InvalidRange",
    500: "InternalError",
    501: "NotImplemented",
    502: "BadGateway",
    503: "ServiceUnavailable SlowDown",
}
"""Error codes by HTTP status."""
_STATUS = {code: status for status, codes in _CODES.items() for code in codes.split()}

INTEGRITY_CODES = frozenset(
    {"BadDigest", "InvalidDigest", "XAmzContentSHA256Mismatch", "XAmzContentChecksumMismatch"}
)
"""Codes of a 400 for a body that differs from what the client sent.

The last one is only used by other servers.
"""


class S3Error(Exception):
    """An error to be sent as the answer: S3's code, and a one-line message."""

    def __init__(self, code: str, message: str) -> None:
        super().__init__(message)
        self.code = code
        self.status = _STATUS[code]


class Refused(S3Error):
    """Raised if `content-checksum` refuses a request, because its body or its digests were damaged.

    `algorithm` names the checksum that did not match, such as `md5`.
    It is empty if none could be compared.
    """

    def __init__(self, code: str, message: str, *, algorithm: str = "") -> None:
        super().__init__(code, message)
        self.algorithm = algorithm


class Outdated(S3Error):
    """Raised if a write needs a stamp larger than `newest` to take effect.

    No read can have returned that write.
    """

    def __init__(self, newest: str) -> None:
        super().__init__("ServiceUnavailable", "A newer version is there; please try again.")
        self.newest = newest


def error_code(body: bytes) -> str:
    """Return the code in the body of an error answer, or "" if there is none."""
    at = body.find(b"<Code>", 0, 2048)
    end = body.find(b"</Code>", at, at + 128) if at >= 0 else -1
    return body[at + 6 : end].decode("ascii", "replace") if end >= 0 else ""
