"""Creates XML in S3's format, which only needs elements with text or other elements."""

from __future__ import annotations

import re
from collections.abc import Mapping
from xml.sax.saxutils import escape

_NAMESPACE = ' xmlns="http://s3.amazonaws.com/doc/2006-03-01/"'
_HEAD = '<?xml version="1.0" encoding="UTF-8"?>\n'
_NOT_XML = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]")


def document(name: str, *contents: Mapping[str, object], attributes: str = _NAMESPACE) -> bytes:
    """Return a complete document with the root element `name`, which has the elements of `contents` in order.

    A mapping becomes an element with other elements, a list becomes one element for each item, and None is skipped.
    Characters that XML 1.0 does not allow are written as references, as in S3; lenient parsers accept them.
    """
    inside = "".join(map(_elements, contents))
    return f"{_HEAD}<{name}{attributes}>{inside}</{name}>".encode("utf-8", "replace")


def _elements(values: Mapping[str, object]) -> str:
    named = ((name, item) for name, value in values.items() for item in (value if isinstance(value, list) else [value]))
    return "".join(f"<{name}>{_format_value(item)}</{name}>" for name, item in named if item is not None)


def _format_value(value: object) -> str:
    if isinstance(value, Mapping):
        return _elements(value)
    if isinstance(value, bool):
        return "true" if value else "false"
    text = escape(str(value), {"\r": "&#13;", '"': "&quot;"})
    return _NOT_XML.sub(lambda match: f"&#x{ord(match[0]):x};", text)
