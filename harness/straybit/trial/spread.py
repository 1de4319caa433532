"""Trace which services hold a wrong value, where they got it, and for how long. Pure.

The state of the system is compared with the golden run again and again.
If this happens after every exchange, the path of a value is exact:
a service with a new wrong value got it from the service that it has just talked to.
Otherwise, the source is taken to be the nearest service that held the value.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

import msgspec

from straybit.target import Late, State, Step


class Damage(msgspec.Struct, frozen=True, order=True):
    """`service` holds a `value` that differs from the golden run.

    `was` is the golden value, if there is one.
    """

    service: str
    fact: str
    value: str
    was: str = ""

    def __str__(self) -> str:
        return (
            f"{self.service} holds {self.fact} = "
            f"{self.value}{f' instead of {self.was}' if self.was else ''}"
        )


def differences(golden: State, now: State) -> Iterator[Damage]:
    """Yield every fact that differs from the golden run;
    skip services that are new or do not answer.
    """
    for service, facts in now.items():
        before = golden.get(service)
        if facts is None or before is None or facts == before or isinstance(facts, Late):
            continue
        for fact in facts.keys() | before.keys():
            value, was = facts.get(fact), before.get(fact)
            if value != was:
                yield Damage(
                    service,
                    fact,
                    "nothing" if value is None else str(value),
                    "" if was is None else str(was),
                )


class Spread:
    """Compares the state of a system with its golden state, look by look.

    `receivers` are the services that receive the flipped messages.
    Services with the same `server` count as one.
    """

    def __init__(
        self, golden: State, receivers: Iterable[str], server: Callable[[str], str] = str
    ) -> None:
        self.now: tuple[Damage, ...] = ()
        self.ever: set[Damage] = set()
        self.silent = tuple(
            service for service, facts in golden.items() if isinstance(facts, Late | None)
        )
        self.late: tuple[str, ...] = ()
        """Those of the `silent` services that answer, but are behind."""
        self.believed: dict[str, float] = {}
        """The time at which each server was first seen with a wrong value, in order of time."""
        self.hops: dict[str, dict[str, int]] = {}
        """For each fact that is wrong now,
        the distance of each server that holds it from a receiver.
        """
        self.depth = 0
        """The largest number of hops that a wrong value travelled.

        0 if it never left the receivers.
        """
        self.golden = golden
        self._server = server
        self._receivers = frozenset(map(server, receivers))
        self._counts: list[int] = []

    def look(self, state: State, step: Step = None, *, at: float = 0.0) -> tuple[Damage, ...]:
        """Compare the state after one more step, and return what is wrong now."""
        self.now = tuple(sorted(differences(self.golden, state)))
        self.silent = tuple(
            service for service in self.golden if isinstance(state.get(service), Late | None)
        )
        self.late = tuple(service for service in self.silent if state.get(service) is not None)
        self.ever.update(self.now)
        self._trace(step or (), at)
        if step is not None:
            self._counts.append(len(self.now))
        return self.now

    def add_receivers(self, services: Iterable[str]) -> None:
        """Add the receivers that receipts name: on a shared link, they are not known in advance."""
        self._receivers |= frozenset(map(self._server, services))

    def is_receiver(self, service: str) -> bool:
        """Return whether a flipped message went to this service, or to one on the same machine."""
        return self._server(service) in self._receivers

    @property
    def reached(self) -> tuple[str, ...]:
        """Servers that held a wrong value although they never received a flipped message."""
        return tuple(sorted({self._server(one.service) for one in self.ever} - self._receivers))

    @property
    def adopted(self) -> bool:
        """Whether a receiver held a wrong value."""
        return any(self.is_receiver(one.service) for one in self.ever)

    @property
    def half_life(self) -> int | None:
        """The number of steps from the peak of wrong values until half were gone.

        None if that never happened.
        """
        most = max(self._counts, default=0)
        if not most:
            return None
        peak = self._counts.index(most)
        return next(
            (steps for steps, count in enumerate(self._counts[peak:]) if count <= most / 2), None
        )

    def example(self) -> str:
        """Describe one wrong value, preferably one that was passed on by another service."""
        return next(
            map(str, sorted(self.ever, key=lambda one: (self.is_receiver(one.service), one))), ""
        )

    def _trace(self, talked: tuple[str, ...], at: float) -> None:
        """Record when each new wrong value was seen, and how far it has come.

        A wrong value that changes is not new.
        A holder that was right in between adopts the value again.
        """
        now: dict[str, set[str]] = {}
        for one in self.now:
            now.setdefault(one.fact, set()).add(self._server(one.service))
        before, self.hops = self.hops, {}
        for fact, holders in now.items():
            known = before.get(
                fact, {}
            )  # a server that is right again by now may still be the source
            for holder in sorted(
                holders - known.keys(), key=lambda name: (name not in self._receivers, name)
            ):
                known[holder] = self._count_hops(holder, known, talked)
                self.depth = max(self.depth, known[holder])
                self.believed.setdefault(holder, at)
            self.hops[fact] = {holder: known[holder] for holder in holders}

    def _count_hops(self, holder: str, known: dict[str, int], talked: tuple[str, ...]) -> int:
        partner = next((name for name in talked if name != holder and holder in talked), None)
        if partner in known:
            return known[partner] + 1
        return 0 if holder in self._receivers else min(known.values(), default=0) + 1
