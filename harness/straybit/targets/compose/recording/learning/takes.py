"""Find the simplest way to take a value from a recorded reply."""

from __future__ import annotations

import html
import json
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from itertools import islice
from urllib.parse import quote, unquote, urlsplit

from msgspec.structs import replace

from straybit.targets.compose.recording.exchanges import Exchange
from straybit.targets.compose.recording.learning.fields import Field, Place, placeholder
from straybit_faults.visit.records import Take
from straybit_faults.visit.replies import Reply, take_value
from straybit_faults.visit.templates import literal

MIN_UNIQUE_LENGTH = 8
"""The shortest value that is surely unique.

A shorter one may be in a reply by chance, so its name must be there, too.
"""
MAX_OCCURRENCES = 200
CONTEXT_LENGTH = 80

_ID_NAME = re.compile(r"(?:^|[\W_])(?:i?id|pk|number|index|uid)s?\W*$|[a-z]I[dD]s?$", re.ASCII)
_SHARD = r"(?<=/)[0-9a-f]{1,2}(?=/)"
"""Matches a folder that comes from the hash of a file's name, as in `/images/a/ab/NAME.png`."""
_TAG = re.compile(r"<(?:input|meta)\b[^<>]*>", re.IGNORECASE)
_TAG_NAME = re.compile(r"""\sname=["']?([^"'\s>]+)""")
_ESCAPINGS: tuple[tuple[Take, Callable[[str], str]], ...] = (
    (Take(pattern="()"), str),
    (Take(pattern="()", decode="html"), html.escape),
    (Take(pattern="()", decode="json"), lambda text: json.dumps(text)[1:-1]),
    (Take(pattern="()", decode="json"), lambda text: json.dumps(text)[1:-1].replace("/", r"\/")),
    (Take(pattern="()", decode="url"), lambda text: quote(text, safe="")),
)


def is_id_name(name: str) -> bool:
    """Return whether the name of a request's field suggests that it holds an id or a key."""
    return _ID_NAME.search(name) is not None


def cookies_set_by(exchange: Exchange) -> dict[str, str]:
    """Return the cookies that a recorded HTTP reply sets, by name."""
    headers = (value for name, value in exchange.reply_headers if name == "set-cookie")
    pairs = (value.partition(";")[0].partition("=") for value in headers)
    return {name.strip(): value.strip().strip('"') for name, _, value in pairs}


class TakeFinder:
    """Finds rules with which a replay can extract values, such as tokens, from one HTTP reply.

    `words` has the recorded texts that each replay makes unique, by their placeholders' names. If
    the reply `may_grow` with each write, as a list does, the right value can only be found by its
    nearness to such a text.
    """

    def __init__(self, exchange: Exchange, words: Mapping[str, str], *, may_grow: bool) -> None:
        headers = dict(exchange.reply_headers)
        self._reply = Reply(exchange.status, exchange.text, headers, cookies_set_by(exchange))
        self._words = words
        self._may_grow = may_grow

    def find_value(self, field: Field) -> Take | None:
        """Return a rule that extracts a request's value from an earlier reply, if that has it."""
        takes = (take for take in self._propose(field) if self._take(take) == field.value)
        return next(takes, None)

    def find_link(self, target: str) -> Take | None:
        """Return a rule that extracts a link to the URL `target` from a reply, if that has one."""
        takes = (take for take in self._propose_links(target) if self._leads_to(take, target))
        return next(takes, None)

    def _take(self, take: Take) -> str | None:
        with suppress(LookupError):
            return take_value(take, self._reply, self._words)
        return None

    def _leads_to(self, take: Take, target: str) -> bool:
        with suppress(ValueError):
            link = urlsplit(self._take(take) or "")
            return unquote(link.path + (f"?{link.query}" if link.query else "")) == unquote(target)
        return False

    def _propose(self, field: Field) -> Iterator[Take]:
        value, reply = field.value, self._reply
        is_unique = len(value) >= MIN_UNIQUE_LENGTH
        if is_unique or field.place is Place.COOKIE:
            yield from (Take(cookie=name) for name in reply.cookies)
            yield from (Take(cookie=name, decode="url") for name in reply.cookies)
            yield from (Take(header=name) for name, text in reply.headers.items() if text == value)
        yield from self._propose_patterns(field, reply.headers.get("location", ""), "location")
        if not any(escape(value) in reply.text for _, escape in _ESCAPINGS):
            return
        for name in self._tag_names(field.name):
            if is_unique or name == field.name or (field.place is Place.PATH and is_id_name(name)):
                yield Take(field=name)
        for path in self._json_paths(lambda text: text == value):
            key = path.rpartition(".")[2]
            has_id = field.place is Place.PATH or is_id_name(field.name)
            if is_unique or key == field.name or (has_id and is_id_name(key)):
                yield Take(json=literal(path))
        if reply.text.strip() == value:
            yield Take(pattern=r"(\S+)")
        yield from self._propose_patterns(field, reply.text)

    def _tag_names(self, preferred: str) -> list[str]:
        tags = _TAG.findall(self._reply.text)
        names = {html.unescape(name) for tag in tags for name in _TAG_NAME.findall(tag)}
        tokens = sorted(names - {preferred}, key=lambda name: ("csrf" not in name.lower(), name))
        return [preferred, *tokens] if preferred in names else tokens

    def _json_paths(self, is_wanted: Callable[[str], bool]) -> list[str]:
        """Return the key paths of the wanted values in a JSON reply, the shortest first.

        If the reply may grow with each write, paths with a list index are left out, since the index
        may change.
        """
        try:
            leaves = list(_walk(json.loads(self._reply.text), ()))
        except (ValueError, RecursionError):
            return []
        paths = [path for path, text in leaves if path and is_wanted(text)]
        if self._may_grow:
            paths = [path for path in paths if not any(map(str.isdigit, path))]
        return [".".join(path) for path in sorted(paths, key=len)]

    def _propose_patterns(self, field: Field, text: str, header: str = "") -> Iterator[Take]:
        for escaping, escape in _ESCAPINGS:
            occurrence = rf"{re.escape(escape(field.value))}(?![\w-])"
            for found in islice(re.finditer(occurrence, text), MAX_OCCURRENCES):
                left = text[max(0, found.start() - CONTEXT_LENGTH) : found.start()]
                parts = re.findall(r"[\w-]+[^\w-]*", left.rpartition("\n")[2])
                if not parts or left[-1].isalnum() or not _is_named_by(left, field):
                    continue
                group = _group_for(found[0], text[found.end() : found.end() + 1])
                patterns = [self._shape("".join(parts[-n:])) + group for n in (1, 2, 3, 5)]
                yield from self._narrow(replace(escaping, header=header), patterns)

    def _propose_links(self, target: str) -> Iterator[Take]:
        yield Take(header="location")
        for path in self._json_paths(lambda text: unquote(text).endswith(unquote(target))):
            yield Take(json=literal(path))
        for escaping, escape in _ESCAPINGS:
            if escape(target) in self._reply.text:
                pattern = f"({self._shape(escape(target))})"
                yield from self._narrow(escaping, [pattern, rf"{pattern}(?![\w/?-])"])

    def _narrow(self, base: Take, patterns: list[str]) -> Iterator[Take]:
        """Yield candidate rules for extracting a value from an HTTP reply by regular expression.

        Rules whose matches all agree come first. The later ones also say which of several matches
        to take.
        """
        takes = [replace(base, pattern=pattern) for pattern in patterns]
        anchors = [name for name, text in self._words.items() if text in self._reply.text]
        for take in takes:
            has_word = any(placeholder(name) in take.pattern for name in anchors)
            is_steady = has_word or take.header or not (self._may_grow and anchors)
            if is_steady and self._take(take) == self._take(replace(take, match=-1)):
                yield take
        for name in anchors:
            yield from (replace(take, near=placeholder(name)) for take in takes[1:] or takes)
        yield takes[-1]
        yield replace(takes[-1], match=-1)

    def _shape(self, text: str) -> str:
        """Return a regex that matches part of an HTTP reply even if its ids and numbers change."""
        names = {word: name for name, word in self._words.items()}
        words = "".join(f"{re.escape(word)}|" for word in sorted(names, key=len, reverse=True))
        has_word = any(word in text for word in names)
        shards = f"{_SHARD}|" if has_word else ""
        parts = re.split(rf"({words}{shards}(?<![A-Za-z])[A-Za-z]*\d[A-Za-z0-9]*)", text)
        for index, part in enumerate(parts):
            if index % 2 == 0:
                parts[index] = literal(re.sub(r"[.^$*+?{}\[\]\\|()]", r"\\\g<0>", part))
            elif part in names:
                parts[index] = placeholder(names[part])
            else:
                is_number = part.isdigit() and len(part) < 4 and not has_word
                parts[index] = r"\d+" if is_number else r"\w+"
        return "".join(parts)


def _is_named_by(left: str, field: Field) -> bool:
    """Return whether a value's match in an HTTP reply is its real source, and no coincidence.

    A long value cannot match by chance. A short one needs a label before it, such as `id=`, that
    fits the field in which a later request sends the value.
    """
    if len(field.value) >= MIN_UNIQUE_LENGTH:
        return True
    name = re.sub(r"""(?:["']\s+value)?\\?["']?\s*[:=/]\s*\\?["']?$""", "", left)
    if name == left:
        return False
    has_id = field.place is Place.PATH or is_id_name(field.name)
    is_same = bool(field.last_word) and name.lower().endswith(field.last_word)
    return is_same or (has_id and (is_id_name(name) or left.endswith("/")))


def _group_for(value: str, following: str) -> str:
    if value.isdigit():
        return r"(\d+)"
    if re.fullmatch(r"[\w-]+", value):
        return r"([\w-]+)"
    return literal(rf"([^\s{re.escape(following.strip())}]+)")


def _walk(value: object, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], str]]:
    if isinstance(value, dict | list):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from _walk(item, (*path, str(key)))
    else:
        yield path, value if isinstance(value, str) else json.dumps(value)
