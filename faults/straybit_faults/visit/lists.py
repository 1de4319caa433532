"""Tell a list that has lost its old rows from one whose rows our own writes have pushed off.

Theory of operation. A row is only pushed off a page that is full, and a full page drops a row
for each new one. So if a page lists our writes and lacks its old text, we write once more.
If the page takes that write and drops nothing, it has room for the old text, and has lost it.
"""

from __future__ import annotations

import asyncio
import re
from collections import Counter
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass

PATIENCE_S = 5.0
"""How long a write may take to show: first in `read`, and then in the list."""
POLL_INTERVAL_S = 0.1

_WORD = re.compile(r"[^\W_]+")

OpenPage = Callable[[], Awaitable[str]]
"""A function that returns the present text of a page."""


class UndecidedError(Exception):
    """Raised when the application fails while a page is being judged."""


@dataclass(frozen=True)
class _Content:
    """The words of a page: those of `own` writes, and how often it has each of the `others`.

    Numbers are left out, since a count changes with each write.
    """

    own: set[str]
    others: Counter[str]

    def __and__(self, other: _Content) -> _Content:
        return _Content(self.own & other.own, self.others & other.others)

    def is_within(self, other: _Content) -> bool:
        return self.own <= other.own and self.others <= other.others


class ListWatch:
    """Judges one page of a visit whenever it lacks its old text.

    `sent` has the words of all our writes, and grows.
    `add_row` writes once more, and returns the id once `read` shows that.
    """

    def __init__(self, sent: Collection[str], add_row: Callable[[], Awaitable[str]]) -> None:
        self._sent = sent
        self._add_row = add_row
        self._has_lost = False
        self.full_with: int | None = None
        """How many of our words the page listed when it was found to be full."""

    def reset(self) -> None:
        """Note that the page shows its old text."""
        self._has_lost, self.full_with = False, None

    async def is_displaced(self, text: str, open_page: OpenPage) -> bool:
        """Return whether our writes explain why a page's `text` lacks what it showed.

        Raises UndecidedError.
        """
        content = self._parse(text)
        if self._has_lost or not content.own:  # later writes may fill a page that has lost rows
            return False
        if self.full_with is not None and len(content.own) >= self.full_with:
            return True

        steady = content & self._parse(await open_page())  # without its tokens and messages
        id = await self._add_row()
        after = await await_text(open_page, id)
        self._has_lost = id in after and steady.is_within(self._parse(after))
        self.full_with = None if self._has_lost else len(content.own)
        return not self._has_lost

    def _parse(self, text: str) -> _Content:
        lengths = set(map(len, self._sent))
        own, others = set(), Counter[str]()
        for word in _WORD.findall(text):
            parts = (word[at : at + size] for size in lengths for at in range(len(word) - size + 1))
            if found := [part for part in parts if part in self._sent]:
                own.update(found)
            elif not word.isdigit():
                others[word] += 1
        return _Content(own, others)


async def await_text(fetch: OpenPage, word: str) -> str:
    """Return a text as soon as it has a word, or as it is after `PATIENCE_S`."""
    clock = asyncio.get_running_loop()
    deadline = clock.time() + PATIENCE_S
    while True:
        text = await fetch()
        if word in text or clock.time() > deadline:
            return text
        await asyncio.sleep(POLL_INTERVAL_S)
