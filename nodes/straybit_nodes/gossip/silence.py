"""Finds members that have been silent for too long.

Time is measured in the member's own heartbeats instead of seconds:
a member that was paused, or whose clock jumped, had no heartbeats in the meantime and therefore suspects nobody.
"""

from __future__ import annotations

from itertools import takewhile


class Silence:
    """Owners in the order of their last news, each with the heartbeat at which it arrived."""

    def __init__(self) -> None:
        self.beat = 0
        self._heard: dict[str, int] = {}

    def heard(self, owner: str) -> None:
        """Record news of `owner`, from any source."""
        self._heard.pop(owner, None)
        self._heard[owner] = self.beat

    def forget(self, owner: str) -> None:
        """Stop tracking `owner`."""
        self._heard.pop(owner, None)

    def overdue(self, beats: int) -> list[str]:
        """Return the owners without news for `beats` heartbeats; each is reported again only after as many more."""
        due = list(takewhile(lambda owner: self.beat - self._heard[owner] >= beats, self._heard))
        for owner in due:
            self.heard(owner)
        return due
