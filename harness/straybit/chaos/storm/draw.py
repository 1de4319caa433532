"""Draw the rounds of a storm from a seed. This module does no I/O.

Theory of operation.

Each kind of fault first comes alone, so that simple defects get simple explanations.
A short storm should ask new questions, so the kinds that a suite usually tests anyway come last.
Then each follows a restart, because a node that has just returned knows the least.
After that, rounds have one to three faults of any kind.

Some defects need no second fault, but a kill at one rare moment. So *quick kills*, which start
their nodes again at once, come before all these rounds, and between the later ones.
Those of the *opening* hit all nodes. On a slow store, there is time for only a few of them.

Choices come from shuffled decks. With dice, a short storm would repeat some, and miss others.
Nodes are drawn as positions in a list that begins with the leader, whoever that is by then.
"""

from __future__ import annotations

import itertools
import random
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import TypeVar

from straybit.chaos.storm.kinds import Aim, FaultKind

T = TypeVar("T")

LEAD_IN_S = 1
"""How long the workload runs before the first fault, and after a node is back."""
ROUND_SIZES = (1, 2, 2, 2, 3)
QUICK_AIMS = (Aim.LEADER, Aim.NODE, Aim.EVERYBODY, Aim.EVERYBODY)
"""The choices of target nodes from which quick kills are drawn.

Killing all nodes takes hardly longer than killing one.
"""
MAX_OPENING_KILLS = 12
QUICK_LEAD_IN_S = 0.2
QUICK_KILLS = 24
"""How many quick kills come per cycle through all kinds of fault.

With six kinds, four come in a row between two other rounds.
"""


@dataclass(frozen=True)
class DrawnStep:
    """One randomly chosen fault of a storm's round, with its target nodes and its timing.

    `victims` are positions in a list of nodes. `seed` is for the fault's other random choices.
    """

    kind: FaultKind
    victims: tuple[int, ...]
    at_s: float
    for_s: float
    seed: int
    when_back: bool = False
    is_introduction: bool = False
    """Whether this first fault of its kind may end once the store has replaced its leader."""

    @property
    def until_s(self) -> float:
        """The time in seconds at which this planned fault ends."""
        return self.at_s + self.for_s


class _Timing(Enum):
    """When a storm's fault begins, relative to the previous fault of its round."""

    DURING = auto()
    AT_ITS_END = auto()
    WHEN_BACK = auto()


def draw_rounds(
    seed: int,
    kinds: Sequence[FaultKind],
    *,
    node_count: int,
    hold_s: Sequence[float],
    first: Collection[FaultKind] = (),
    quick: FaultKind | None = None,
    has_time_to_open: Callable[[], bool] = lambda: True,
) -> Iterator[list[DrawnStep]]:
    """Yield the randomly chosen faults of each round of a storm, without end.

    The kinds of fault in `first` come before the others.

    `quick` is the kind of fault that kills nodes and restarts them at once, if the storm has any.
    The storm begins with one such kill, and adds more while `has_time_to_open` returns true.
    How many it adds does not change the faults of later rounds.
    """
    dice = random.Random(seed)
    drawer = _Drawer(dice, kinds, node_count, hold_s)
    order = sorted(dice.sample(kinds, len(kinds)), key=lambda kind: kind.is_usual)
    early = [kind for kind in order if kind in first and kind is not quick]
    kills = _quick_kills(random.Random(f"quick {seed}"), quick, node_count) if quick else ()

    yield from ([drawer.introduce(kind)] for kind in early)
    if quick:
        yield from _opening(quick, node_count, has_time_to_open)
    yield from ([drawer.introduce(kind)] for kind in order if kind not in early)
    for steps in _combinations(dice, drawer, kinds):
        yield from itertools.islice(kills, max(len(QUICK_AIMS), QUICK_KILLS // len(kinds)))
        yield steps


def _opening(
    kind: FaultKind, node_count: int, has_time: Callable[[], bool]
) -> Iterator[list[DrawnStep]]:
    for number in range(MAX_OPENING_KILLS):
        yield [DrawnStep(kind, tuple(range(node_count)), QUICK_LEAD_IN_S, for_s=0, seed=number)]
        if not has_time():
            return


def _quick_kills(
    dice: random.Random, kind: FaultKind, node_count: int
) -> Iterator[list[DrawnStep]]:
    drawer = _Drawer(dice, [kind], node_count, [0])
    for aim in _deck(dice, QUICK_AIMS):
        yield [drawer.aimed(kind, aim, QUICK_LEAD_IN_S)]


def _combinations(
    dice: random.Random, drawer: _Drawer, kinds: Sequence[FaultKind]
) -> Iterator[list[DrawnStep]]:
    combinable = [kind for kind in kinds if not kind.is_solo]
    if restarting := [kind for kind in combinable if kind.stops]:
        for kind in dice.sample(combinable, len(combinable)):
            yield drawer.after_restart(dice.choice(restarting), kind)

    any_kind = _deck(dice, kinds)
    partners = _deck(dice, combinable)
    for size in _deck(dice, ROUND_SIZES):
        kind = next(any_kind)
        followers = [] if kind.is_solo else [next(partners) for _ in range(size - 1)]
        yield drawer.combine(kind, followers)


def _deck(dice: random.Random, cards: Sequence[T]) -> Iterator[T]:
    while cards:
        yield from dice.sample(cards, len(cards))


class _Drawer:
    """Randomly chooses the target nodes and the timing of a storm's faults."""

    def __init__(
        self,
        dice: random.Random,
        kinds: Sequence[FaultKind],
        node_count: int,
        hold_s: Sequence[float],
    ) -> None:
        self._dice = dice
        self._nodes = range(node_count)
        self._hold_s = sorted(hold_s)
        self._usual_s = self._hold_s[len(hold_s) // 2]
        self._holds = {kind: _deck(dice, hold_s) for kind in kinds}
        self._aims = {kind: _deck(dice, kind.aims) for kind in kinds}
        self._timings = _deck(dice, list(_Timing))

    def introduce(self, kind: FaultKind) -> DrawnStep:
        """Plan a storm's first use of a kind of fault, in a round that has no other fault."""
        for_s = self._hold_s[-1] if kind.provokes_failover else self._usual_s
        step = self._step(kind, self._victims(kind.aims[0]), LEAD_IN_S, for_s)
        return replace(step, is_introduction=True)

    def aimed(self, kind: FaultKind, aim: Aim, at_s: float) -> DrawnStep:
        """Plan one fault of a storm, with a random duration, on targets such as the leader."""
        return self._step(kind, self._victims(aim), at_s, next(self._holds[kind]))

    def after_restart(self, restarting: FaultKind, kind: FaultKind) -> list[DrawnStep]:
        """Plan a storm round in which one node restarts, and then another one has a fault."""
        order = self._dice.sample(self._nodes, len(self._nodes))
        restart = self._step(restarting, order[:1], LEAD_IN_S, self._hold_s[0])
        fault = self._step(kind, order[-1:], LEAD_IN_S, self._usual_s)
        return [restart, replace(fault, when_back=True)]

    def combine(self, kind: FaultKind, followers: Sequence[FaultKind]) -> list[DrawnStep]:
        """Plan a storm round whose faults overlap, or follow each other closely."""
        finished: list[DrawnStep] = []
        steps = [self._any_step(kind, LEAD_IN_S)]
        for follower in followers:
            timing = next(self._timings)
            if timing is _Timing.WHEN_BACK:
                finished += steps
                steps = [replace(self._any_step(follower, LEAD_IN_S), when_back=True)]
            elif timing is _Timing.DURING and (overlapping := self._overlap(steps, follower)):
                steps = overlapping
            else:
                steps.append(self._any_step(follower, max(step.until_s for step in steps)))
        return [*finished, *steps]

    def _overlap(self, steps: Sequence[DrawnStep], kind: FaultKind) -> list[DrawnStep]:
        """Return a storm round's faults, plus a new one that begins halfway through the last fault.

        Return an empty list if every node already has a fault at that time.
        """
        at_s = steps[-1].at_s + steps[-1].for_s / 2
        active = [step for step in steps if step.until_s > at_s]
        hit = {victim for step in active for victim in step.victims}
        if not (spared := [node for node in self._nodes if node not in hit]):
            return []
        new = self._step(kind, [self._dice.choice(spared)], at_s, next(self._holds[kind]))

        # Containers only get their old addresses back if they start together.
        stopped = [step for step in (*active, new) if step.kind.stops]
        until_s = max((step.until_s for step in stopped), default=0)
        return [
            replace(step, for_s=until_s - step.at_s) if step in stopped else step
            for step in (*steps, new)
        ]

    def _any_step(self, kind: FaultKind, at_s: float) -> DrawnStep:
        return self.aimed(kind, next(self._aims[kind]), at_s)

    def _step(
        self, kind: FaultKind, victims: Sequence[int], at_s: float, for_s: float
    ) -> DrawnStep:
        return DrawnStep(kind, tuple(sorted(victims)), at_s, for_s, self._dice.getrandbits(32))

    def _victims(self, aim: Aim) -> Sequence[int]:
        if aim is Aim.LEADER:
            return [0]
        count = len(self._nodes)
        sizes = {Aim.NODE: 1, Aim.MINORITY: max(1, count // 2), Aim.EVERYBODY: count}
        return self._dice.sample(self._nodes, sizes[aim])
