"""Quick checks that some bytes are exactly one ordinary message of the wire `http1`.

An ordinary message has no folded header, does not wait for `100 Continue`,
and has at most one header that delimits its body. All its lines end with CRLF.
"""

from __future__ import annotations

import re

_OTHER_HEADERS = (
    # The first letter rules out most names, which is faster than comparing them.
    rb"(?:(?:[ABDF-SU-Zabdf-su-z]|(?!(?i:content-length|transfer-encoding|expect):)[CETcet])"
    rb"[-0-9A-Za-z_]*+:[^\r]*+\r\n)*+"
)
_HEADERS = rb"%b(?:(?i:content-length: ([0-9]{1,9})|transfer-encoding: (chunked))\r\n%b)?\r\n" % (
    _OTHER_HEADERS,
    _OTHER_HEADERS,
)
_REQUEST = re.compile(
    rb"(GET|POST|PUT|DELETE|PATCH|HEAD|OPTIONS) ([!-~]++) HTTP/1\.[01]\r\n" + _HEADERS
)
_REPLY = re.compile(rb"HTTP/1\.[01] ([2-5][0-9][0-9]) [^\r]*+\r\n" + _HEADERS)
_CHUNK = re.compile(rb"([0-9A-Fa-f]{1,8})\r\n")
_WITHOUT_BODY = (b"204", b"304")


def skim_request(data: bytes) -> tuple[bytes, bytes] | None:
    """Return the method and the target if `data` is one ordinary request, otherwise None."""
    head = _REQUEST.match(data)
    if head is None:
        return None
    method, target, length, chunked = head.groups()
    body = head.end()
    is_whole = _is_chunked_body(data, body) if chunked else body + int(length or 0) == len(data)
    return (method, target) if is_whole and _has_plain_line_ends(data, body) else None


def is_one_reply(data: bytes, method: bytes) -> bool:
    """Return whether `data` is one ordinary, final reply to a request with this method."""
    head = _REPLY.match(data)
    if head is None:
        return False
    status, length, chunked = head.groups()
    body = head.end()
    if method == b"HEAD" or status in _WITHOUT_BODY:
        is_whole = body == len(data)
    elif length:
        is_whole = body + int(length) == len(data)
    else:
        is_whole = chunked is not None and _is_chunked_body(data, body)
    return is_whole and _has_plain_line_ends(data, body)


def _has_plain_line_ends(data: bytes, stop: int) -> bool:
    """Return whether a head has no line feed of its own, which the patterns would overlook."""
    return data.count(b"\n", 0, stop) == data.count(b"\r", 0, stop)


def _is_chunked_body(data: bytes, at: int) -> bool:
    """Return whether the rest of `data` is a complete series of chunks, without trailers."""
    while line := _CHUNK.match(data, at):
        size = int(line[1], 16)
        if not size:
            return data[line.end() :] == b"\r\n"
        at = line.end() + size + 2
    return False
