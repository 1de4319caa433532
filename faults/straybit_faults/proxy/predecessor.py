"""Remembers which identity came before the current one, for toxics with the attribute `after`."""

from __future__ import annotations

from straybit_faults.identity import matches


class Predecessor:
    """The last two different identities in one direction of one connection."""

    def __init__(self) -> None:
        self._current = self._previous = ""
        self._current_at = self._previous_at = -1  # the stream offsets of their latest messages

    def add(self, identity: str | None, start: int) -> None:
        """Record the message at stream offset `start`. One without an identity changes nothing."""
        if not identity:
            return
        if identity != self._current:
            self._previous, self._previous_at = self._current, self._current_at
        self._current, self._current_at = identity, start

    def matches(self, pattern: str, *, since: int) -> bool:
        """Return whether the previous identity matches, and came at offset `since` or later."""
        return self._previous_at >= since and matches(pattern, self._previous)
