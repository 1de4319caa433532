"""Whether a reply reports an error.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.engine.capture.unread import UNKNOWN_WIRE
from straybit_faults.wire import Direction

_ERROR_MEMBER = re.compile(r"errors?(?:\..*)?", re.IGNORECASE)
_RESULT_MEMBER = re.compile(r"(?!request|trace|correlation|error)(?:\w+_id|[a-z]+Id)|id|data\..*")
"""An error beside one of these only warns, or is data itself."""
_STATUS_MEMBER = re.compile(r"status|result", re.IGNORECASE)
_FAILED_STATUS = re.compile(r"error|fail\w*|reject\w*|refused|invalid", re.IGNORECASE)
_NOT_OK = re.compile(rb'\{(?:[^{\[]*,)?\s*"(?:ok|success)"\s*:\s*false')


def error_in(message: CapturedMessage) -> str:
    """Return the error code of a reply, `alert` for any TLS alert, or an empty string."""
    if message.kind == "alert":
        return "alert"
    if message.direction is Direction.UP:
        return ""
    return message.error or message.protocol.error(message)


def refusal_in(message: CapturedMessage) -> str:
    """Describe the error that a reply reports; return an empty string if there is none."""
    if is_setup(message):
        return ""
    if code := error_in(message):
        is_status = code == message.protocol.http_status(message)
        return f"rejected with HTTP {code}" if is_status else f"rejected with {code}"
    if _has_error_in_body(message):
        return "replied with an error"
    return ""


def _has_error_in_body(message: CapturedMessage) -> bool:
    """Return whether an HTTP reply reports an error despite its status, as GraphQL does."""
    if message.direction is Direction.UP or not message.protocol.has_errors_in_body:
        return False
    members = [leaf for leaf in message.leaves if leaf.path.count("/") == 1]
    has_result = any(_RESULT_MEMBER.fullmatch(leaf.name) for leaf in members)
    if has_result or message.protocol.http_status(message) == "201":
        return False
    for leaf in members:
        if _ERROR_MEMBER.fullmatch(leaf.name) and leaf.text not in ("", "0"):
            return True
        if _STATUS_MEMBER.fullmatch(leaf.name) and _FAILED_STATUS.fullmatch(leaf.text):
            return True
    body = message.field("body")
    return body is not None and _NOT_OK.match(message.data, body.at) is not None


def status_of(replies: Sequence[CapturedMessage]) -> bytes:
    """Return what is the same in all answers with one meaning, such as the class of an HTTP status.

    In an unknown protocol, that is the answer without its digits.
    """
    if not replies:
        return b""
    final = replies[-1]
    if final.wire == UNKNOWN_WIRE:
        return re.sub(rb"\d+", b"0", b"".join(reply.data for reply in replies))
    return final.protocol.http_status(final)[:1].encode()
