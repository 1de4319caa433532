"""Derive the order of a stepped trial's exchanges from the seed."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

from straybit_nodes.gossip.rules import Rules

Pair = tuple[str, str]

STEPPED = Rules(connect_timeout_s=0.25, tell_count=0, verify_retries=0)
"""The rules of stepped trials.

Nothing may happen between two steps, so that only their order decides the outcome.
Rumours and retries are off, because timers start them. Scenarios test their effects.
"""

CALLERS_PER_TARGET = 2
"""Number of members that call each member after the flip, as requests would.

In a cluster of three nodes, these are all other members.
"""


def introductions(members: Sequence[str]) -> tuple[Pair, ...]:
    """Return exchanges that introduce all members: every other member calls the first one twice."""
    first, *others = members
    return tuple((name, first) for name in (*others, *others))


def initial_heartbeats(members: Sequence[str]) -> dict[str, int]:
    """Return each member's number of heartbeats before the flip.

    The numbers differ, so that no two entries are equal.
    """
    return {name: number + 2 for number, name in enumerate(members, 1)}


def bystander_exchanges(members: Sequence[str], caller: str, callee: str) -> tuple[Pair, ...]:
    """Return exchanges in which every member except the callee calls the caller.

    Afterwards, the caller's next message to the callee carries every entry.
    """
    return tuple((name, caller) for name in members if name not in (caller, callee))


def ring(members: Sequence[str], seed: int, number: int) -> tuple[Pair, ...]:
    """Return round `number`, in which every member calls the next one in a shuffled order."""
    order = list(members)
    Random(f"{seed}/round/{number}").shuffle(order)
    return tuple(zip(order, [*order[1:], order[0]], strict=True))


def request_exchanges(members: Sequence[str], seed: int) -> tuple[Pair, ...]:
    """Return the exchanges that requests would need: a few others call each member."""
    order = list(members)
    Random(f"{seed}/legs").shuffle(order)
    count = min(CALLERS_PER_TARGET, len(order) - 1)
    pairs = []
    for index, target in enumerate(order):
        for distance in range(1, count + 1):
            caller = order[(index + distance) % len(order)]
            pairs.append((caller, target))
    return tuple(pairs)
