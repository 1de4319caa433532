"""The actions of AWS's APIs whose calls all go to one path, such as SQS, SNS and DynamoDB.

Their JSON protocols name the action in the header X-Amz-Target, and their query protocol in a form.
"""

from __future__ import annotations

import re

from straybit_faults.about import WholeMessage
from straybit_faults.identity import split_action
from straybit_faults.operation import OperationKind, WireOperation

RECEIVE = "ReceiveMessage"

MAX_FORM = 65_536
"""Number of bytes of a form that are held back to find its action."""
MAX_EMPTY_REPLY = 1_024
"""A reply to `RECEIVE` with a body of this size is taken to have a job."""
DEFAULT_VISIBILITY_S = 30.0
"""How long SQS hides a job that it has delivered, unless the queue or the request sets a time."""

_TARGET = re.compile(rb"\n(?i:x-amz-target):[ \t]*[\w.-]+\.(\w{1,80})[ \t]*\r?\n")
_FORM = re.compile(rb"\n(?i:content-type:[ \t]*application/x-www-form-urlencoded)")
_ACTION = re.compile(rb"(?:\A|&)Action=(\w{1,80})(?:&|\Z)")

_DOCUMENT = re.compile(rb"\s*(?:\{.*\}|<.*</ReceiveMessageResponse>)\s*", re.DOTALL)
_CHUNK_SIZE = re.compile(rb"(?:\A|\r\n)[0-9A-Fa-f]+\r\n")
_QUEUE = re.compile(rb'(?:QueueUrl|TopicArn)(?:"\s*:\s*"|=)([^"&]{1,500})')
_SEPARATOR = re.compile(rb"[/:]|%2[Ff]|%3[Aa]")
_VISIBILITY = re.compile(
    rb'VisibilityTimeout(?:"\s*:\s*"?|=|&Attribute\.\d+\.Value=|</Name>\s*<Value>)(\d{1,5})'
)

_KINDS = {
    **dict.fromkeys(("SendMessage", "SendMessageBatch"), OperationKind.PUBLISH),
    **dict.fromkeys(("Publish", "PublishBatch"), OperationKind.PUBLISH),
    RECEIVE: OperationKind.FETCH,
    **dict.fromkeys(("DeleteMessage", "DeleteMessageBatch"), OperationKind.ACKNOWLEDGE),
    **dict.fromkeys(("GetQueueUrl", "GetQueueAttributes", "ListQueues"), OperationKind.READ),
    **dict.fromkeys(("GetItem", "BatchGetItem", "Query", "Scan"), OperationKind.READ),
}
"""The actions of SQS, SNS and DynamoDB that are not plain writes."""


def may_have_action(headers: bytes) -> bool:
    """Return whether a POST request is in one of these protocols."""
    if _TARGET.search(headers):
        return True
    return b"AWS4-HMAC" in headers and _FORM.search(headers) is not None


def action_in_headers(headers: bytes) -> str:
    """Return the action of a request in a JSON protocol, or an empty string."""
    target = _TARGET.search(headers)
    return target[1].decode() if target else ""


def action_in_form(form: bytes) -> str:
    """Return the action of a request in the query protocol, or an empty string."""
    action = _ACTION.search(form)
    return action[1].decode() if action else ""


def lacks_job(body: bytes, *, length: int | None, is_chunked: bool) -> bool | None:
    """Return whether a reply to `RECEIVE` is empty, or None if more of its body is needed.

    `body` has the bytes after the head. A reply that is not understood counts as a job.
    """
    body = body[:MAX_EMPTY_REPLY]
    if is_chunked:
        chunks, last, _ = (b"\r\n" + body).partition(b"\r\n0\r\n")
        content, is_whole = _CHUNK_SIZE.sub(b"", chunks), bool(last)
    elif length is not None:
        content, is_whole = body[:length], len(body) >= length
    else:  # a parser does not see the end of the stream
        content = body
        is_whole = bool(_DOCUMENT.fullmatch(body)) and body.count(b"{") == body.count(b"}")
    if b"ReceiptHandle" in content:
        return False
    if is_whole:
        return not content or _DOCUMENT.fullmatch(content) is not None
    return None if len(body) < MAX_EMPTY_REPLY else False


def action_operation(message: WholeMessage) -> WireOperation | None:
    """Return the operation of a message's action, if that says more than its method."""
    _, action = split_action(message.identity)
    if action not in _KINDS:
        return None
    queue = _QUEUE.search(message.content_of("body"))
    name = _SEPARATOR.split(queue[1])[-1] if queue else b""
    return WireOperation(_KINDS[action], name.decode(errors="replace"))


def visibility_timeout_s(message: WholeMessage) -> float | None:
    """Return the time after which SQS delivers a job again, if a message tells."""
    _, action = split_action(message.identity)
    if not action:
        return None
    if timeouts := _VISIBILITY.findall(message.content_of("body")):
        return max(map(float, timeouts))
    return DEFAULT_VISIBILITY_S if (action, message.kind) == (RECEIVE, "request") else None
