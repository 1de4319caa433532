"""Tell which run of the test a late row or message belongs to.

Most tests generate some of their data. A word that only one run has sent is a token of that run,
and work that contains it belongs to that run, whenever it comes. For other work, time decides.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from straybit.engine.state.effects import words_in
from straybit.engine.state.rows import RowChange


class TokenOwners:
    """Runs are numbered from 0, in the order of `add_run`."""

    def __init__(self) -> None:
        self._seen: set[str] = set()
        self._owners: dict[str, int] = {}
        self.latest = -1

    def add_run(self, words: Iterable[str]) -> frozenset[str]:
        """Return the tokens among the words that a new run has sent."""
        self.latest += 1
        sent = frozenset(words)
        for word in sent & self._seen:
            self._owners.pop(word, None)
        tokens = sent - self._seen
        self._seen |= tokens
        self._owners |= dict.fromkeys(tokens, self.latest)
        return tokens

    def add_retry(self, tokens: Iterable[str]) -> None:
        """Add a run that takes over the tokens of an earlier one."""
        self.latest += 1
        self._owners |= dict.fromkeys(tokens, self.latest)

    def owner_of(self, words: Iterable[str]) -> int | None:
        """Return the latest run that has one of its tokens among the words."""
        return max((self._owners[word] for word in words if word in self._owners), default=None)

    def divide(self, changes: Sequence[RowChange]) -> dict[int, list[RowChange]]:
        """Return the changes of one reading by their run."""
        owners = [self.owner_of(words_in(change)) for change in changes]
        pairs = list(zip(changes, owners, strict=True))
        active = {owner for change, owner in pairs if change.after is not None}
        by_run: dict[int, list[RowChange]] = {}
        for change, owner in pairs:
            # To remove old rows is the work of the current run, and must not erase evidence.
            run = owner if owner is not None and owner in active else self.latest
            by_run.setdefault(run, []).append(change)
        return by_run
