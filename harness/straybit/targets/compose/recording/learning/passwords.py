"""The passwords of a recording, and every place in which a visit would give one away."""

from __future__ import annotations

import html
import json
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from urllib.parse import quote, quote_plus, unquote

from straybit.quoting.patterns import COMMON_WORDS, MASK, is_secret_name
from straybit.targets.compose.recording.exchanges import Exchange, Recording, RecordingError
from straybit.targets.compose.recording.learning.credentials import (
    BY_HAND,
    MIN_DISTINCT_LENGTH,
    basic_login,
    is_token,
    is_user,
)
from straybit.targets.compose.recording.learning.evidence import (
    MIN_PIN_LENGTH,
    Evidence,
    is_positional,
)
from straybit.targets.compose.recording.learning.fields import Field, Place, fields_of
from straybit.targets.compose.recording.learning.named import NamedPasswords
from straybit.targets.compose.recording.learning.parts import MAX_DEPTH, decode_base64, values_in
from straybit.targets.compose.recording.learning.seen import Before, has_word
from straybit_faults.visit.templates import ENCODINGS


@dataclass(frozen=True)
class Saved:
    """The `text` that the user has saved in a recording, and the request that first sent it."""

    write: Exchange
    text: str


@dataclass(frozen=True)
class _Sending:
    """The recorded HTTP request and field in which a password was first sent.

    It `is_certain` to be a password if the field's name says so.
    """

    exchange: Exchange
    field: Field
    is_certain: bool


class Passwords:
    """Finds the passwords in all recorded HTTP requests, so that no saved file contains one.

    `variables` are the user's own environment variables. `saved` is the request that stored the
    user's text; the login must precede it. If it is None, any request may be the login.
    """

    def __init__(
        self, recording: Recording, variables: Mapping[str, str], saved: Saved | None
    ) -> None:
        self._exchanges = recording.exchanges
        self._evidence = Evidence(recording)
        self._saved = saved
        self._fields: set[Field] = set()
        self._sendings: dict[str, _Sending] = {}

        self._named = NamedPasswords(self._exchanges)
        for exchange, fields in self._named.by_request.items():
            self._note(exchange, fields, is_certain=True)
        logins = {*self._named.logins, *self._find_unnamed_logins()}
        self.logins = [one for one in self._exchanges if one in logins]
        """The requests that have a password in a field, or seem to be a login, in order."""
        self._find_others({text for name, text in variables.items() if is_secret_name(name)})
        self.private = [value for value in self._sendings if self._is_private(value)]
        """The passwords that are no ordinary word, so that any occurrence gives them away."""

    # -- finding them ------------------------------------------------------------------------------

    def _note(self, exchange: Exchange, fields: Iterable[Field], *, is_certain: bool) -> None:
        saved = self._saved.text if self._saved else ""
        for one in fields:
            if one.value and (is_certain or not (saved and has_word(one.value, saved))):
                self._fields.add(one)
                self._sendings.setdefault(one.value, _Sending(exchange, one, is_certain))

    def _find_unnamed_logins(self) -> list[Exchange]:
        """Find the recorded login requests in which no field is named like a password.

        Mark the values that may be their passwords as secret. Return the requests that go to the
        same URL path as the likeliest of them.
        """
        evidence, saved = self._evidence, self._saved
        earlier = [one for one in self._exchanges if not saved or one.precedes(saved.write)]
        named = (one for one in earlier if one in self._named.logins)
        if any(map(evidence.is_login, named)):
            return []
        logins = []
        for exchange in earlier:
            is_unnamed = not (exchange in self._named.logins or basic_login(exchange))
            if is_unnamed and evidence.is_login(exchange):
                if exchange.may_change_data and any(one.data for one in fields_of(exchange)):
                    raise RecordingError(
                        f"{self.describe(exchange)} seems to be a login, and its body is not text, "
                        f"so straybit cannot take the password out of it. {BY_HAND}"
                    )
                if suspects := evidence.suspects_in_login(exchange):
                    self._note(exchange, suspects, is_certain=False)
                    logins.append(exchange)
        logins.sort(key=lambda one: not one.may_change_data)
        return [one for one in logins if one.path == logins[0].path]

    def _find_others(self, known: set[str]) -> None:
        """Find the values that may be secrets in recorded HTTP requests other than the login.

        `known` has the secrets from the user's environment variables.
        """
        evidence = self._evidence
        for exchange, values in evidence.values.items():
            suspects = [one for one in values if evidence.is_own_key(exchange, one)]
            suspects += [one for one in values if one.value in known and self._may_be_secret(one)]
            is_unnamed = exchange not in self._named.logins
            if is_unnamed and (evidence.follows_question(exchange) or self._may_log_in(exchange)):
                suspects += evidence.unseen_values(exchange)
            self._note(exchange, suspects, is_certain=False)
        if not self._has_login():
            for exchange, one in evidence.suspects_without_login():
                self._note(exchange, [one], is_certain=False)

    def _may_log_in(self, exchange: Exchange) -> bool:
        """Return whether a recorded HTTP request could be the login, when no other login was found.

        Any request that may change data before the user's write could be. It need not set a cookie,
        since an application can log in a session that it has begun earlier.
        """
        if self._saved is None or "authorization" in exchange.headers:
            return False
        write = self._saved.write
        has_login = any(one.precedes(write) for one in self.logins)
        return exchange.may_change_data and exchange.precedes(write) and not has_login

    def _may_be_secret(self, one: Field) -> bool:
        return not (_is_ordinary(one.value) or is_user(one) or self._evidence.is_shown(one.value))

    def _has_login(self) -> bool:
        if self._saved is None:
            return bool(self.logins)
        write = self._saved.write
        has_token = any(map(is_token, fields_of(write)))
        return has_token or any(one.began <= write.began for one in self.logins)

    def _is_private(self, password: str) -> bool:
        before = Before(self._exchanges, self._sendings[password].exchange)
        return not (_is_ordinary(password) or before.has(password))

    # -- taking them out ---------------------------------------------------------------------------

    def is_password(self, one: Field) -> bool:
        """Return whether the whole value of a field in an HTTP request is a password."""
        return one in self._fields or (one.value in self.private and not is_user(one))

    def inside(self, exchange: Exchange, one: Field) -> Iterator[tuple[str, str, str]]:
        """Find the passwords inside a field of an HTTP request, to replace them by placeholders.

        For each, yield a regex that matches it, the password, and the name of its encoding. Raises
        RecordingError if a replay could not produce that encoding.
        """
        parts = {part.value for part in values_in(one) if self.is_password(part)}
        if one.name == "referer":
            parts.update(set(self.private).intersection(map(unquote, one.value.split("/"))))
        certain = (value for value in self.private if self._sendings[value].is_certain)
        for password in sorted(parts.union(self._distinct, () if is_user(one) else certain)):
            spellings = _spellings(password, is_in_url=one.place in (Place.PATH, Place.QUERY))
            found = {text: encoding for text, encoding in spellings.items() if text in one.value}
            if password in parts and not found:
                raise self._refusal(exchange)
            for text, encoding in found.items():
                pattern = re.escape(text)
                if password not in self._distinct:
                    pattern = rf"(?<![^\W_]){pattern}(?![^\W_])"
                if re.search(pattern, one.value):
                    yield pattern, password, encoding

    @property
    def _distinct(self) -> list[str]:
        return [value for value in self.private if len(value) >= MIN_DISTINCT_LENGTH]

    def is_revealed_by(self, text: str) -> bool:
        """Return whether a text contains a password of the recording, in any known encoding."""
        forms = {*self._distinct, *(one.encode().hex() for one in self._distinct)}
        return any(form in decoded for decoded in _decodings(text) for form in forms)

    def refuse_leak(self, exchange: Exchange, texts: Iterable[str]) -> None:
        """Raise RecordingError if a request would be saved in a visit's file with a password."""
        if any(map(self.is_revealed_by, texts)):
            raise self._refusal(exchange)

    def _refusal(self, exchange: Exchange) -> RecordingError:
        return RecordingError(
            f"{self.describe(exchange)} has a password in a place or an encoding from which "
            f"straybit cannot take it, and no password may stand in a visit. {BY_HAND}"
        )

    # -- talking about them ------------------------------------------------------------------------

    def describe(self, exchange: Exchange) -> str:
        """Return a recorded HTTP request's method and path, with any password masked."""
        segments = exchange.path.split("/")
        texts = (MASK if self._is_in_segment(unquote(one)) else one for one in segments)
        return f"{exchange.method} {'/'.join(texts)}"

    def _is_in_segment(self, text: str) -> bool:
        is_found = any(one.place is Place.PATH and one.value == text for one in self._fields)
        has_parts = text in self._sendings and not _is_ordinary(text)
        long = (value for value in self._sendings if len(value) >= MIN_DISTINCT_LENGTH)
        return is_found or has_parts or any(value in text for value in long)

    def kind_of(self, password: str) -> str:
        """Return the word for naming the environment variable that replaces a recorded secret.

        That is `PASSWORD` if the secret is surely a password, and `SECRET` otherwise.
        """
        return "PASSWORD" if self._sendings[password].is_certain else "SECRET"

    def origin_of(self, password: str) -> str:
        """Describe the request and field that first sent a password, for the user to recognise."""
        sending = self._sendings[password]
        one, request = sending.field, self.describe(sending.exchange)
        values = self._evidence.values[sending.exchange]
        if one.place is Place.PATH:
            segments = [value for value in values if value.place is Place.PATH]
            return f"part {segments.index(one) + 1} of the path of {request}"
        if is_positional(one):
            arguments = list(filter(is_positional, values))
            return f"argument {arguments.index(one) + 1} of {request}"
        return f"`{one.name}` in {request}" if one.name else f"the query of {request}"


def _is_ordinary(text: str) -> bool:
    return len(text) < MIN_PIN_LENGTH or text.lower() in COMMON_WORDS


def _spellings(password: str, *, is_in_url: bool) -> dict[str, str]:
    """Return the encoded forms that a password may have in an HTTP request, such as base64.

    Each form is mapped to the name of its encoding. For a password in a URL, return only the plain
    form, since a replay supports no further encoding there.
    """
    if is_in_url:
        return {password: ""}
    in_json = json.dumps(password, ensure_ascii=False)[1:-1]
    in_xml = html.escape(password, quote=False)
    spellings = {
        ENCODINGS["base64"](password): "base64",
        **dict.fromkeys([quote(password, safe=""), quote_plus(password)], "url"),
        **dict.fromkeys([html.escape(password), in_xml, in_xml.replace('"', "&quot;")], "html"),
        **dict.fromkeys([ENCODINGS["json"](password), in_json], "json"),
    }
    return spellings | {password: ""}


def _decodings(text: str) -> set[str]:
    """Return a text, and each form that it takes as nested escapes and encodings are undone."""
    texts = latest = {text}
    for _ in range(MAX_DEPTH):
        latest = {decoded for one in latest for decoded in _decode_once(one)} - texts
        texts = texts | latest
    return texts


def _decode_once(text: str) -> Iterator[str]:
    yield html.unescape(unquote(text))
    yield re.sub(r"\\u([0-9a-fA-F]{4})|\\(.)", lambda one: one[2] or chr(int(one[1], 16)), text)
    yield text.replace("+", " ")
    yield from decode_base64(text)
