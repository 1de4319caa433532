"""Sort the recorded HTTP requests into login, write, read and pages, given the saved text."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from straybit.targets.compose.recording.exchanges import Exchange
from straybit.targets.compose.recording.learning.credentials import (
    basic_login,
    is_token,
    unused_name,
)
from straybit.targets.compose.recording.learning.fields import Field, Place, fields_of, placeholder
from straybit.targets.compose.recording.learning.marks import Mark, Word, find_names
from straybit.targets.compose.recording.learning.passwords import Passwords
from straybit.targets.compose.recording.learning.seen import MADE_UP, Before, find_current_times
from straybit.targets.compose.recording.learning.takes import (
    MIN_UNIQUE_LENGTH,
    TakeFinder,
    cookies_set_by,
    is_id_name,
)
from straybit_faults.visit.records import ID, NAME

MAX_PAGES = 3
MAX_INVENTED = 20

_CASELESS_KIND = "digits 15"
"""How a replay makes up a name whose case the application would change."""
_NO_PLAIN_PAGE = re.compile(r"log.?(in|out|off)|sign.?(in|out)|new|add|create|edit|delete", re.I)


@dataclass(frozen=True)
class NewWords:
    """The texts of a recording, such as titles, that must be unique in each replay of it.

    They are stored by the names of their placeholders. `kinds` says how to generate each.
    """

    words: Mapping[str, Word]
    kinds: Mapping[str, str]

    @property
    def texts(self) -> dict[str, str]:
        """The recorded texts that a replay replaces by new ones, by their placeholders' names."""
        return {name: word.text for name, word in self.words.items()}

    def patterns_for(self, field: Field) -> dict[str, str]:
        """Return a regex and a placeholder for each text in an HTTP field that a replay must renew.

        Such a text, like the title of a new item, must be unique in each replay.
        """
        return {
            word.pattern: placeholder(name)
            for name, word in self.words.items()
            if re.search(word.pattern, field.value) and _may_have(field, word)
        }

    def sent_by(self, exchange: Exchange) -> dict[str, str]:
        """Return the distinctive texts in a recorded HTTP request that each replay makes unique.

        The result is by their placeholders' names. Ordinary words are left out, since they may
        occur by chance.
        """
        sent = {one for field in fields_of(exchange) for one in self.patterns_for(field).values()}
        new = ((name, word) for name, word in self.words.items() if word.is_new)
        return {name: word.text for name, word in new if placeholder(name) in sent}

    def occur_in(self, exchange: Exchange) -> bool:
        """Return whether a recorded HTTP request has a text that must be unique in each replay."""
        return any(map(self.patterns_for, fields_of(exchange)))


def _may_have(field: Field, word: Word) -> bool:
    """Return whether a word in an HTTP request's field can be text that the user typed.

    An ordinary word that is a whole segment of the URL path cannot: it belongs to the application's
    route.
    """
    return word.is_new or field.place is not Place.PATH or field.value != word.text


class Story:
    """Sorts the HTTP requests of a recording into the login, the write and the rest.

    `mark` is the text that the user has saved. `exchanges` are the requests to the server that
    received that text, with their replies.
    """

    def __init__(self, exchanges: Sequence[Exchange], mark: Mark, passwords: Passwords) -> None:
        self.exchanges = exchanges
        self.mark = mark
        self._passwords = passwords
        self.before = Before(exchanges, mark.write)
        logins = [one for one in passwords.logins if one in self.before.exchanges]
        accepted = [one for one in logins if one.status < 400]
        self._login = accepted[-1] if accepted else None
        self._failed_logins = set(logins[: logins.index(self._login)] if self._login else logins)

    # -- the login ---------------------------------------------------------------------------------

    def login(self, *, is_thorough: bool) -> list[Exchange]:
        """Return the recorded HTTP requests that log in: by default, the last with a password.

        Only requests before the user's write count. With `is_thorough`, the result also has the
        other requests which may prepare the session.
        """
        if self._login is None:
            return []
        if not is_thorough:
            return [self._login]
        earlier = (one for one in self.usable if self.is_before_write(one))
        return [one for one in earlier if self._may_prepare_session(one)]

    def _may_prepare_session(self, exchange: Exchange) -> bool:
        if self.is_of_login(exchange):
            return exchange.may_change_data or exchange is self._login
        return self._follows_login(exchange)

    def _follows_login(self, exchange: Exchange) -> bool:
        """Return whether a recorded login has redirected to a request, perhaps in several steps."""
        earlier = [one for one in self.usable if one.precedes(exchange)]
        if not earlier or not earlier[-1].reply_header("location").endswith(exchange.target):
            return False
        return earlier[-1] is self._login or self._follows_login(earlier[-1])

    def is_of_login(self, exchange: Exchange) -> bool:
        """Return whether a recorded HTTP request is the login, or came before it."""
        return self._login is not None and exchange.began <= self._login.began

    @cached_property
    def shared_login(self) -> str:
        """The HTTP Basic `USER:PASSWORD` of the recorded request that saves the data, or ""."""
        return basic_login(self.mark.write)

    def find_setter(self, cookie: str, user: Exchange) -> Exchange | None:
        """Return the recorded HTTP request that a replay must repeat to get a cookie, or None."""
        setters = [
            one for one in self.usable if one.precedes(user) and cookies_set_by(one).get(cookie)
        ]
        if self._login in setters:
            return self._login
        return setters[0] if setters and self.is_before_write(setters[0]) else None

    @cached_property
    def usable(self) -> list[Exchange]:
        """The recorded HTTP requests that a replay may repeat, so no failed logins or images."""
        return [
            one
            for one in self.exchanges
            if one not in self._failed_logins
            and (one.status < 400 or (not one.may_change_data and cookies_set_by(one)))
            and (not one.is_asset or one.is_script)
        ]

    # -- the write ---------------------------------------------------------------------------------

    def is_before_write(self, exchange: Exchange) -> bool:
        """Return whether a recorded request came before the one that saved the user's text."""
        return exchange.began < self.mark.write.began

    @cached_property
    def changes(self) -> list[Exchange]:
        """The recorded HTTP requests after the login that may have changed data."""
        return [one for one in self.usable if one.may_change_data and not self.is_of_login(one)]

    @cached_property
    def writes(self) -> list[Exchange]:
        """The recorded request that first saved the user's text, and its follow-up requests."""
        writes = [self.mark.write]
        words = self._collect_words(find_names(writes, self.before), writes)
        for change in self.changes:
            if change.began > self.mark.write.began and (
                words.occur_in(change) or any(self._uses(change, one) for one in writes)
            ):
                writes.append(change)
        return writes

    def _uses(self, request: Exchange, write: Exchange) -> bool:
        finder = TakeFinder(write, {}, may_grow=False)
        fields = (one for one in fields_of(request) if self.may_be_new_id(one))
        return any(map(finder.find_value, fields))

    def may_be_new_id(self, field: Field) -> bool:
        """Return whether a value in a recorded HTTP request may be the newly saved item's id."""
        value = field.value
        if field.place is Place.COOKIE or " " in value or not value:
            return False
        if len(value) >= MIN_UNIQUE_LENGTH:
            return not self.before.has(value) and field not in self._sent_before
        if field.place is Place.PATH:
            return not self.is_old_address(field.name + value)
        return is_id_name(field.name) and field not in self._sent_before

    def is_old_address(self, address: str) -> bool:
        """Return whether a URL, or its start, was known before the recorded user saved an item.

        Such a URL cannot contain the id of that new item.
        """
        is_of_write = f"{self.mark.write.path}/".startswith(f"{address.rstrip('/')}/")
        return is_of_write or self.before.is_in_pages(address)

    @cached_property
    def _sent_before(self) -> set[Field]:
        requests = (one for one in self.usable if one.began <= self.mark.write.began)
        return {field for one in requests for field in fields_of(one)}

    def writes_before(self, read: Exchange, *, is_thorough: bool) -> list[Exchange]:
        """Return the recorded HTTP requests that saved the data which a later one reads back.

        Earlier repetitions of that read are left out, as when a client polls with a POST. As a part
        of the write, a failed poll would make an acknowledged write look unacknowledged.
        """
        changes = self.changes if is_thorough else self.writes
        earlier = (one for one in changes if one.precedes(read))
        return [one for one in earlier if one is self.mark.write or not _is_repeated_by(one, read)]

    def new_words(self, *, renames: bool) -> NewWords:
        """Return the texts of the recorded HTTP requests that must be unique in each replay.

        Those are the text that the user saved, the names of new items, and values that the browser
        has generated.
        """
        earlier = [one for one in self.changes if self.is_before_write(one)]
        names = [
            *find_names(self.writes, self.before),
            *(name for one in earlier for name in find_names([one], Before(self.exchanges, one))),
        ]
        return self._collect_words(iter(names if renames else ()), [*self.writes, *earlier])

    def _collect_words(self, names: Iterator[Word], requests: Sequence[Exchange]) -> NewWords:
        words = {ID: self.mark.word} if self.mark.word else {}
        kinds: dict[str, str] = {}
        made_up = [pair for request in requests for pair in self._find_made_up(request)]
        named = [(name, _CASELESS_KIND if name.ignores_case else "word") for name in names]
        for word, kind in [*made_up[:MAX_INVENTED], *named]:
            if any(re.search(known.pattern, word.text) for known in words.values()):
                continue
            if kind == "word" and NAME not in words:
                words[NAME] = word
            else:
                name = unused_name(kind.partition(" ")[0], set(words))
                words[name], kinds[name] = word, kind
        return NewWords(words, kinds)

    def _find_made_up(self, request: Exchange) -> Iterator[tuple[Word, str]]:
        before = Before(self.exchanges, request)
        for field in fields_of(request):
            is_secret = field.place is Place.COOKIE or is_token(field)
            is_secret |= self._passwords.is_password(field)
            if is_secret or (field.place is Place.HEADER and "id" not in field.name):
                continue
            for found in MADE_UP.finditer(field.value):
                kind = f"hex {len(found[0])}" if found["hex"] else str(found.lastgroup)
                if not before.has(found[0]):
                    yield Word(found[0], is_new=True), kind
            for time in find_current_times(field.value, request):
                if not before.has(time):
                    yield Word(time, is_new=True), "time"

    # -- other pages -------------------------------------------------------------------------------

    def pages(self) -> list[Exchange]:
        """Return the last web pages that the user opened in a recording before changing data."""
        first_change = self.changes[0] if self.changes else self.mark.write
        pages = {
            one.target: one
            for one in self.usable
            if one.precedes(first_change) and not self.is_of_login(one) and _is_plain_page(one)
        }
        return list(pages.values())[-MAX_PAGES:]


def _is_repeated_by(first: Exchange, later: Exchange) -> bool:
    return (first.method, first.target, first.body) == (later.method, later.target, later.body)


def _is_plain_page(exchange: Exchange) -> bool:
    """Return whether a recorded request is for a web page that is safe to request repeatedly.

    A form is not, since opening it may create a draft. Nor is a URL whose query has a token.
    """
    is_shown = exchange.headers.get("sec-fetch-dest", "document") == "document"
    is_success = exchange.method == "GET" and exchange.status == 200
    has_values = any(is_token(one) for one in fields_of(exchange) if one.place is Place.QUERY)
    return is_shown and is_success and not (has_values or _NO_PLAIN_PAGE.search(exchange.target))
