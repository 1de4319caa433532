"""A gossip-only reference cluster that follows the same script of steps on every backend.

Theory of operation.
Each message depends on all earlier events. To make runs repeatable, the order is fixed:

1. Members are cleared, introduced to each other, and given heartbeats.
2. One exchange carries the flip.
3. Gossip rounds, in a seeded random order, let the damage spread.
   All views are checked after each exchange.
4. Each member sends another heartbeat.
   This shows whether it has adopted a corrupted value about itself and now announces it.
5. The exchanges that client requests need are run. A failed exchange counts as a failed request.
6. If there is damage, a rolling restart shows whether it survives.
   Otherwise an *aftershock* reveals latent damage: the receiver is restarted, then all others.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Protocol

import msgspec

from straybit.chaos.instruments import InstrumentedSystem
from straybit.target import Answer, Backend, Notice, State, Step
from straybit.targets.reference.beliefs import (
    Announcement,
    Beliefs,
    WrongValue,
    wrong_state,
    wrong_values,
)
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
        """Start recording rejections. Also count the messages on `link` in `direction`."""

    def exchange(self, caller: str, peer: str) -> bool:
        """Run one exchange and everything that it triggers; return whether it succeeded."""

    def heartbeat(self, name: str) -> None:
        """Make a member increase its own version."""

    def kill(self, name: str) -> None:
        """Kill a member immediately, as SIGKILL does."""

    def start(self, name: str) -> None:
        """Start a killed member again. Its disk is kept, but its memory is lost."""

    def views(self) -> Mapping[str, Beliefs]:
        """Return the view of each running member."""

    def marked(self) -> Mapping[str, frozenset[str]]:
        """Return the peers that each running member has marked as failed."""

    def silent(self) -> tuple[str, ...]:
        """Return the running members that do not answer."""

    def came(self) -> Mapping[str, int]:
        """Return how many messages of each kind passed the watched link since `watch`."""

    def felt(self, receipt: Receipt) -> float | None:
        """Return when the receiver read the flipped frame, or None if it never did."""

    def notices(self) -> list[Notice]:
        """Return the rejections and parse errors since the last call."""


class SteppedSystem(InstrumentedSystem):
    """Runs gossip nodes through the script. `members` must be in their initial state.

    `seed` determines the order of the exchanges.
    `rounds` is the number of gossip rounds after the flip.
    If `aftershock` is true, a trial without visible damage ends with restarts.
    These may reveal latent damage.
    """

    is_own = True
    is_stepped = True

    def __init__(
        self, members: Members, *, seed: int = 0, rounds: int = 2, aftershock: bool = True
    ) -> None:
        self.members = members
        self.backend = members.backend
        self._announced = {
            member.name: Announcement(member.address, UP, GENERATION, 0)
            for member in members.topology.members()
        }
        self._names = tuple(self._announced)
        self._seed = seed
        self._rounds = rounds
        self._wants_aftershock = aftershock
        self._receiver = ""
        self._flipped_exchange: Step = ()

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """Run the script up to the exchange that carries the first flip.

        Return the wrong values that exist before the flip.
        """
        link = flips[0].link
        self._receiver = flips[0].receiver
        for pair in script.introductions(self._names):
            self.members.exchange(*pair)
        for name, count in script.initial_heartbeats(self._names).items():
            for _ in range(count):
                self._heartbeat(name)
        for pair in script.bystander_exchanges(self._names, link.caller, link.callee):
            self.members.exchange(*pair)
        self.members.watch(link, flips[0].direction)
        return map(str, self._wrong_values())

    def drive(self, link: str) -> Iterable[Answer]:
        """Run one exchange over the link."""
        caller, _, callee = link.partition(":")
        self._flipped_exchange = self._exchange(caller, callee)
        return ()

    def golden(self) -> State:
        """Return an empty state for each member, since `state` lists only wrong values."""
        return {name: {} for name in self._names}

    def state(self) -> State:
        """Return the wrong values in each member's view."""
        return wrong_state(self._names, self._wrong_values(), silent=self.members.silent())

    def steady(self) -> Iterable[str]:
        """Yield a line for each unresponsive member, and for each peer marked as failed."""
        for name in self.members.silent():
            yield f"{name} does not answer"
        for name, marked in self.members.marked().items():
            for peer in sorted(marked):
                yield f"{name} has marked {peer} as failed"

    def notices(self) -> Iterable[Notice]:
        """Return the members' rejections. Only a flip can cause one."""
        return self.members.notices()

    def felt(self, receipt: Receipt) -> float | None:
        """Return when the receiver read the frame."""
        return self.members.felt(receipt)

    def came(self, link: str) -> str:
        """Return how many messages of each kind passed the link."""
        counts = sorted(self.members.came().items())
        return ", ".join(f"{count} {kind}" for kind, count in counts) or "nothing"

    def go_on(self) -> Iterator[Step]:
        """Run the gossip rounds, then a heartbeat on every member, then one more round.

        The first step is the exchange that carried the flip.
        """
        yield self._flipped_exchange
        for number in range(self._rounds):
            yield from self._gossip_round(number)
        for name in self._names:
            self._heartbeat(name)
        yield from self._gossip_round(self._rounds)

    def reread(self) -> Iterable[Answer]:
        """Run the exchanges that requests would depend on."""
        silent = self.members.silent()
        for caller, peer in script.request_exchanges(self._names, self._seed):
            if caller not in silent:
                succeeded = self.members.exchange(caller, peer)
                yield Answer(request=f"{caller} to {peer}", lost=not succeeded)

    def aftershock(self) -> Iterator[Step]:
        """Restart all members, to see whether damage survives or latent damage appears."""
        if self._wrong_values():
            yield from self._restart(self._names)
        elif self._wants_aftershock:
            yield from self._reveal_latent_damage()

    def _reveal_latent_damage(self) -> Iterator[Step]:
        """Let the others gossip while the receiver is down, then restart every member."""
        others = [name for name in self._names if name != self._receiver]
        self.members.kill(self._receiver)
        for pair in itertools.pairwise(others):
            self.members.exchange(*pair)
        yield self._start(self._receiver)
        yield self._exchange(self._receiver, others[0])
        yield from self._restart(others)
        yield from self._gossip_round(self._rounds + 1)

    def _restart(self, names: Sequence[str]) -> Iterator[Step]:
        """Restart one member after another. Each then calls the next two members."""
        for name in names:
            index = self._names.index(name)
            self.members.kill(name)
            yield self._start(name)
            for distance in (1, 2):
                peer = self._names[(index + distance) % len(self._names)]
                if peer != name:
                    yield self._exchange(name, peer)

    def _gossip_round(self, number: int) -> Iterator[Step]:
        for caller, peer in script.ring(self._names, self._seed, number):
            yield self._exchange(caller, peer)

    def _exchange(self, caller: str, peer: str) -> Step:
        self.members.exchange(caller, peer)
        return caller, peer

    def _heartbeat(self, name: str) -> None:
        self.members.heartbeat(name)
        announced = self._announced[name]
        self._announced[name] = msgspec.structs.replace(
            announced, heartbeats=announced.heartbeats + 1
        )

    def _start(self, name: str) -> Step:
        """Start a member.

        This is a separate step, so that damage from its disk is seen before gossip repairs it.
        """
        self.members.start(name)
        return (name,)

    def _wrong_values(self) -> tuple[WrongValue, ...]:
        return wrong_values(self.members.views(), self._announced)
