"""The peers of a member: their addresses, which of them to contact, and which have been silent."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from itertools import takewhile
from random import Random

from straybit_nodes.gossip.messages import LEFT
from straybit_nodes.gossip.view import EntryTable

PROBE_EVERY = 10
"""One of this many rounds goes to a marked member, to find those that are up again."""


class Peers:
    """All other members in the view, and the `configured` ones.

    `configured` maps names to addresses; these members count even before they are in the view.
    """

    def __init__(
        self, own: str, configured: Mapping[str, int], view: EntryTable, rng: Random
    ) -> None:
        self._own = own
        self._configured = dict(configured)
        self._view = view
        self._rng = rng
        self._contacts: frozenset[str] | None = None
        self._known: list[str] | None = None
        self._rounds = 0

    def limit(self, contacts: Iterable[str] | None) -> None:
        """Limit which configured peers are known before they are in the view; None allows all."""
        self._contacts = None if contacts is None else frozenset(contacts)
        self._known = None

    def refresh(self) -> None:
        """Update the list of peers after members joined, left or returned."""
        self._known = None

    def known(self) -> list[str]:
        """Return all peers that may be contacted, in a fixed order."""
        if self._known is None:
            contacts = self._contacts
            configured = [each for each in self._configured if contacts is None or each in contacts]
            names = dict.fromkeys([*configured, *self._view.entries])
            left = {owner for owner, entry in self._view.entries.items() if entry.status == LEFT}
            self._known = [each for each in names if each != self._own and each not in left]
        return self._known

    def address(self, peer: str) -> int | None:
        """Return the address of `peer` from its entry or the configuration.

        Return None if the peer is unknown or has left.
        """
        entry = self._view.entries.get(peer)
        if entry is None:
            return self._configured.get(peer)
        return entry.address if entry.status != LEFT else None

    def version(self, peer: str) -> tuple[int, int]:
        """Return the known generation and version of `peer`, zeros if it is unknown."""
        entry = self._view.entries.get(peer)
        return (entry.generation, entry.version) if entry is not None else (0, 0)

    def bury(self, peer: str) -> None:
        """Forget a peer that left long ago."""
        self._configured.pop(peer, None)
        self._known = None

    def partner(self, marked: Collection[str]) -> str | None:
        """Return a random peer for a round: an unmarked one, except in every tenth round."""
        known = self.known()
        self._rounds += 1
        bad = [each for each in marked if each in known] if marked else []
        if bad and self._rounds % PROBE_EVERY == 0:
            return self._rng.choice(bad)
        good = [each for each in known if each not in marked] if bad else known
        return self._rng.choice(good or known) if known else None

    def audience(self, about: str, count: int, marked: Collection[str]) -> list[str]:
        """Return up to `count` random peers to tell about the member `about`."""
        others = [each for each in self.known() if each != about and each not in marked]
        return self._rng.sample(others, min(count, len(others)))


class Silence:
    """Finds members that have been silent for too long.

    It keeps owners in the order of their last news.
    Time is measured in the member's own heartbeats instead of seconds:
    a member that was paused,
    or whose clock jumped, had no heartbeats in the meantime and therefore suspects nobody.
    """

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
        """Return the owners without news for `beats` heartbeats.

        Each is reported again only after as many more.
        """
        due = list(takewhile(lambda owner: self.beat - self._heard[owner] >= beats, self._heard))
        for owner in due:
            self.heard(owner)
        return due
