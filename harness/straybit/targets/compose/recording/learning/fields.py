"""Take a recorded request apart into its values, and put it together with placeholders."""

from __future__ import annotations

import base64
import json
import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from email import message_from_string
from enum import Enum, auto
from functools import partial
from typing import Any, TypeVar
from urllib.parse import parse_qsl, quote, unquote, unquote_plus

from straybit.quoting.patterns import looks_random
from straybit.targets.compose.recording.exchanges import Exchange
from straybit_faults.visit.records import ID, Request, Upload
from straybit_faults.visit.templates import NUMBER, fill, literal, whole_placeholder

T = TypeVar("T")

_FORM = re.compile(r"[^=&\s]+=\S*")
_BOUNDARY = re.compile(r'boundary="?([^";]+)')
_USUAL_SCHEMES = frozenset({"basic", "bearer", "token"})
_PIECE = re.compile(r"(?P<placeholder>\{\{[\w-]+\}\}|\$\{\w+\})|\$\$|\{\{\{\{|.", re.DOTALL)
_NEVER_KEPT = re.compile(
    r"host|cookie|user-agent|accept-.*|content-type|sec-.*|cache-control|pragma|dnt|priority"
    r"|upgrade-insecure-requests|purpose|trace(parent|state)|sentry-trace|baggage"
)
CONTEXT_HEADERS = frozenset({"accept", "origin", "referer"})
"""The headers that a browser sends with every request, and that few applications need."""


class Place(Enum):
    """The part of an HTTP request that contains a value, such as its query or its body."""

    PATH = auto()
    QUERY = auto()
    HEADER = auto()
    COOKIE = auto()
    BODY = auto()
    FILE_NAME = auto()
    FILE = auto()


@dataclass(frozen=True)
class Field:
    """One value in an HTTP request, without any escaping.

    For a segment of the URL path, `name` is the path before it. For a whole body, it is empty. A
    file that is not text has its `data`, and no `value`.
    """

    place: Place
    name: str
    value: str = field(repr=False)
    data: bytes = field(default=b"", repr=False)

    @property
    def last_word(self) -> str:
        """The last word of a form field's name in lower case, such as `title` of `issue[title]`."""
        words = re.findall(r"[A-Z]?[a-z]+|[A-Z]+", self.name)
        return words[-1].lower() if words else ""


Translate = Callable[[Field], str]
"""A function that returns the template for the value of a field."""


def fields_of(exchange: Exchange) -> list[Field]:
    """Return the values in a recorded HTTP request's URL, headers, body and cookies."""
    fields: list[Field] = []
    rewrite(exchange, partial(_note, fields))
    return [*fields, *cookies_of(exchange)]


def json_fields(text: str) -> list[Field]:
    """Return the values in a text that is a JSON array or object; none for any other text."""
    fields: list[Field] = []
    _rewrite_json(_parse_json(text), "", partial(_note, fields))
    return fields


def _note(fields: list[Field], one: Field) -> str:
    fields.append(one)
    return ""


def cookies_of(exchange: Exchange) -> Iterator[Field]:
    """Yield the cookies that a request has sent."""
    for pair in exchange.headers.get("cookie", "").split(";"):
        name, _, value = pair.strip().partition("=")
        if name:
            yield Field(Place.COOKIE, name, value)


def rewrite(exchange: Exchange, translate: Translate, *, target: str = "") -> Request:
    """Turn a recorded HTTP request into a template for replaying it, without its cookies.

    `translate` returns the template for each value. `target` is one for the whole path and query.
    """
    body, content_type = _rewrite_body(exchange, translate)
    headers = dict(_rewrite_headers(exchange, translate))
    if content_type:
        headers["content-type"] = literal(content_type)
    target = target or _rewrite_target(exchange.target, translate)
    return Request(send=f"{exchange.method} {target}", headers=headers, **body)


def _rewrite_target(target: str, translate: Translate) -> str:
    path, mark, query = target.partition("?")
    pairs = []
    for pair in query.split("&"):
        name, equals, value = pair.partition("=")
        text = unquote_plus(value)
        if name and not equals:
            text = unquote_plus(name)
            template = translate(Field(Place.QUERY, "", text))
            pairs.append(literal(name) if template == literal(text) else _escaped(template))
            continue
        if text.startswith("/") and "route" in name:  # as in `?rest_route=/posts/7`
            template = _rewrite_path(text, translate)
        else:
            template = _escaped(translate(Field(Place.QUERY, unquote_plus(name), text)))
        pairs.append(literal(name) + equals + template)
    return "/" + _rewrite_path(path[1:], translate, before="/") + mark + "&".join(pairs)


def _rewrite_path(path: str, translate: Translate, before: str = "") -> str:
    segments = []
    for segment in path.split("/"):
        text = unquote(segment)
        template = translate(Field(Place.PATH, before, text))
        is_kept = template == literal(text) and "&" not in text
        segments.append(literal(segment) if is_kept else _escaped(template))
        before += f"{segment}/"
    return "/".join(segments)


def _escaped(template: str) -> str:
    """Percent-encode the text around the placeholders of a template, for use in a URL."""
    return _PIECE.sub(lambda one: one["placeholder"] or quote(fill(one[0], {}), ":,"), template)


def _rewrite_headers(exchange: Exchange, translate: Translate) -> Iterator[tuple[str, str]]:
    for name, value in exchange.headers.items():
        if name == "accept" and value.startswith("text/html"):
            yield name, "text/html,*/*"
        elif name in CONTEXT_HEADERS:
            yield name, literal(value.partition("?")[0])
        elif name == "authorization":
            scheme = _scheme_of(value)
            yield name, scheme + translate(Field(Place.HEADER, name, value.removeprefix(scheme)))
        elif not _NEVER_KEPT.fullmatch(name):
            yield name, translate(Field(Place.HEADER, name, value))


def _scheme_of(authorization: str) -> str:
    """Return the scheme of an `Authorization` header with the space after it, or "" for none.

    An unknown word only counts before a generated token. Otherwise it may begin a password.
    """
    word, space, rest = authorization.partition(" ")
    is_scheme = word.lower() in _USUAL_SCHEMES or (word.isalnum() and looks_random(rest))
    return word + space if space and is_scheme else ""


def _rewrite_body(exchange: Exchange, translate: Translate) -> tuple[dict[str, Any], str]:
    """Turn a recorded HTTP request's body into template keys such as `json` or `form`.

    Also return its content type, unless those keys imply it.
    """
    content_type, body = exchange.headers.get("content-type", ""), exchange.body
    if not body:
        return {}, ""
    if content_type.startswith("multipart/form-data") and (found := _BOUNDARY.search(content_type)):
        parts = _rewrite_parts(body, found[1].encode(), translate)
        return {"multipart": _by_name(parts)}, ""
    if (text := _as_text(body)) is None:
        suffix = translate(Field(Place.FILE, "", "", body))
        return {"base64": base64.b64encode(body).decode(), "body": suffix}, content_type
    if (document := _parse_json(text)) is not None:
        is_implied = content_type.startswith("application/json")
        return {"json": _rewrite_json(document, "", translate)}, "" if is_implied else content_type
    if "x-www-form-urlencoded" in content_type and _FORM.fullmatch(text):
        pairs = parse_qsl(text, keep_blank_values=True)
        form = [(name, translate(Field(Place.BODY, name, value))) for name, value in pairs]
        return {"form": _by_name(form)}, ""
    return {"body": translate(Field(Place.BODY, "", text))}, content_type


def _as_text(data: bytes) -> str | None:
    with suppress(UnicodeDecodeError):
        if b"\0" not in data and not data.startswith(b"%PDF"):
            return data.decode()
    return None


def _parse_json(text: str) -> object:
    with suppress(ValueError, RecursionError):
        if text.lstrip().startswith(("{", "[")):
            return json.loads(text)
    return None


def _rewrite_json(value: object, name: str, translate: Translate) -> object:
    if isinstance(value, dict):
        return {literal(key): _rewrite_json(item, key, translate) for key, item in value.items()}
    if isinstance(value, list):
        return [_rewrite_json(item, name, translate) for item in value]
    if isinstance(value, str):
        return translate(Field(Place.BODY, name, value))
    if type(value) is not int:
        return value
    template = translate(Field(Place.BODY, name, str(value)))
    if whole_placeholder(template) is None:
        return value
    opening = template.rstrip("}")
    return f"{opening}|{NUMBER}{template[len(opening) :]}"


def _rewrite_parts(
    body: bytes, boundary: bytes, translate: Translate
) -> Iterator[tuple[str, str | Upload]]:
    for part in (b"\r\n" + body).split(b"\r\n--" + boundary)[1:-1]:
        head, _, data = part.removeprefix(b"\r\n").partition(b"\r\n\r\n")
        headers = message_from_string(head.decode(errors="replace"))
        name = str(headers.get_param("name", "", header="content-disposition"))
        filename, text = headers.get_filename(), _as_text(data)
        if filename is None:
            yield name, translate(Field(Place.BODY, name, data.decode(errors="replace")))
            continue
        file = Field(Place.FILE, name, "", data) if text is None else Field(Place.FILE, name, text)
        upload = Upload(
            filename=translate(Field(Place.FILE_NAME, name, filename)),
            type=headers.get("content-type", "application/octet-stream"),
            base64=base64.b64encode(file.data).decode(),
            content=translate(file),
        )
        yield name, upload


def _by_name(pairs: Iterable[tuple[str, T]]) -> dict[str, T | tuple[T, ...]]:
    values = defaultdict(list)
    for name, value in pairs:
        values[literal(name)].append(value)
    return {name: items[0] if len(items) == 1 else tuple(items) for name, items in values.items()}


def placeholder(name: str = ID) -> str:
    """Return the placeholder, such as `{{ID}}`, for a named value in a request's template."""
    return f"{{{{{name}}}}}"
