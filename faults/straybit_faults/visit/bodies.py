"""Build the path and the body of a visit's request. This module does no I/O."""

from __future__ import annotations

import base64
import json
import secrets
from collections.abc import Iterator, Mapping
from typing import TypeVar
from urllib.parse import quote, urlencode, urlsplit

from straybit_faults.visit.records import Request, Upload
from straybit_faults.visit.templates import ENCODINGS, NUMBER, fill, whole_placeholder

T = TypeVar("T")

_KEPT_IN_PATH = "%/?&=+:;,@!$'()*[]~"


def build_path(request: Request, values: Mapping[str, str]) -> str:
    """Return the path and the query. A link loses its host, so no reply can lead elsewhere."""
    path = fill(request.path, values, ENCODINGS["url"], is_path=True).partition("#")[0]
    if not request.path.startswith("/"):
        link = urlsplit(path)
        path = "/" + link.path.removeprefix("/") + (f"?{link.query}" if link.query else "")
    return quote(path, safe=_KEPT_IN_PATH)


def build_body(request: Request, values: Mapping[str, str]) -> tuple[bytes, str]:
    """Return the body, and its type unless it is raw. Raises ValueError for a wrong number."""
    if request.form is not None:
        pairs = [(fill(name, values), fill(text, values)) for name, text in _fields(request.form)]
        return urlencode(pairs).encode(), "application/x-www-form-urlencoded"
    if request.multipart is not None:
        boundary = f"----straybit{secrets.token_hex(12)}"
        fields: Iterator[tuple[str, str | Upload]] = _fields(request.multipart)
        parts = (_build_part(name, part, values) for name, part in fields)
        body = b"".join(f"--{boundary}\r\n".encode() + part + b"\r\n" for part in parts)
        return body + f"--{boundary}--\r\n".encode(), f"multipart/form-data; boundary={boundary}"
    if request.json is not None:
        return json.dumps(_fill_json(request.json, values)).encode(), "application/json"
    return base64.b64decode(request.base64) + fill(request.body, values).encode(), ""


def _fields(form: Mapping[str, T | tuple[T, ...]]) -> Iterator[tuple[str, T]]:
    for name, value in form.items():
        for item in value if isinstance(value, tuple) else (value,):
            yield name, item


def _build_part(name: str, part: str | Upload, values: Mapping[str, str]) -> bytes:
    """Write a part as browsers do. The forms of aiohttp escape names in another way."""
    head = f'Content-Disposition: form-data; name="{_escape(fill(name, values))}"'
    if isinstance(part, str):
        return f"{head}\r\n\r\n{fill(part, values)}".encode()
    head += f'; filename="{_escape(fill(part.filename, values))}"\r\nContent-Type: {part.type}'
    content = base64.b64decode(part.base64) + fill(part.content, values).encode()
    return f"{head}\r\n\r\n".encode() + content


def _escape(name: str) -> str:
    return name.replace('"', "%22").replace("\r", "%0D").replace("\n", "%0A")


def _fill_json(value: object, values: Mapping[str, str]) -> object:
    if isinstance(value, dict):
        return {fill(key, values): _fill_json(item, values) for key, item in value.items()}
    if isinstance(value, list | tuple):
        return [_fill_json(item, values) for item in value]
    if not isinstance(value, str):
        return value
    text, placeholder = fill(value, values), whole_placeholder(value)
    if placeholder is None or placeholder.encoding != NUMBER:
        return text
    try:
        return int(text) if text.lstrip("-").isdigit() else float(text)
    except ValueError:
        raise ValueError(f"{placeholder.name} is not a number") from None
