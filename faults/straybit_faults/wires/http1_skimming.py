"""Quick checks that some bytes are exactly one ordinary message of the wire `http1`.

An ordinary head is printable ASCII in lines that end with CRLF. It has no folded header,
does not wait for `100 Continue`, and has at most one header that delimits its body.
"""

from __future__ import annotations

import re

_REST_OF_HEADER = rb"[-0-9A-Za-z_]*+:[ -~]*+\r\n"
_OTHER_HEADERS = (
    # The first letter rules out most names, which is faster than comparing them.
    # The group is not possessive, because Python before 3.11.5 gets that wrong (gh-106052).
    rb"(?:[ABDF-SU-Zabdf-su-z]%b|[CETcet](?!(?i:ontent-length|ransfer-encoding|xpect))%b)*"
    % (_REST_OF_HEADER, _REST_OF_HEADER)
)
_FRAMING = rb"(?i:content-length: ([0-9]{1,9})|transfer-encoding: (chunked))\r\n"
_HEADERS = rb"%b(?:\r\n|%b%b\r\n)" % (_OTHER_HEADERS, _FRAMING, _OTHER_HEADERS)
_LENGTH = 1  # the first group of `_HEADERS`; the second is `chunked`

_REQUEST_LINE = rb"(?:GET|POST|PUT|DELETE|PATCH|HEAD|OPTIONS) [!-~]++ HTTP/1\.[01]\r\n"
_STATUS_LINE = rb"HTTP/1\.[01] (?![23]04)[2-5][0-9][0-9] [ -~]*+\r\n"
_ANY_STATUS_LINE = rb"HTTP/1\.[01] [2-5][0-9][0-9] [ -~]*+\r\n"

_match_request_line = re.compile(_REQUEST_LINE).match
_match_headers = re.compile(_HEADERS).match
_match_reply_with_body = re.compile(_STATUS_LINE + _HEADERS).match
_match_any_reply = re.compile(_ANY_STATUS_LINE + _HEADERS).fullmatch
_match_chunk = re.compile(rb"([0-9A-Fa-f]{1,8})\r\n").match


class Skimmer:
    """Checks the messages of one connection, whose client tends to repeat its headers."""

    __slots__ = ("_headers",)

    def __init__(self) -> None:
        self._headers = b"\r\n"  # those of the latest request without a body

    def is_request(self, data: bytes) -> bool:
        """Return whether `data` is one ordinary request."""
        line = _match_request_line(data)
        if line is None:
            return False
        start = line.end()
        if data[start:] == self._headers:
            return True
        head = _match_headers(data, start)
        if head is None:
            return False
        if head.lastindex is not None:
            return _is_body(data, head)
        self._headers = head[0]
        return head.end() == len(data)

    def is_exchange(self, request: bytes, reply: bytes) -> bool:
        """Return whether these are one ordinary request and its reply."""
        return self.is_request(request) and is_reply(reply, request[:5] == b"HEAD ")


def is_reply(data: bytes, answers_head: bool) -> bool:
    """Return whether `data` is one ordinary, final reply."""
    head = None if answers_head else _match_reply_with_body(data)
    if head is None:
        has_no_body = answers_head or data[9:12] in (b"204", b"304")
        return has_no_body and _match_any_reply(data) is not None
    return _is_body(data, head)


def _is_body(data: bytes, head: re.Match[bytes]) -> bool:
    """Return whether the rest of `data` is the body that `head` announces, without trailers."""
    at = head.end()
    if head.lastindex == _LENGTH:
        return len(data) - at == int(head[_LENGTH])
    while head.lastindex is not None and (chunk := _match_chunk(data, at)):
        size = int(chunk[1], 16)
        if not size:
            return data[chunk.end() :] == b"\r\n"
        at = chunk.end() + size + 2
    return False
