"""Find the passwords of a recording that are in fields without a telling name.

Theory of operation. A request shows that it is a login by what it does: it follows a page that
asks for a password, or its reply has a token that later requests send. Which of its values is the
password cannot be seen, so each counts as one, unless there is a reason why it is not.

If a recording shows no login, any change before the write may be one, and each request may carry
the password itself.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence

from straybit.quoting.patterns import COMMON_WORDS, looks_random
from straybit.targets.compose.recording.exchanges import Exchange, Recording
from straybit.targets.compose.recording.learning.credentials import (
    SWITCHES,
    is_signature,
    is_token,
    is_user,
)
from straybit.targets.compose.recording.learning.fields import Field, Place
from straybit.targets.compose.recording.learning.named import PASSWORD_INPUT
from straybit.targets.compose.recording.learning.parts import values_of
from straybit.targets.compose.recording.learning.seen import MADE_UP, Before, has_word
from straybit.targets.compose.recording.learning.takes import TakeFinder, cookies_set_by

MIN_PIN_LENGTH = 4

_INPUT = re.compile(r"<input\b", re.I)
_POSITIONAL = frozenset({"", "params", "parameters", "args", "arguments"})
_HARMLESS_NAME = re.compile(
    r"(.*\W)?(jsonrpc|action|op|encoding|format|lang|language|locale|next|redirect|submit"
    r"|title|subject|description|text|content|body)\W*|xmlns.*",
    re.IGNORECASE,
)
"""The names of a protocol's own fields, and of those for ordinary texts."""
_HARMLESS_ENDINGS = frozenset({"method", "id", "name", "version", "type", "url", "to", "with"})
_ROUTE_OF_LOGIN = re.compile(r"log.?[io]n|sign.?in|auth|session|token|rpc", re.I)
_ROUTE = re.compile(r"api|v\d+|json|new|create|local|.*\.(php|json|cgi|aspx?)|", re.I)


def is_positional(one: Field) -> bool:
    """Return whether a value in an HTTP request is an argument without a name, as in XML-RPC."""
    return one.place is Place.BODY and one.name in _POSITIONAL


class Evidence:
    """Infers from an application's replies which values in recorded requests may be passwords."""

    def __init__(self, recording: Recording) -> None:
        self._exchanges = recording.exchanges
        self._required = recording.required
        self.values = {one: values_of(one) for one in self._exchanges}
        """The values that each request has sent."""

    def is_shown(self, text: str) -> bool:
        """Return whether any recorded HTTP reply contains a given text."""
        return any(has_word(one.text, text) for one in self._exchanges)

    # -- a login -----------------------------------------------------------------------------------

    def is_login(self, exchange: Exchange) -> bool:
        """Return whether an HTTP request submits a page's password form, or begins a session."""
        return self.follows_question(exchange) or self._opens_session(exchange)

    def follows_question(self, exchange: Exchange) -> bool:
        """Return whether an HTTP request submits a web page that has a password field.

        It does if it is the first request after that page which may change data, such as a POST.
        Another attempt at the same URL path counts, too.
        """
        earlier = (one for one in reversed(self._exchanges) if one.precedes(exchange))
        forms = (one for one in earlier if not one.is_asset and _INPUT.search(one.text))
        page = next(forms, None) if exchange.may_change_data else None
        if page is None or not PASSWORD_INPUT.search(page.text):
            return False
        answer = next(one for one in self._exchanges if page.precedes(one) and one.may_change_data)
        is_retry = answer.path == exchange.path and not self._opens_session(answer)
        return answer is exchange or is_retry

    def _opens_session(self, exchange: Exchange) -> bool:
        """Return whether an HTTP reply begins a session: later requests send its cookie or token.

        Any web page may set those. So a GET only counts if it has a query, or if it has a path like
        that of a login and returns no page.
        """
        is_plain_get = not (exchange.may_change_data or "?" in exchange.target)
        if exchange.is_asset or (is_plain_get and not _ROUTE_OF_LOGIN.search(exchange.path)):
            return False
        is_page = exchange.status == 200 and "text/html" in exchange.reply_header("content-type")
        if is_page and is_plain_get:
            return False
        later = {
            value for one in self._exchanges if exchange.precedes(one) for value in self.values[one]
        }
        new = later.difference(self.values[exchange])
        cookies = {Field(Place.COOKIE, *pair) for pair in cookies_set_by(exchange).items()}
        finder = TakeFinder(exchange, {}, may_grow=False)
        tokens = (one for one in new if _may_be_session(one))
        return not cookies.isdisjoint(new) or any(map(finder.find_value, tokens))

    def suspects_in_login(self, exchange: Exchange) -> list[Field]:
        """Return the values in a recorded login request that may be its password."""
        values = self.values[exchange]
        places = (Place.BODY, Place.QUERY, Place.HEADER, Place.FILE)
        sent = [one for one in values if one.place in places and not _is_harmless(one)]
        suspects = [one for one in sent if not self._is_given(exchange, one)]
        if not exchange.may_change_data:
            before = Before(self._exchanges, exchange)
            suspects = [one for one in suspects if not before.has(f"{one.name}={one.value}")]
        return [*suspects, *self._suspects_in_path(exchange, has_others=bool(suspects))]

    def unseen_values(self, exchange: Exchange) -> list[Field]:
        """Return the values in an HTTP request's body or query that may be a typed password.

        Values that a reply shows are left out.
        """
        suspects = self.suspects_in_login(exchange)
        typed = (one for one in suspects if one.place in (Place.BODY, Place.QUERY))
        unseen = (one for one in typed if not self.is_shown(one.value))
        return [one for one in unseen if not _is_computed(exchange, one)]

    def _suspects_in_path(self, exchange: Exchange, *, has_others: bool) -> Iterator[Field]:
        """Yield the segments of a login request's URL path that may be a password.

        These are the segments after one such as `login`. Without such a segment, all but the first
        may be, unless the request has other values that may be the password.
        """
        if Before(self._exchanges, exchange).is_in_pages(exchange.path):
            return
        segments = [one for one in self.values[exchange] if one.place is Place.PATH]
        routes = [at for at, one in enumerate(segments) if _ROUTE_OF_LOGIN.search(one.value)]
        if routes or not has_others:
            for one in segments[min(routes, default=0) + 1 :]:
                if not (_ROUTE.fullmatch(one.value) or _ROUTE_OF_LOGIN.fullmatch(one.value)):
                    yield one

    def _is_given(self, exchange: Exchange, one: Field) -> bool:
        """Return whether a value in an HTTP request came from one of the earlier replies."""
        before = Before(self._exchanges, exchange)
        if looks_random(one.value) or len(one.value) >= 16:
            return before.has(one.value) or one.value in before.cookies
        finders = (TakeFinder(page, {}, may_grow=False) for page in before.exchanges)
        takes = filter(None, (finder.find_value(one) for finder in finders))
        return any(one.name in (take.field, take.json) for take in takes if one.name)

    # -- no login ----------------------------------------------------------------------------------

    def suspects_without_login(self) -> Iterator[tuple[Exchange, Field]]:
        """Yield the values in recorded HTTP requests that may be API keys or passwords.

        This is for a recording without a login, in which each request may authenticate itself.
        """
        by_request = {(one.method, one.path): self.values[one] for one in self._exchanges}
        counts = Counter(value for values in by_request.values() for value in _texts_of(values))
        for exchange, values in self.values.items():
            for one in values:
                is_repeated = one.place is not Place.PATH and counts[one.name, one.value] > 1
                if self._is_suspect(exchange, one, is_repeated=is_repeated):
                    yield exchange, one

    def _is_suspect(self, exchange: Exchange, one: Field, *, is_repeated: bool) -> bool:
        if one.value in self._required:
            return not (is_user(one) or is_token(one) or self._is_given(exchange, one))
        if exchange.is_asset or one.place in (Place.FILE, Place.FILE_NAME, Place.COOKIE):
            return False
        is_short = len(one.value) < MIN_PIN_LENGTH
        if is_short or _is_harmless(one) or _is_computed(exchange, one):
            return False
        if is_positional(one) and one.value.encode() != exchange.body:
            is_default = one.value.lower() in COMMON_WORDS
            return is_default or not Before(self._exchanges, exchange).has(one.value)
        return (is_repeated or _looks_like_key(one.value)) and not self.is_shown(one.value)

    def is_own_key(self, exchange: Exchange, one: Field) -> bool:
        """Return whether a request's header or cookie looks like the client's own API key.

        A value that occurs in an HTTP reply does not count, since the server has issued it.
        """
        if one.place not in (Place.HEADER, Place.COOKIE) or not _looks_like_key(one.value):
            return False
        if _is_harmless(one) or is_signature(exchange, one) or self.is_shown(one.value):
            return False
        return not _is_in_headers(self._exchanges, one.value)


def _looks_like_key(text: str) -> bool:
    return looks_random(text) and not re.search(r" |://|^\d{4}-\d\d-\d\d", text)


def _is_computed(exchange: Exchange, one: Field) -> bool:
    return bool(MADE_UP.search(one.value)) or is_signature(exchange, one)


def _texts_of(values: Sequence[Field]) -> set[tuple[str, str]]:
    return {(one.name, one.value) for one in values}


def _is_in_headers(exchanges: Sequence[Exchange], text: str) -> bool:
    return any(text in value for one in exchanges for _, value in one.reply_headers)


def _may_be_session(one: Field) -> bool:
    is_unnamed = is_positional(one) or one.place in (Place.HEADER, Place.COOKIE)
    return is_token(one) or (is_unnamed and looks_random(one.value))


def _is_harmless(one: Field) -> bool:
    is_small_number = one.value.isdigit() and len(one.value) < MIN_PIN_LENGTH
    if one.value in SWITCHES or is_small_number or is_token(one):  # a token is hidden anyway
        return True
    if one.place is Place.PATH:
        return False
    is_named = one.last_word in _HARMLESS_ENDINGS or _HARMLESS_NAME.fullmatch(one.name)
    return is_user(one) or bool(is_named)
