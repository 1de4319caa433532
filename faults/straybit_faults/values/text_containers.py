"""The members of JSON, forms, XML and multipart bodies.

Libraries for these formats do not say where a value stands, and refuse data that ends early.
"""

from __future__ import annotations

import re
from collections.abc import Generator, Iterator

from straybit_faults.values.leaf import MAX_DEPTH, LimitError, Member

_TOKEN = re.compile(
    rb'\s*+(?:([{}\[\],:])|("(?:[^"\\]++|\\.)*+")|(-?\d[\d.eE+-]*)|true|false|null)', re.DOTALL
)
_OBJECT = re.compile(rb'\{\s*+"')
_LIST = re.compile(rb'\s*+\[\s*+["\[{\d-]')
# The group is not possessive, because Python before 3.11.5 gets that wrong (gh-106052).
_FORM = re.compile(rb"[\w.%+\[\]-]++=[^&=\s]*+(?:&[\w.%+\[\]-]++=[^&=\s]*+)*")
_PAIR = re.compile(rb"([^&=]+)=([^&]*)")
_ELEMENT = re.compile(rb"<([\w:.-]++)(?:\s[^<>]*+)?>([^<>]++)</\1>")
_ANYTHING = re.compile(rb"[^\s\x21-\x2f:;=]")
_MULTIPART = re.compile(rb"(--[\x21-\x7e]{1,70})\r\n(?=(?i:content-))")
_PART_NAME = re.compile(rb'(?i)\bname="?([^";\r\n]+)')


def multipart_members(data: bytes) -> Iterator[Member] | None:
    """Return the parts of a multipart body (RFC 7578), or None if it is none."""
    opening = _MULTIPART.match(data)
    return None if opening is None else _parts(data, b"\r\n" + opening[1], opening.end())


def _parts(data: bytes, delimiter: bytes, at: int) -> Iterator[Member]:
    while (head_end := data.find(b"\r\n\r\n", at)) >= 0:
        name = _PART_NAME.search(data, at, head_end)
        start = head_end + 4
        stop = data.find(delimiter, start)
        if stop < 0:
            stop = len(data)
        yield Member(_text(name[1]) if name else "", start, stop - start)
        at = stop + len(delimiter)


def text_members(data: bytes) -> Iterator[Member] | None:
    """Return the members of a form, of XML, or of JSON anywhere in `data`; None if it has none.

    The text around JSON, such as a checksum, is a member without a name.
    """
    if _FORM.fullmatch(data):
        pairs = [pair for pair in _PAIR.finditer(data) if pair[2]]
        if pairs:
            return (_member(pair, "percent") for pair in pairs)
    elif data.startswith(b"<"):
        elements = list(_ELEMENT.finditer(data))
        if elements or data.startswith(b"<?xml"):
            return (_member(element, "xml") for element in elements)
    begin = _LIST.match(data) or _OBJECT.search(data)
    return None if begin is None else _documents(data, begin)


def _member(match: re.Match[bytes], encoding: str) -> Member:
    return Member(_text(match[1]), match.start(2), len(match[2]), encoding)


def _documents(data: bytes, begin: re.Match[bytes] | None) -> Iterator[Member]:
    at = 0
    while begin is not None:
        yield from _rest(data, at, begin.start())
        at = yield from _json(data, begin.start())
        begin = _OBJECT.search(data, at)
    yield from _rest(data, at, len(data))


def _rest(data: bytes, start: int, stop: int) -> Iterator[Member]:
    """Yield the text around JSON, unless it is only punctuation."""
    if _ANYTHING.search(data, start, stop):
        yield Member("", start, stop - start)


def _json(data: bytes, at: int) -> Generator[Member, None, int]:
    """Yield the strings and numbers of JSON that begins at `at`.

    Return where it ends, or stops being JSON. Raises LimitError.
    """
    path: list[str | None] = []  # a name for each open bracket; None in a list
    rows: list[int | None] = [None]  # for each open bracket, the list item that it lies in
    text: re.Match[bytes] | None = None  # a string that may turn out to be a name

    def row_at(offset: int) -> int | None:
        return offset if path and path[-1] is None else rows[-1]

    def member(start: int, length: int, encoding: str) -> Member:
        return Member(".".join(filter(None, path)), start, length, encoding, row_at(start))

    while (token := _TOKEN.match(data, at)) is not None:
        at = token.end()
        if text is not None and token[1] == b":" and path and path[-1] is not None:
            path[-1] = _text(text[2][1:-1])
            text = None
            continue
        if text is not None and len(text[2]) > 2:
            yield member(text.start(2) + 1, len(text[2]) - 2, "json")
        text = token if token[2] else None
        if token[3]:
            yield member(token.start(3), len(token[3]), "")
        elif token[1] in (b"{", b"["):
            if len(path) >= MAX_DEPTH:
                raise LimitError("it is nested too deeply")
            rows.append(row_at(token.start(1)))
            path.append("" if token[1] == b"{" else None)
        elif token[1] in (b"}", b"]"):
            path.pop()
            rows.pop()
            if not path:
                break
    return at


def _text(name: bytes) -> str:
    return name.decode(errors="backslashreplace")
