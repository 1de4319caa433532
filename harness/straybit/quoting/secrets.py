"""Store known secrets, and mask them in text and in bytes.

This module does no I/O.
"""

from __future__ import annotations

import base64
import html
import json
import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from urllib.parse import quote, quote_plus, unquote

from straybit.quoting.dollars import escape_dollars
from straybit.quoting.patterns import (
    COMMON_WORDS,
    MASK,
    find_secrets,
    is_secret_name,
    looks_random,
    without_quotes,
)

MIN_SECRET_LENGTH = 4
"""Shorter secrets are masked only beside their name: they occur in too many other texts."""

MAX_WEAK_LENGTH = 11
"""A secret of only letters or only digits, up to this length, may also be an ordinary word."""

FRAGMENT_LENGTH = 8
"""Length of the substrings that identify a generated secret after truncation or a bit flip."""

MAX_FRAGMENTS = 500_000
"""Limits memory use. Secrets that are learned beyond this limit are masked only when intact."""

MAX_SECRET_LENGTH = 8192
"""Longer secrets are truncated to this many characters before they are stored."""

MIN_CUT_LENGTH = 6
MAX_CUT_LENGTH = 128
"""So much of a secret is recognised beside the `...` with which pytest shortens a value."""

_PUBLIC_SETTING = re.compile(r"(?:user|user.?name|db|database|db.?name|host)$", re.IGNORECASE)
_USER_AND_HOST = re.compile(r"://([\w.-]{0,256}):[^\s/]{0,1024}@([\w.-]{1,256})")
_SHORT_NUMBER = re.compile(r"[\d.,:-]{1,7}")
_COOKIE = re.compile(r"(?:^|;) ?([\w.-]+)=([^;\s]+)")
_SESSION_COOKIE = re.compile(r"sess|sid$|auth|login|jwt", re.IGNORECASE)
_COOKIE_ATTRIBUTES = frozenset({"domain", "expires", "max-age", "path", "samesite"})
_SIGNATURE = re.compile(r'(?:signature|response)="?(\w+)', re.IGNORECASE)
_WORD = re.compile(rf"[A-Za-z0-9]{{{FRAGMENT_LENGTH},}}")

Span = tuple[int, int]


class Secrets:
    """Secrets that are known by their value.

    A common value, such as `postgres`, `1234` or the name of a service,
    is not masked by its value. It is still masked beside its name and in a URL.
    """

    def __init__(self) -> None:
        self.values: set[str] = set()
        self.revision = 0
        """Grows whenever something is learned that may change the result of `mask`."""
        self._public: set[str] = set()
        self._likely_public: set[str] = set()
        """Users and hosts, by their name or place. They are readable unless they are `_private`."""
        self._private: set[str] = set()
        # Looking up each position of a text here takes the same time for any number of secrets.
        self._places_by_anchor: dict[str, set[tuple[int, int]]] = {}
        """For a few characters of each secret: their offset in it, and its length."""
        self._fragments: set[str] = set()
        self._by_head: dict[str, list[str]] = {}
        self._by_tail: dict[str, list[str]] = {}

    # -- learning ----------------------------------------------------------------------------------

    def learn(self, name: str, value: str) -> None:
        """Learn from a variable, a header or a field: by its name, and from what is inside it."""
        if name.lower().endswith(("cookie", "authorization")):
            header = "cookie" if name.lower().endswith("cookie") else "authorization"
            self.learn_from_text(f"{header}: {value}")
            return
        is_path_of_credentials = name.lower().endswith("credentials") and value.startswith("/")
        if is_secret_name(name) and not is_path_of_credentials:
            self.add(value)
        elif _PUBLIC_SETTING.search(name[-20:]) and not looks_random(value):
            self._add_likely_public([value[:MAX_SECRET_LENGTH]])
        self.learn_from_text(value)

    def learn_from_text(self, text: str) -> None:
        """Learn the secrets found in a text, such as a URL, a command or a request."""
        for match in _USER_AND_HOST.finditer(text):
            self._add_likely_public(match.groups())
        for start, end, kind in find_secrets(text):
            value = without_quotes(text[start:end])
            if kind == "cookies":
                self._add_cookies(value)
            elif kind == "authorization":
                self._add_authorization(value)
            elif kind == "certain" or looks_random(value):
                # The other rules may be wrong: ?key=apples is more likely the key of a record.
                self.add(value)

    def add(self, secret: str) -> None:
        """Remember a secret, including the forms in which programs escape it."""
        secret = secret[:MAX_SECRET_LENGTH]
        if secret in self.values or not _is_distinctive(secret):
            return
        for form in filter(_is_distinctive, _spellings(secret)):
            self.values.add(form)
            self._add_anchor(form)
        if len(self._fragments) < MAX_FRAGMENTS:
            for word in _WORD.findall(secret):
                self._fragments.update(filter(looks_random, _fragments_of(word)))
        self.revision += 1

    def _add_anchor(self, secret: str) -> None:
        """Choose characters that no other secret has chosen, since many URLs begin alike."""
        for offset in range(len(secret) - MIN_SECRET_LENGTH + 1):
            anchor = secret[offset : offset + MIN_SECRET_LENGTH]
            if anchor not in self._places_by_anchor:
                break
        self._places_by_anchor.setdefault(anchor, set()).add((offset, len(secret)))

    def add_private(self, secret: str) -> None:
        """Remember a secret that is known by its origin, even if it is the name of a user."""
        if secret in self._private:
            return
        self._private.add(secret)
        self.add(secret)
        for form in _spellings(secret):
            if len(form) > MIN_CUT_LENGTH:
                self._by_head.setdefault(form[:MIN_CUT_LENGTH], []).append(form)
                self._by_tail.setdefault(form[-MIN_CUT_LENGTH:], []).append(form)
        self.revision += 1

    def add_public(self, names: Iterable[str]) -> None:
        """Remember names that must stay readable, even if one is also used as a password."""
        if new_names := set(names) - self._public:
            self._public |= new_names
            self.revision += 1

    def add_public_words(self, names: Iterable[str]) -> None:
        """Keep the words of these names readable, even if they are also in a longer secret."""
        self._add_likely_public(word for name in names for word in (name, *_WORD.findall(name)))

    def _add_likely_public(self, names: Iterable[str]) -> None:
        if new_names := set(names) - self._likely_public:
            self._likely_public |= new_names
            self.revision += 1

    def _is_public(self, text: str) -> bool:
        return text in self._public or (text in self._likely_public and text not in self._private)

    def _add_cookies(self, header: str) -> None:
        for name, quoted_value in _COOKIE.findall(header):
            value = without_quotes(quoted_value)
            if name.lower() in _COOKIE_ATTRIBUTES:
                continue
            # Cookies also hold preferences, such as currency=EUR.
            if is_secret_name(name) or _SESSION_COOKIE.search(name) or looks_random(value):
                self.add(value)

    def _add_authorization(self, credentials: str) -> None:
        if signature := _SIGNATURE.search(credentials):
            self.add(signature[1])
            return
        self.add(credentials)
        with suppress(ValueError):  # only the scheme Basic has user:password in base64
            login = base64.b64decode(credentials, validate=True).decode()
            user, _, password = login.partition(":")
            if password:
                self._add_likely_public([user])
            self.add(password or user)

    # -- masking -----------------------------------------------------------------------------------

    def mask(self, text: str) -> str:
        """Return the text with `***` for each secret."""
        return _replace(text, self._spans(text))

    def mask_known(self, text: str) -> str:
        """Like `mask`, but only for the secrets whose value is known."""
        return _replace(text, self._known_spans(text))

    def mask_bytes(self, data: bytes, *, is_excerpt: bool = False) -> bytes:
        """Return the data with `*` for each byte of a secret, so that offsets stay the same.

        An excerpt may begin or end in the middle of a secret.
        """
        text = data.decode("latin-1")
        spans = list(self._spans(text))
        if is_excerpt:
            spans += self._cut_secrets(text)
        masked = bytearray(data)
        for start, end in spans:
            masked[start:end] = b"*" * (end - start)
        return bytes(masked)

    def _spans(self, text: str) -> Iterator[Span]:
        for start, end, _ in find_secrets(text):
            yield start, end
        yield from self._known_spans(text)

    def _known_spans(self, text: str) -> Iterator[Span]:
        if self.values:
            yield from self._whole_secrets(text)
        if self._private:
            yield from self._shortened_secrets(text)
        if self._fragments:
            for word in _WORD.finditer(text):
                is_known = not self._fragments.isdisjoint(_fragments_of(word[0]))
                if is_known and not self._is_public(word[0]):
                    yield word.span()

    def _whole_secrets(self, text: str) -> Iterator[Span]:
        anchors = self._places_by_anchor
        for position in range(len(text) - MIN_SECRET_LENGTH + 1):
            anchor = text[position : position + MIN_SECRET_LENGTH]
            if anchor not in anchors:
                continue
            # Iterate over a copy, because another thread may add a secret.
            for offset, length in tuple(anchors[anchor]):
                start = max(0, position - offset)
                candidate = text[start : start + length]
                if candidate not in self.values or self._is_public(candidate):
                    continue
                if not _is_part_of_a_word(text, start, start + len(candidate)):
                    yield start, start + len(candidate)

    def _cut_secrets(self, text: str) -> Iterator[Span]:
        """Yield the spans of secrets that are cut off at the start or the end of the text."""
        head, tail = text[:MIN_SECRET_LENGTH], text[-MIN_SECRET_LENGTH:]
        for secret in tuple(self.values):
            if (head not in secret and tail not in secret) or self._is_public(secret):
                continue
            if text in secret:
                yield 0, len(text)
            for length in range(MIN_SECRET_LENGTH, min(len(secret), len(text))):
                if secret.endswith(text[:length]):
                    yield 0, length
                if secret.startswith(text[-length:]):
                    yield len(text) - length, len(text)

    def _shortened_secrets(self, text: str) -> Iterator[Span]:
        """Yield the spans of private secrets whose middle is left out, as by pytest."""
        for dots in re.finditer(r"\.{3,}", text):
            start, end = dots.span()
            for length in range(MIN_CUT_LENGTH, MAX_CUT_LENGTH):
                before, after = text[max(0, start - length) : start], text[end : end + length]
                with_head = self._by_head.get(before[:MIN_CUT_LENGTH], ())
                if any(secret.startswith(before) for secret in with_head):
                    yield start - len(before), start
                with_tail = self._by_tail.get(after[-MIN_CUT_LENGTH:], ())
                if any(secret.endswith(after) for secret in with_tail):
                    yield end, end + len(after)


def _is_distinctive(secret: str) -> bool:
    """Return whether a value is unlikely to appear anywhere except as this secret."""
    if len(secret.strip("* ")) < MIN_SECRET_LENGTH:
        return False
    return secret.lower() not in COMMON_WORDS and not _SHORT_NUMBER.fullmatch(secret)


def _is_part_of_a_word(text: str, start: int, end: int) -> bool:
    """Return whether a weak secret is just a part of a word, a path or a flip id."""
    secret = text[start:end]
    is_weak = len(secret) <= MAX_WEAK_LENGTH and (secret.isalpha() or secret.isdigit())
    neighbours = text[start - 1 : start] + text[end : end + 1]
    return is_weak and re.search(r"[\w/-]", neighbours) is not None


def _spellings(secret: str) -> set[str]:
    data = secret.encode(errors="backslashreplace")
    in_json = json.dumps(secret)[1:-1]
    spellings = {
        secret,
        unquote(secret),
        quote(data),
        quote(data, safe=""),
        quote_plus(data),
        in_json,
        in_json.replace("/", r"\/"),  # PHP
        in_json.replace("&", r"\u0026").replace("<", r"\u003c").replace(">", r"\u003e"),  # Go
        json.dumps(secret, ensure_ascii=False)[1:-1],
        repr(secret)[1:-1],
        repr(data)[2:-1],
        html.escape(secret),
        escape_dollars(secret),  # compose's model
        " ".join(secret.split()),  # a report's excerpt
    }
    # That is how `mask_bytes` sees them.
    return spellings | {
        one.encode(errors="backslashreplace").decode("latin-1") for one in spellings
    }


def _fragments_of(word: str) -> Iterator[str]:
    for start in range(len(word) - FRAGMENT_LENGTH + 1):
        yield word[start : start + FRAGMENT_LENGTH]


def _replace(text: str, spans: Iterable[Span]) -> str:
    pieces = []
    position = 0
    for start, end in _merge(spans):
        pieces += [text[position:start], MASK]
        position = end
    return "".join([*pieces, text[position:]])


def _merge(spans: Iterable[Span]) -> list[Span]:
    """Return the spans in order, with those that overlap joined into one."""
    merged: list[Span] = []
    for start, end in sorted(spans):
        if merged and start <= merged[-1][1]:
            earlier_start, earlier_end = merged[-1]
            merged[-1] = earlier_start, max(earlier_end, end)
        else:
            merged.append((start, end))
    return merged
