"""Tell what a client has seen from what it has made up."""

from __future__ import annotations

import html
import json
import re
from collections.abc import Sequence
from functools import cached_property

from straybit.targets.compose.recording.exchanges import Exchange
from straybit.targets.compose.recording.learning.takes import cookies_set_by

MADE_UP = re.compile(
    r"(?<![A-Za-z0-9])(?:(?P<uuid>[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})"
    r"|(?P<milliseconds>[12]\d{12})|(?P<seconds>[12]\d{9})|(?P<hex>(?=\d*[a-f])[0-9a-f]{16,64}))"
    r"(?![A-Za-z0-9])",
    re.IGNORECASE,
)


class Before:
    """What the client has seen and sent before a request."""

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
        """The values of the cookies that earlier replies have set."""
        return {value for one in self.exchanges for value in cookies_set_by(one).values()}

    def is_in_pages(self, text: str) -> bool:
        """Return whether an earlier address or reply, other than a script, has a text."""
        return has_word(self._pages, text)

    def has(self, text: str) -> bool:
        """Return whether any earlier address, page or script has a text."""
        return self.is_in_pages(text) or has_word(self._scripts, text)


def has_word(document: str, text: str) -> bool:
    """Return whether a document has a text, perhaps escaped, that ends where a word does."""
    forms = {text, html.escape(text), json.dumps(text)[1:-1], text.replace("'", "&#39;")}
    patterns = (rf"{re.escape(form)}(?![A-Za-z0-9])" for form in forms if form in document)
    return any(re.search(pattern, document) for pattern in patterns)
