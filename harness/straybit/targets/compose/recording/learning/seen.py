"""Tell the values that a client has got from replies from those that it has made up."""

from __future__ import annotations

import html
import json
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import datetime, timedelta
from email.utils import parsedate_to_datetime
from functools import cached_property

from straybit.targets.compose.recording.exchanges import Exchange
from straybit.targets.compose.recording.learning.takes import cookies_set_by

MADE_UP = re.compile(
    r"(?<![A-Za-z0-9])(?:(?P<uuid>[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})"
    r"|(?P<milliseconds>[12]\d{12})|(?P<seconds>[12]\d{9})|(?P<hex>(?=\d*[a-f])[0-9a-f]{16,64}))"
    r"(?![A-Za-z0-9])",
    re.IGNORECASE,
)
MAX_CLOCK_SKEW = timedelta(minutes=5)

_TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)")


def find_current_times(text: str, exchange: Exchange) -> Iterator[str]:
    """Yield the ISO 8601 timestamps in an HTTP request that were the current time when it was sent.

    That is judged by the `Date` header of its reply.
    """
    for written in _TIME.findall(text):
        with suppress(ValueError, TypeError):
            answered_at = parsedate_to_datetime(exchange.reply_header("date"))
            if abs(datetime.fromisoformat(written) - answered_at) <= MAX_CLOCK_SKEW:
                yield written


class Before:
    """What a browser had seen and sent in a recording before one given HTTP request.

    This tells the values that came from the server from those that the user or the browser made up.
    """

    def __init__(self, exchanges: Sequence[Exchange], request: Exchange) -> None:
        self.exchanges = [one for one in exchanges if one.precedes(request)]

    @cached_property
    def _pages(self) -> str:
        pages = (one for one in self.exchanges if not one.is_asset)
        return "\n".join(
            f"{one.target}\n{one.reply_header('location')}\n{one.text}" for one in pages
        )

    @cached_property
    def _scripts(self) -> str:
        return "\n".join(one.text for one in self.exchanges if one.is_script)

    @cached_property
    def cookies(self) -> set[str]:
        """The values of the cookies that earlier HTTP replies of a recording have set."""
        return {value for one in self.exchanges for value in cookies_set_by(one).values()}

    def is_in_pages(self, text: str) -> bool:
        """Return whether the recorded browser had already seen a text, in a URL or in a reply.

        JavaScript files do not count.
        """
        return has_word(self._pages, text)

    def has(self, text: str) -> bool:
        """Return whether the recorded browser had already seen a text, in a URL, page or script."""
        return self.is_in_pages(text) or has_word(self._scripts, text)


def has_word(document: str, text: str) -> bool:
    """Return whether a document contains a text, perhaps escaped, that ends at a word boundary."""
    forms = {text, html.escape(text), json.dumps(text)[1:-1], text.replace("'", "&#39;")}
    patterns = (rf"{re.escape(form)}(?![A-Za-z0-9])" for form in forms if form in document)
    return any(re.search(pattern, document) for pattern in patterns)


def letters_of(text: str) -> str:
    """Reduce a text to its letters and digits in lower case, to compare a name with a URL."""
    return re.sub(r"[\W_]", "", text.lower())
