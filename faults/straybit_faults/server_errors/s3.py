"""The errors of S3.

A copy, and the completion of a multipart upload, may take minutes. So S3 sends the status 200
at once, and reports a failure in the body.
"""

from __future__ import annotations

from straybit_faults.about import WholeMessage
from straybit_faults.server_errors.model import ErrorRecipe


def _has_header(request: WholeMessage, name: str) -> bool:
    return any(field.name == f"header.{name}" for field in request.fields)


def is_s3_request(request: WholeMessage) -> bool:
    """Return whether a request is signed for S3. Services with a JSON API name a target."""
    if _has_header(request, "x-amz-target"):
        return False
    return _has_header(request, "x-amz-content-sha256") or "X-Amz-Signature=" in request.identity


def _may_fail_late(request: WholeMessage) -> bool:
    completes_upload = request.identity.startswith("POST ") and "uploadId=" in request.identity
    is_copy = _has_header(request, "x-amz-copy-source")
    return is_s3_request(request) and (is_copy or completes_upload)


def _reply(status: str, code: str, text: str) -> bytes:
    body = (
        '<?xml version="1.0" encoding="UTF-8"?>\n'
        f"<Error><Code>{code}</Code><Message>{text}</Message></Error>"
    )
    headers = f"Content-Type: application/xml\r\nContent-Length: {len(body)}\r\nConnection: close"
    return f"HTTP/1.1 {status}\r\n{headers}\r\n\r\n{body}".encode()


ERRORS = (
    ErrorRecipe(
        name="slow_down",
        kinds=("request",),
        applies=lambda request: is_s3_request(request) and not request.identity.startswith("HEAD "),
        reply=_reply("503 Slow Down", "SlowDown", "Please reduce your request rate."),
    ),
    ErrorRecipe(
        name="error_in_200",
        kinds=("request",),
        applies=_may_fail_late,
        reply=_reply(
            "200 OK", "InternalError", "We encountered an internal error. Please try again."
        ),
    ),
)
