"""Trace which services hold a wrong value, where they got it, and for how long.

The state of the system is compared with its baseline repeatedly.
If this happens after every exchange, the path of a value is exact:
a service with a new wrong value got it from the service that it has just talked to.
Otherwise, the source is taken to be the nearest service that held the value.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence

from straybit.chaos.history.records import Damage
from straybit.target import Step


class Spread:
    """Tracks how wrong values spread between services, from repeated snapshots of their data.

    `receivers` are the services that receive the flipped messages.
    `server` maps a service to the server that it belongs to.
    A value that moves between services of one server has not spread.
    """

    def __init__(self, receivers: Iterable[str], server: Callable[[str], str] = str) -> None:
        self._server = server
        self._receivers = frozenset(map(server, receivers))

        # The latest state
        self.hops: dict[str, dict[str, int]] = {}
        """For each wrong value, the hops from a flip's receiver to each server that holds it."""

        # All states so far
        self.all_damage: set[Damage] = set()
        self.first_wrong_at: dict[str, float] = {}
        """When each server was first seen with a wrong value, in order of time."""
        self.depth = 0
        """The most hops that a wrong value travelled; 0 if none left the receivers."""
        self._damage_counts: list[int] = []

    def add(self, damages: Sequence[Damage], step: Step = None, *, at: float = 0.0) -> None:
        """Record the wrong values that one more reading of the services' state has found."""
        self.all_damage.update(damages)
        self._trace(damages, step or (), at)
        if step is not None:
            self._damage_counts.append(len(damages))

    def is_receiver(self, service: str) -> bool:
        """Return whether a flipped message went to a given service, or another on its server."""
        return self._server(service) in self._receivers

    @property
    def reached(self) -> tuple[str, ...]:
        """Servers that held a wrong value although they never received a flipped message."""
        servers = {self._server(damage.service) for damage in self.all_damage}
        return tuple(sorted(servers - self._receivers))

    @property
    def adopted(self) -> bool:
        """Whether a service that received a flipped message then held a wrong value."""
        return any(self.is_receiver(damage.service) for damage in self.all_damage)

    @property
    def half_life(self) -> int | None:
        """How many rounds of messages between services it took to correct half the wrong values.

        The count starts when the most values were wrong.
        It is None if half were never corrected.
        """
        peak = max(self._damage_counts, default=0)
        if not peak:
            return None
        counts_from_peak = self._damage_counts[self._damage_counts.index(peak) :]
        for steps, count in enumerate(counts_from_peak):
            if count <= peak / 2:
                return steps
        return None

    def example(self) -> str:
        """Describe one wrong value in a service's state, preferably one that has spread."""
        if not self.all_damage:
            return ""
        passed_on = [damage for damage in self.all_damage if not self.is_receiver(damage.service)]
        return str(min(passed_on or self.all_damage))

    def _trace(self, damages: Sequence[Damage], participants: tuple[str, ...], at: float) -> None:
        """Record when each wrong value first reached a server, and how many hops it travelled.

        `participants` are the services that have just exchanged messages.
        A wrong value that changes into another wrong value is not new.
        A wrong value counts as new again if the server held the right value in between.
        """
        holders_by_fact: dict[str, set[str]] = {}
        for damage in damages:
            holders_by_fact.setdefault(damage.fact, set()).add(self._server(damage.service))

        previous_hops = self.hops
        self.hops = {}
        for fact, holders in holders_by_fact.items():
            # A server that has the right value again may still have been the source.
            hops = previous_hops.get(fact, {})
            new_holders = holders - hops.keys()
            # Receivers come first, because the others may have got the value from them.
            in_order = sorted(new_holders & self._receivers) + sorted(new_holders - self._receivers)
            for holder in in_order:
                hops[holder] = self._count_hops(holder, hops, participants)
                self.depth = max(self.depth, hops[holder])
                self.first_wrong_at.setdefault(holder, at)
            self.hops[fact] = {holder: hops[holder] for holder in holders}

    def _count_hops(self, holder: str, hops: dict[str, int], participants: tuple[str, ...]) -> int:
        if holder in participants:
            partner = next((name for name in participants if name != holder), None)
            if partner in hops:
                return hops[partner] + 1
        if holder in self._receivers:
            return 0
        return min(hops.values(), default=0) + 1
