"""Judge the reply to a visit's request, and take values from it. This module does no I/O."""

from __future__ import annotations

import html
import json
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from html.parser import HTMLParser
from urllib.parse import unquote, urlsplit

from straybit_faults.visit.records import Expect, Take
from straybit_faults.visit.templates import fill

MAX_EXCERPT_LENGTH = 2000

_MARKUP = re.compile(r"<(script|style)\b.*?</\1>|<[^>]*>", re.DOTALL | re.IGNORECASE)
_MAX_SCANNED_LENGTH = 50_000
_DECODERS: Mapping[str, Callable[[str], str]] = {
    "": str,
    "html": html.unescape,
    "json": lambda text: json.loads(f'"{text}"'),
    "url": unquote,
}


@dataclass(frozen=True, repr=False)
class Reply:
    """The names of `headers` are in lower case. `cookies` are all that the session has now."""

    status: int
    text: str = ""
    headers: Mapping[str, str] = field(default_factory=dict)
    cookies: Mapping[str, str] = field(default_factory=dict)

    @property
    def redirection(self) -> str:
        """The path to which it redirects, or an empty string."""
        if self.status // 100 != 3 or "location" not in self.headers:
            return ""
        return urlsplit(self.headers["location"]).path or "/"


def find_mismatch(reply: Reply, expect: Expect, values: Mapping[str, str]) -> str:
    """Return how a reply differs from the expected one, or an empty string."""
    target = ".*".join(re.escape(fill(part, values)) for part in expect.to.split("*"))
    usual_class = 3 if expect.to else 2
    has_status = reply.status == expect.status or (
        expect.status is None and reply.status // 100 == usual_class
    )
    if not has_status or (expect.to and not re.fullmatch(target, reply.redirection)):
        actual = _describe_status(reply.status, reply.redirection)
        wanted = _describe_status(expect.status or f"{usual_class}xx", expect.to)
        return f"got {actual}, and not {wanted}"
    for text in expect.shows:
        if fill(text, values) not in reply.text:
            return f"got a reply that does not show {text!r}"
    for text in expect.lacks:
        if fill(text, values) in reply.text:
            return f"got a reply that shows {text!r}"
    return ""


def _describe_status(status: int | str, redirection: str) -> str:
    return f"{status} to {redirection}" if redirection else str(status)


def excerpt_of(text: str) -> str:
    """Return the first words of a reply, without its markup."""
    words = _MARKUP.sub(" ", text[:_MAX_SCANNED_LENGTH]).split()
    return " ".join(words)[:MAX_EXCERPT_LENGTH]


def take_value(take: Take, reply: Reply, values: Mapping[str, str]) -> str:
    """Return a value of a reply. Raises LookupError with what the reply lacks."""
    text = _read_source(take, reply, values)
    if take.pattern:
        text = _choose_match(take, text, values)
    try:
        return _DECODERS[take.decode](text)
    except ValueError:
        raise LookupError(f"text that is escaped as {take.decode}") from None


def _read_source(take: Take, reply: Reply, values: Mapping[str, str]) -> str:
    if take.field:
        fields = _Fields()
        fields.feed(reply.text)
        return _require(fields.values.get(take.field), f"the field {take.field}")
    if take.header:
        return _require(reply.headers.get(take.header.lower()), f"the header {take.header}")
    if take.cookie:
        return _require(reply.cookies.get(take.cookie), f"the cookie {take.cookie}")
    if take.json:
        return _require(_descend(reply.text, fill(take.json, values)), f"JSON with {take.json}")
    return reply.text


def _require(value: str | None, what: str) -> str:
    if value is None:
        raise LookupError(what)
    return value


def _descend(text: str, path: str) -> str | None:
    try:
        value = json.loads(text)
        for key in path.split("."):
            value = value[int(key) if isinstance(value, list) else key]
    except (ValueError, LookupError, TypeError):
        return None
    return value if value is None or isinstance(value, str) else json.dumps(value)


def _choose_match(take: Take, text: str, values: Mapping[str, str]) -> str:
    matches = list(re.finditer(fill(take.pattern, values, re.escape), text))
    if take.near:
        anchors = [one.start() for one in re.finditer(re.escape(fill(take.near, values)), text)]
        if not anchors:
            raise LookupError(take.near)
        matches.sort(key=lambda match: min(abs(match.start(1) - at) for at in anchors))
    if len(matches) < abs(take.match):
        raise LookupError(f"a match of {take.pattern}")
    return matches[take.match - 1 if take.match > 0 else take.match][1] or ""


class _Fields(HTMLParser):
    """Collects the first value of each `input` and `meta` tag, by its name."""

    def __init__(self) -> None:
        super().__init__()
        self.values: dict[str, str] = {}

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = dict(attrs)
        if tag in ("input", "meta") and (name := attributes.get("name")):
            self.values.setdefault(name, attributes.get("value") or attributes.get("content") or "")
