"""Trace a value of a request to the earlier reply that has it."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from straybit.quoting.patterns import looks_random
from straybit.targets.compose.recording.exchanges import Exchange
from straybit.targets.compose.recording.learning.credentials import is_token
from straybit.targets.compose.recording.learning.fields import Field, Place, fields_of
from straybit.targets.compose.recording.learning.story import NewWords, Story
from straybit.targets.compose.recording.learning.takes import (
    MIN_UNIQUE_LENGTH,
    TakeFinder,
    is_id_name,
)
from straybit_faults.visit.records import Take

MAX_VALUE_LENGTH = 100_000
_IDENTIFIER = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{12,24}", re.I)


@dataclass(frozen=True)
class Source:
    """The recorded HTTP reply from which a later request gets a value, and how to extract it."""

    exchange: Exchange
    take: Take
    is_token: bool = False
    is_in_header: bool = False


class Sources:
    """Finds the earlier HTTP reply from which a recorded request has got one of its values.

    Unless it `is_thorough`, it treats the ids of things that already existed as constants.
    """

    def __init__(self, story: Story, words: NewWords, *, is_thorough: bool) -> None:
        self._story = story
        self._words = words
        self._is_thorough = is_thorough

    def find_value(self, request: Exchange, field: Field) -> Source | None:
        """Return the earlier HTTP reply from which a replay must take a request's token or id.

        Return None if the value can stay as it was recorded.
        """
        if not field.value or len(field.value) > MAX_VALUE_LENGTH:
            return None
        sources = self._find_all(request, field)
        likeliest = next(sources, None)
        if likeliest and field.name and self._is_mere_mention(likeliest):
            return next((one for one in sources if one.take.field == field.name), likeliest)
        return likeliest

    def _find_all(self, request: Exchange, field: Field) -> Iterator[Source]:
        is_in_header = field.place in (Place.HEADER, Place.COOKIE)
        for exchange in self._candidates(request, field):
            take = self._finder(exchange).find_value(field)
            if take and self._may_change(field, exchange, take):
                yield Source(exchange, take, is_token(field), is_in_header)

    def _is_mere_mention(self, source: Source) -> bool:
        """Return whether a later request's value was found only in the text of an earlier web page.

        A form field is then a better source for a replay. A page may go on showing an old value,
        such as a revision number, while the form has the current one.
        """
        is_page = source.exchange not in self._story.changes
        return is_page and bool(source.take.pattern) and not source.is_token

    def find_link(self, request: Exchange) -> Source | None:
        """Find the earlier HTTP reply with the link that a recorded request has followed, or None.

        Only a link that the server may have generated for the saved item counts. A replay must
        extract it anew.
        """
        story = self._story
        segments = [one for one in fields_of(request) if one.place in (Place.PATH, Place.QUERY)]
        has_word = any(map(self._words.patterns_for, segments))
        is_old = story.is_old_address(request.target) and not has_word
        if is_old or story.is_before_write(request):
            return None
        if not (has_word or re.search(r"\d", request.target) or request in story.mark.shown_by):
            return None

        replies = [one for one in self._earlier(request) if not story.is_before_write(one)]
        sources = (self.find_value(request, one) for one in segments)
        has_own_part = any(one and one.exchange in story.writes for one in sources)
        if has_own_part or (has_word and not self._is_thorough):
            # Other replies may be lists, which have pages.
            replies = [one for one in replies if one in story.writes or self._words.occur_in(one)]
        for exchange in sorted(replies, key=lambda one: one not in story.writes):
            if take := self._finder(exchange).find_link(request.target):
                return Source(exchange, take)
        return None

    def _earlier(self, request: Exchange) -> list[Exchange]:
        return [one for one in self._story.usable if one.precedes(request)]

    def _candidates(self, request: Exchange, field: Field) -> Iterable[Exchange]:
        """Return the earlier HTTP replies from which a request may have taken a token or an id.

        The likeliest come first. That order matters, since a login may replace a token, and a later
        reply may only repeat an id that an earlier one has generated.
        """
        story, earlier = self._story, self._earlier(request)
        if is_token(field):
            if self._is_thorough:
                return sorted(earlier, key=lambda one: (not one.may_change_data, -one.began))
            return sorted(earlier, key=lambda one: (one.is_script, story.is_of_login(one)))
        if not _may_be_generated(field):
            return []
        if len(field.value) < MIN_UNIQUE_LENGTH:
            earlier = [one for one in earlier if not one.is_script]
        if story.may_be_new_id(field):
            return sorted(
                earlier, key=lambda one: (one not in story.changes, story.is_before_write(one))
            )
        earlier = [one for one in earlier if story.is_before_write(one)]
        if len(field.value) < MIN_UNIQUE_LENGTH:
            return sorted(earlier, key=lambda one: (one not in story.changes, -one.began))
        return earlier

    def _may_change(self, field: Field, source: Exchange, take: Take) -> bool:
        story = self._story
        if is_token(field) or not story.is_before_write(source):
            return True
        is_unique = len(field.value) >= MIN_UNIQUE_LENGTH
        is_id = field.place is Place.PATH or is_id_name(field.name)
        if source in story.changes:
            return is_unique or is_id
        if self._is_thorough:
            return is_unique or bool(take.field or take.json)
        return is_unique and not (is_id or _IDENTIFIER.fullmatch(field.value))

    def _finder(self, exchange: Exchange) -> TakeFinder:
        story = self._story
        if story.is_before_write(exchange):
            return TakeFinder(exchange, {}, may_grow=False)
        return TakeFinder(exchange, self._words.texts, may_grow=not exchange.may_change_data)


def _may_be_generated(field: Field) -> bool:
    value = field.value
    if " " in value or field.place in (Place.FILE, Place.FILE_NAME) or "://" in value:
        return False
    has_both_cases = len(re.findall("[a-z][A-Z]", value)) >= 2
    is_number = bool(re.fullmatch(r"\d[\d.]*", value))
    return is_number or looks_random(value) or has_both_cases or is_id_name(field.name)
