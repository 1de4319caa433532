"""The part of a long body that the proxy has counted, but not recorded. This module does no I/O."""

from __future__ import annotations

from straybit.engine.capture.messages import CapturedMessage

BODY = "body"


def body_size(message: CapturedMessage) -> int:
    """Return the size of a body: as declared if it was not recorded in full, and 0 without one."""
    body = message.field(BODY)
    if body is None:
        return 0
    declared = message.content_of("header.content-length")
    if declared.isdigit() and not message.is_complete:
        return int(declared)
    return message.size_of(body)


def unrecorded_bytes(message: CapturedMessage, field: str) -> range:
    """Return the offsets in a field that are known to exist, but were not recorded."""
    body = message.field(BODY)
    if body is None or field != BODY or body.encoding:
        return range(0)
    return range(message.size_of(body), body_size(message))
