"""Decide which parts of a value from a private file, such as `.env`, are secrets.

Everything is a secret, whatever its name, unless a rule here says that it is plain.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from dataclasses import dataclass

from straybit.quoting.own_text import is_own_text
from straybit.quoting.patterns import looks_random
from straybit.quoting.secrets import MAX_WEAK_LENGTH

MIN_LENGTH = 8
"""Shorter values are settings such as `true`, `info` and `5432` far more often than secrets."""

_WORD = re.compile(r"[^\W_]+")
_ORDINARY_WORD = re.compile(r"[A-Z]?[a-z]+|[A-Z]+")
_NUMBER = re.compile(r"[\d .,:+-]+")
_IP_OR_PORT = re.compile(r"\d{1,3}(?:\.\d{1,3}){3}(?:/\d\d?)?|\d{0,5}|localhost")
_ADDRESS_SEPARATOR = re.compile(r"[,:@ ]")
_WORD_OF_PATH = re.compile(r"[A-Z]?[a-z]{1,20}\d?|(?:[A-Z][a-z]{2,20}){2,4}|[A-Z]{1,8}|\d{1,4}")
_PATH = re.compile(r"[\w./~-]+")

_ITEM_SEPARATOR = re.compile(r"[,;\r\n]|\\n")
_ASSIGNMENT = re.compile(r"""["']?[\w.-]{1,80}["']?\s*[=:](?!//)\s*(?P<value>.+)""")
_BRACKETS_AND_QUOTES = " \t\"'[]{}"
_NEXT_URL = re.compile(r"[,\s]+(?=[\w+]{1,40}://)")
_URL = re.compile(
    r"(?P<scheme>[A-Za-z][\w+:]{0,40})://(?:(?P<login>[^\s/]*)@)?(?P<hosts>[^\s/?#]*)"
    r"(?P<path>[^\s?#]*)[?#]?(?P<query>\S*)"
)
_ROUTE = re.compile(rf"(?:/(?:[a-z]{{1,{MAX_WEAK_LENGTH}}}|v\d))+/?")
_DATABASE_SCHEME = re.compile(r"postgres|mysql|mariadb|mongodb|sqlserver|mssql|clickhouse|amqp")


@dataclass(frozen=True)
class ReadableNames:
    """The names that stay readable: the host names of `services`, and `others` such as images."""

    services: Collection[str] = ()
    others: Collection[str] = ()

    def __iter__(self) -> Iterator[str]:
        yield from self.services
        yield from self.others


def find_secret_parts(value: str, names: ReadableNames) -> set[str]:
    """Return what to mask: the value, its lines and items, and the parts of its URLs.

    A program may log any of them alone.
    """
    parts = set()
    for piece in _split(value.strip()):
        if _is_plain(piece, names):
            continue
        urls = [_URL.fullmatch(text) for text in _NEXT_URL.split(piece)]
        if not all(url and _is_own_address(url["hosts"], names) for url in urls):
            parts.add(piece)
        for url in filter(None, urls):
            parts.update(_find_secrets_of_url(url, names))
    return parts


def _is_plain(text: str, names: ReadableNames) -> bool:
    """Return whether a text is short, a word, a number, a folder, or made of readable names."""
    is_folder = text.startswith(("/", "./", "../", "~/")) and is_plain_path(text)
    return is_folder or _is_ordinary(text, names)


def is_plain_path(text: str) -> bool:
    """Return whether a text is a path of ordinary words. A key in base64 has slashes, too."""
    return bool(_PATH.fullmatch(text)) and all(map(_WORD_OF_PATH.fullmatch, _WORD.findall(text)))


def is_public(text: str, names: ReadableNames) -> bool:
    """Return whether a text is part of a readable name, or of straybit's own text."""
    if any(text.lstrip("./~").rstrip("/") in name for name in names):
        return True
    is_generated = any(map(looks_random, _WORD.findall(text)))  # this only saves time
    return not is_generated and is_own_text(text)


def database_in(value: str) -> str:
    """Return the name of the database if the value is the URL of one, or else an empty string."""
    url = _URL.fullmatch(value)
    if url is None or not _DATABASE_SCHEME.search(url["scheme"]):
        return ""
    return url["path"][1:] if re.fullmatch(r"/[\w.-]+", url["path"]) else ""


def _is_ordinary(text: str, names: ReadableNames) -> bool:
    if len(text) < MIN_LENGTH or _is_own_address(text, names):
        return True
    if _NUMBER.fullmatch(text):
        return sum(map(str.isdigit, text)) <= MAX_WEAK_LENGTH
    word = text.strip("/")
    is_word = len(word) <= MAX_WEAK_LENGTH and _ORDINARY_WORD.fullmatch(word)
    return bool(is_word) or is_public(text, names)


def _is_own_address(text: str, names: ReadableNames) -> bool:
    """Return whether a text has only services, IP addresses and ports, such as `db:5432`."""
    words = _ADDRESS_SEPARATOR.split(text)
    if "".join(words).isdigit():
        return False
    return all(word in names.services or _IP_OR_PORT.fullmatch(word) for word in words)


def _split(value: str) -> set[str]:
    """Return the value, its lines, the items of a list, and the values of JSON or of settings."""
    pieces = {value, *map(str.strip, value.splitlines())}
    if _URL.fullmatch(value):
        return pieces  # a comma may be part of its password
    for text in _ITEM_SEPARATOR.split(value):
        item = text.strip().lstrip("[{ ")
        assignment = _ASSIGNMENT.fullmatch(item)
        pieces.add((assignment["value"] if assignment else item).strip(_BRACKETS_AND_QUOTES))
    return pieces


def _find_secrets_of_url(url: re.Match[str], names: ReadableNames) -> Iterator[str]:
    path, query = url["path"], url["query"]
    if not url["hosts"] and is_plain_path(path):
        path = ""  # a file, as in sqlite:////data/shop.db
    if _is_own_address(url["hosts"], names) and _ROUTE.fullmatch(path):
        path = ""  # the judges tell the calls of an application apart by their paths
    user, _, password = (url["login"] or "").partition(":")
    arguments = [pair.partition("=")[2] for pair in query.split("&")]
    for part in (user, password, path, *path.split("/"), query, *arguments):
        if not _is_ordinary(part, names):
            yield part
