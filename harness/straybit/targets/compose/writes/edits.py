"""Which edits of one value count as kept. This module does no I/O.

Theory of operation. An edit is kept if the value's web page shows it, or an edit that was sent
later. So the workload can judge edits like any other writes, although the application only holds
the last. But the next edit would hide a loss. So the page is read before each edit, and an edit
that is missing then stays lost.
"""

from __future__ import annotations

import itertools
from collections.abc import Collection


class EditHistory:
    """Tracks successive edits of one value in an application, to tell which of them were kept.

    The edits are sent one at a time. In all methods, `shown` has the keys of the edits that the
    value's web page shows now.
    """

    def __init__(self) -> None:
        self._next_rank = itertools.count(1)
        self._ranks: dict[str, int] = {}
        self._acknowledged: list[str] = []
        self._pending: set[str] = set()
        """The edits that have failed, and may yet take effect."""
        self._lost: dict[str, int] = {}
        """Each edit that was missing when a later one was sent, with that later one's number."""

    def send(self, key: str, *, shown: Collection[str]) -> None:
        """Record that the workload sends another edit of the one value that it keeps overwriting.

        `shown` has the keys of the edits that the value's web page shows now. An acknowledged edit
        is marked as lost if the page shows neither it nor a later one.
        """
        missing = self._find_missing(shown)
        rank = self._ranks[key] = next(self._next_rank)
        self._lost |= dict.fromkeys(missing, rank)
        self._pending.add(key)

    def acknowledge(self, key: str) -> None:
        """Record that the application has acknowledged an edit of a value."""
        self._pending.discard(key)
        self._acknowledged.append(key)

    def is_behind(self, shown: Collection[str]) -> bool:
        """Return whether the web page of an edited value lacks an edit that was acknowledged.

        Edits that are already known to be lost do not count.
        """
        return bool(self._find_missing(shown))

    def find_kept(self, shown: Collection[str]) -> set[str]:
        """Return the acknowledged edits of a value that the application has not lost."""
        missing = self._find_missing(shown)
        return set(self._acknowledged).difference(missing, self._lost)

    def _find_missing(self, shown: Collection[str]) -> list[str]:
        for key in self._pending.intersection(shown):  # it may have overtaken later ones
            self._pending.remove(key)
            self._ranks[key] = next(self._next_rank)
        newest = max((self._ranks.get(key, 0) for key in shown), default=0)
        # A value that returns by itself was only out of reach.
        self._lost = {
            key: replaced_by
            for key, replaced_by in self._lost.items()
            if not self._ranks[key] <= newest < replaced_by
        }
        unlost = (key for key in self._acknowledged if key not in self._lost)
        return [key for key in unlost if self._ranks[key] > newest]
