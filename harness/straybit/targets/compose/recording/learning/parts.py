"""The values inside a value, such as JSON in a form or the arguments of XML-RPC."""

from __future__ import annotations

import base64
import html
import json
import re
from collections.abc import Iterator
from contextlib import suppress
from urllib.parse import unquote, unquote_plus

from straybit.targets.compose.recording.exchanges import Exchange
from straybit.targets.compose.recording.learning.fields import Field, Place, fields_of, json_fields

MAX_DEPTH = 4
MAX_LENGTH = 256 * 1024
"""The longest value that is taken apart. No request of a visit may be longer."""

_XML_TEXT = re.compile(
    r"(?:<name>(?P<member>[^<>]*)</name>\s*<value>\s*)?"  # a named argument of XML-RPC
    r"(?:<(?P<tag>[\w:.-]+)(?:\s[^<>]*)?>)?"
    r"(?<=>)(?:<!\[CDATA\[(?P<raw>.*?)\]\]>|(?P<text>[^<>]+))</",
    re.DOTALL,
)
_XML_RPC_TYPES = frozenset({"value", "string", "int", "i4", "base64"})
_PAIR = re.compile(
    r"""(?<![\w.-])(?P<name>(?:xmlns:)?[\w.-]+)["']?(?:"""
    r""" ?[:=] ?(?:"(?P<double>(?:[^"\\\n]|\\.)*)"|'(?P<single>[^'\n]*)')"""
    r"""|=(?P<bare>(?:(?![;, ] ?[\w.-]{1,80}=)[^\r\n&<>])+)"""
    r"""|: (?P<line>[^\s"'][^\r\n]*?)[ \r]*$)""",
    re.MULTILINE,
)
_URL_LOGIN = re.compile(r"://[^\s/:@]*:([^\s/]+)@")
_BASE64 = re.compile(r"(?<![\w+-])[\w+/-]{8,}={0,2}", re.ASCII)
_GRAPHQL = re.compile(r"(mutation|query)\b[^{}]*\{")


def values_of(exchange: Exchange) -> list[Field]:
    """Return the values that an HTTP request has sent, with nested JSON or XML taken apart."""
    return [value for field in fields_of(exchange) for value in values_in(field)]


def values_in(field: Field, depth: int = MAX_DEPTH) -> Iterator[Field]:
    """Yield the values nested in a request's field, such as the members of a JSON document.

    For any other text, yield the field itself and its named parts.
    """
    text = field.value.strip()
    if not depth or field.place is Place.PATH or len(text) > MAX_LENGTH:
        yield field
        return
    parts = list(_members_of(text))
    if not (parts or _GRAPHQL.match(text)):
        yield field
    for name, value in parts or _named_parts_of(text):
        yield from values_in(Field(field.place, name, value), depth - 1)


def _members_of(document: str) -> Iterator[tuple[str, str]]:
    if document.startswith("<") and document.endswith(">"):
        yield from _xml_texts(document)
        yield from _pairs_in(document)
    yield from ((one.name, one.value) for one in json_fields(document))


def _named_parts_of(text: str) -> Iterator[tuple[str, str]]:
    yield from _pairs_in(text)
    yield from (("password", unquote(login)) for login in _URL_LOGIN.findall(text))
    for decoded in decode_base64(text) if _BASE64.fullmatch(text) else ():
        yield from _pairs_in(decoded)


def _xml_texts(document: str) -> Iterator[tuple[str, str]]:
    for found in _XML_TEXT.finditer(document):
        value = found["raw"] or html.unescape(found["text"] or "")
        tag = (found["tag"] or "").rpartition(":")[2]
        name = found["member"] or ("params" if tag in _XML_RPC_TYPES else tag)
        if name and value.strip():
            yield name, value


def _pairs_in(text: str) -> Iterator[tuple[str, str]]:
    for found in _PAIR.finditer(text):
        value = found["single"] or found["line"] or unquote_plus(found["bare"] or "")
        if found["double"]:
            value = html.unescape(found["double"])
            with suppress(ValueError):
                value = json.loads(f'"{value}"')
        if value:
            yield found["name"], value


def decode_base64(text: str) -> Iterator[str]:
    """Yield the decoded form of each part of a text that may be base64."""
    for run in _BASE64.findall(text):
        with suppress(ValueError):
            yield base64.urlsafe_b64decode(run + "==").decode(errors="ignore")
