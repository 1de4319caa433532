"""The places of the subject and the parts of a mail (RFC 2045 to 2047).

The standard library's parser does not say where they stand.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from straybit_faults.about import Value

BASE64_ALPHABET = b"+/"

MAX_DEPTH = 8
"""Number of multipart bodies around a part."""

_END_OF_HEAD = re.compile(rb"^\r?\n", re.MULTILINE)
_HEADER_START = re.compile(rb"[!-9;-~]+:|\r?\n")
_SUBJECT = re.compile(rb"(?im)^subject:[ \t]*([^\r\n]*(?:\r?\n[ \t][^\r\n]*)*)")
_ENCODED_WORD = re.compile(rb"=\?[\w-]+\?([bBqQ])\?([^?\s]*)\?=")
_TYPE = re.compile(rb"(?im)^content-type:\s*([\w/+.-]+)")
_BOUNDARY = re.compile(rb'(?i);\s*boundary=(?:"([^"]{1,70})"|([^\s;"]{1,70}))')
_TRANSFER_ENCODING = re.compile(rb"(?im)^content-transfer-encoding:\s*([\w-]+)")

_ENCODINGS = {
    b"base64": "lines base64",
    b"b": "lines base64",
    b"quoted-printable": "quoted-printable",
    b"q": "encoded-word",
}
_NAMES = {b"": "text", b"text/plain": "text", b"text/html": "html"}


def mail_values(data: bytes, start: int, stop: int) -> Iterator[Value]:
    """Yield the `subject`, `text`, `html` and each `attachment` of the mail between two offsets."""
    if subject := _SUBJECT.search(data, start, _start_of_body(data, start, stop)):
        yield from _subject(data, *subject.span(1))
    yield from _parts(data, start, stop, depth=0)


def _subject(data: bytes, start: int, stop: int) -> Iterator[Value]:
    for word in _ENCODED_WORD.finditer(data, start, stop):
        yield from _value("subject", data, start, word.start())
        yield from _value("subject", data, *word.span(2), _ENCODINGS[word[1].lower()])
        start = word.end()
    yield from _value("subject", data, start, stop)


def _parts(data: bytes, start: int, stop: int, *, depth: int) -> Iterator[Value]:
    body = _start_of_body(data, start, stop)
    head = data[start:body]
    content_type = _header(_TYPE, head)
    boundary = _BOUNDARY.search(head)
    if boundary is None or not content_type.startswith(b"multipart/"):
        encoding = _ENCODINGS.get(_header(_TRANSFER_ENCODING, head), "")
        yield from _value(_NAMES.get(content_type, "attachment"), data, body, stop, encoding)
    elif depth == MAX_DEPTH:
        yield from _value("attachment", data, body, stop, "unread: it is nested too deeply")
    else:
        for span in _split(data, body, stop, boundary[1] or boundary[2]):
            yield from _parts(data, *span, depth=depth + 1)


def _split(data: bytes, start: int, stop: int, boundary: bytes) -> Iterator[tuple[int, int]]:
    """Yield the start and the end of each part of a multipart body, which may end early."""
    delimiters = re.compile(rb"(?m)^--%b(--)?[ \t\r]*(?:\n|\Z)" % re.escape(boundary))
    part = None
    for delimiter in delimiters.finditer(data, start, stop):
        if part is not None:
            yield part, delimiter.start()
        if delimiter[1]:
            return
        part = delimiter.end()
    yield part or start, stop


def _start_of_body(data: bytes, start: int, stop: int) -> int:
    blank = _END_OF_HEAD.search(data, start, stop)
    return blank.end() if blank and _HEADER_START.match(data, start, stop) else start


def _header(pattern: re.Pattern[bytes], head: bytes) -> bytes:
    header = pattern.search(head)
    return header[1].lower() if header else b""


def _value(name: str, data: bytes, start: int, stop: int, encoding: str = "") -> Iterator[Value]:
    """Yield a value without the white space after it, unless nothing remains."""
    if length := len(data[start:stop].rstrip()):
        yield Value(name, "content", start, length, encoding, BASE64_ALPHABET)
