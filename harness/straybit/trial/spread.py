"""Trace which services hold a wrong value, where they got it, and for how long.

The state of the system is compared with its baseline repeatedly.
If this happens after every exchange, the path of a value is exact:
a service with a new wrong value got it from the service that it has just talked to.
Otherwise, the source is taken to be the nearest service that held the value.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

import msgspec

from straybit.target import Late, State, Step


class Damage(msgspec.Struct, frozen=True, order=True):
    """A `value` at `service` that differs from the baseline value, `was` (empty if none)."""

    service: str
    fact: str
    value: str
    was: str = ""

    def __str__(self) -> str:
        description = f"{self.service} holds {self.fact} = {self.value}"
        if self.was:
            description += f" instead of {self.was}"
        return description


def differences(baseline: State, current: State) -> Iterator[Damage]:
    """Yield every fact that differs from the baseline. New and silent services are skipped."""
    for service, facts in current.items():
        expected = baseline.get(service)
        if facts is None or expected is None or facts == expected or isinstance(facts, Late):
            continue
        for fact in facts.keys() | expected.keys():
            value = facts.get(fact)
            was = expected.get(fact)
            if value != was:
                value_text = "nothing" if value is None else str(value)
                was_text = "" if was is None else str(was)
                yield Damage(service, fact, value_text, was_text)


def _is_silent(service: str, state: State) -> bool:
    return isinstance(state.get(service), Late | None)


class Spread:
    """Follows wrong values through successive states of a system.

    `receivers` are the services that receive the flipped messages.
    `server` returns the server of a service; services on the same server count as one.
    """

    def __init__(
        self, baseline: State, receivers: Iterable[str], server: Callable[[str], str] = str
    ) -> None:
        self.baseline = baseline
        self._server = server
        self._receivers = frozenset(map(server, receivers))

        # The latest state
        self.current_damage: tuple[Damage, ...] = ()
        self.silent = tuple(service for service in baseline if _is_silent(service, baseline))
        """The services whose values are unknown, because they do not answer or are behind."""
        self.lagging: tuple[str, ...] = ()
        """The subset of `silent` that responds but is behind."""
        self.hops: dict[str, dict[str, int]] = {}
        """For each wrong fact, how many hops each server that holds it is from a receiver."""

        # All states so far
        self.all_damage: set[Damage] = set()
        self.first_wrong_at: dict[str, float] = {}
        """When each server was first seen with a wrong value, in order of time."""
        self.depth = 0
        """The most hops that a wrong value travelled; 0 if none left the receivers."""
        self._damage_counts: list[int] = []

    def look(self, state: State, step: Step = None, *, at: float = 0.0) -> tuple[Damage, ...]:
        """Compare the state after one more step, and return what is wrong now."""
        self.current_damage = tuple(sorted(differences(self.baseline, state)))
        self.silent = tuple(service for service in self.baseline if _is_silent(service, state))
        self.lagging = tuple(service for service in self.silent if state.get(service) is not None)
        self.all_damage.update(self.current_damage)
        self._trace(step or (), at)
        if step is not None:
            self._damage_counts.append(len(self.current_damage))
        return self.current_damage

    def forget_repaired(self) -> None:
        """Keep only the damage of the latest state."""
        self.all_damage = set(self.current_damage)
        holders = {self._server(damage.service) for damage in self.current_damage}
        for server in self.first_wrong_at.keys() - holders:
            del self.first_wrong_at[server]
        if not holders:
            self.depth = 0

    def add_receivers(self, services: Iterable[str]) -> None:
        """Add more receivers. On a shared link, only the receipts show who got a message."""
        self._receivers |= frozenset(map(self._server, services))

    def is_receiver(self, service: str) -> bool:
        """Return whether a flipped message went to this service, or to one on the same machine."""
        return self._server(service) in self._receivers

    @property
    def reached(self) -> tuple[str, ...]:
        """Servers that held a wrong value although they never received a flipped message."""
        servers = {self._server(damage.service) for damage in self.all_damage}
        return tuple(sorted(servers - self._receivers))

    @property
    def adopted(self) -> bool:
        """Whether a receiver held a wrong value."""
        return any(self.is_receiver(damage.service) for damage in self.all_damage)

    @property
    def half_life(self) -> int | None:
        """The number of steps from the peak of wrong values until half were gone.

        None if that never happened.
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
        """Describe one wrong value, preferably one that was passed on by another service."""
        if not self.all_damage:
            return ""
        passed_on = [damage for damage in self.all_damage if not self.is_receiver(damage.service)]
        return str(min(passed_on or self.all_damage))

    def _trace(self, participants: tuple[str, ...], at: float) -> None:
        """Record when each new wrong value was seen, and how far it has travelled.

        `participants` are the services that have just exchanged messages.
        A wrong value that changes into another wrong value is not new.
        A wrong value counts as new again if the server held the right value in between.
        """
        holders_by_fact: dict[str, set[str]] = {}
        for damage in self.current_damage:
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
