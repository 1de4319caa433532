"""A reference cluster of gossip nodes alone, stepped through the same script on every backend.

Theory of operation.
A message is the same in two runs only if everything before it was the same.
So members are cleared, introduced and given heartbeats in a fixed order.
Then one exchange carries the flip.
Then rings of exchanges, in an order that the seed decides, give the damage its chances to spread,
and all views are checked after each exchange.
One more heartbeat of every owner shows whether it repeats a wrong value that it has adopted.
The exchanges that requests need show which requests would fail,
and a rolling restart shows which damage survives.
If nothing was seen, a "bad day" reveals latent damage:
the receiver is killed and restarted, and then all others.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Protocol

import msgspec

from straybit.target import Answer, Backend, Notice, State, Step, System
from straybit.targets.reference.beliefs import Beliefs, Originated, Wrong, wrong_state, wrong_values
from straybit.targets.reference.stepped import script
from straybit_faults.flip import Flip, Link
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction
from straybit_nodes.gossip.messages import UP
from straybit_nodes.topology import GENERATION, Topology


class Members(Protocol):
    """A gossip-only cluster whose rounds are stepped: nothing happens between two calls.

    Every call may raise BackendError, ControlError, ProxyError and OSError when the host fails.
    """

    @property
    def topology(self) -> Topology:
        """The members and their links."""

    @property
    def backend(self) -> Backend:
        """The backend on which the members run."""

    def watch(self, link: Link, direction: Direction) -> None:
        """Count messages and notices from now on; a flip on `link` follows, in that direction."""

    def exchange(self, caller: str, peer: str) -> bool:
        """Carry out one exchange and everything it sets off; return False when it failed."""

    def heartbeat(self, name: str) -> None:
        """Make a member increase its own version."""

    def kill(self, name: str) -> None:
        """End a member at once, as SIGKILL does."""

    def start(self, name: str) -> None:
        """Start a member again: same disk, empty memory."""

    def views(self) -> Mapping[str, Beliefs]:
        """Return what each member that is up believes."""

    def marked(self) -> Mapping[str, frozenset[str]]:
        """Return the peers that each member that is up has marked as failed."""

    def silent(self) -> tuple[str, ...]:
        """Return the members that are up and do not answer."""

    def came(self) -> Mapping[str, int]:
        """Return how many messages of each kind passed on the watched link
        in that direction since `watch`.
        """

    def felt(self, receipt: Receipt) -> float | None:
        """Return when the receiver read the flipped frame, or None if it never did."""

    def notices(self) -> list[Notice]:
        """Return what members have rejected or could not parse since the last call."""


class SteppedSystem(System):
    """Gossip nodes that are stepped through the script. `members` must be as good as new.

    `seed` determines the order of the exchanges. After the flip, there are `rounds` rounds of them.
    Without `aftershock`, the bad day is left out.
    """

    is_own = is_stepped = True

    def __init__(
        self, members: Members, *, seed: int = 0, rounds: int = 2, aftershock: bool = True
    ) -> None:
        self.members = members
        self.backend = members.backend
        self._said = {
            m.name: Originated(m.address, UP, GENERATION, 0) for m in members.topology.members()
        }
        self._names = tuple(self._said)
        self._seed = seed
        self._rounds = rounds
        self._aftershock = aftershock
        self._hit = ""
        self._driven: Step = ()

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """Play the script up to the exchange that carries the first flip."""
        link, self._hit = flips[0].link, flips[0].receiver
        for pair in script.introductions(self._names):
            self.members.exchange(*pair)
        for name, count in script.first_beats(self._names).items():
            for _ in range(count):
                self._beat(name)
        for pair in script.bystanders_first(self._names, link.caller, link.callee):
            self.members.exchange(*pair)
        self.members.watch(link, flips[0].direction)
        return map(str, self._wrong())

    def drive(self, link: str) -> Iterable[Answer]:
        """Carry out one exchange over the link."""
        caller, _, callee = link.partition(":")
        self._driven = self._exchange(caller, callee)
        return ()

    def golden(self) -> State:
        """Return no facts for any member, since `state` lists only wrong values."""
        return {name: {} for name in self._names}

    def state(self) -> State:
        """Return the values that a member holds and that their owners never announced."""
        return wrong_state(self._names, self._wrong(), silent=self.members.silent())

    def steady(self) -> Iterable[str]:
        """Return the members that do not answer, or have marked a healthy peer as failed."""
        yield from (f"{name} does not answer" for name in self.members.silent())
        for name, marked in self.members.marked().items():
            yield from (f"{name} has marked {peer} as failed" for peer in sorted(marked))

    def notices(self) -> Iterable[Notice]:
        """Return what members refused: nothing but the flips can have caused it."""
        return self.members.notices()

    def felt(self, receipt: Receipt) -> float | None:
        """Return when the receiver read the frame."""
        return self.members.felt(receipt)

    def came(self, link: str) -> str:
        """Return how many messages of each kind passed the link."""
        return (
            ", ".join(f"{count} {kind}" for kind, count in sorted(self.members.came().items()))
            or "nothing"
        )

    def go_on(self) -> Iterator[Step]:
        """Carry out rings of exchanges, then a heartbeat of every owner and one ring more.

        The first step is the exchange that carried the flip.
        """
        yield self._driven
        for number in range(self._rounds):
            yield from self._ring(number)
        for name in self._names:
            self._beat(name)
        yield from self._ring(self._rounds)

    def reread(self) -> Iterable[Answer]:
        """Carry out the exchanges that requests would wait for."""
        silent = self.members.silent()
        for caller, peer in script.legs(self._names, self._seed):
            if caller not in silent:
                yield Answer(
                    request=f"{caller} to {peer}", lost=not self.members.exchange(caller, peer)
                )

    def aftershock(self) -> Iterator[Step]:
        """Restart all members if any holds a wrong value.

        Otherwise play a bad day to reveal latent damage.
        """
        if self._wrong():
            yield from self._restart(self._names)
        elif self._aftershock:
            yield from self._bad_day()

    def _bad_day(self) -> Iterator[Step]:
        hit = self._hit
        others = [name for name in self._names if name != hit]
        self.members.kill(hit)
        for pair in itertools.pairwise(others):
            self.members.exchange(*pair)
        yield self._start(hit)
        yield self._exchange(hit, others[0])
        yield from self._restart(others)
        yield from self._ring(self._rounds + 1)

    def _restart(self, names: Sequence[str]) -> Iterator[Step]:
        """Restart one member after another.

        Each talks to the two beside it when it has returned.
        """
        for name in names:
            at = self._names.index(name)
            self.members.kill(name)
            yield self._start(name)
            for step in (1, 2):
                peer = self._names[(at + step) % len(self._names)]
                if peer != name:
                    yield self._exchange(name, peer)

    def _ring(self, number: int) -> Iterator[Step]:
        yield from (self._exchange(*pair) for pair in script.ring(self._names, self._seed, number))

    def _exchange(self, caller: str, peer: str) -> Step:
        self.members.exchange(caller, peer)
        return caller, peer

    def _beat(self, name: str) -> None:
        self.members.heartbeat(name)
        said = self._said[name]
        self._said[name] = msgspec.structs.replace(said, heartbeats=said.heartbeats + 1)

    def _start(self, name: str) -> Step:
        """Start a member; this is a step of its own,
        so that damage from its disk is seen before it heals.
        """
        self.members.start(name)
        return (name,)

    def _wrong(self) -> tuple[Wrong, ...]:
        return wrong_values(self.members.views(), self._said)
