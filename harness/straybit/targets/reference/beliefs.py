"""Find wrong values in views: values that their owner never announced about itself.

An owner states its address, status and generation,
as set by the topology, at start or by a control command.
It also states versions, up to its own count of heartbeats.
If an owner adopts a wrong value by merging and then repeats it, the value still counts as wrong.
Load and timing are not compared.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from ipaddress import IPv4Address

import msgspec

from straybit.target import State


class Entry(msgspec.Struct, frozen=True):
    """What one member believes about another; numbers are encoded as on the wire."""

    address: int
    status: int
    load: int
    generation: int
    version: int


class Originated(msgspec.Struct, frozen=True):
    """What an owner says about itself.

    `earlier` contains every pair of generation and status that it has stated.
    """

    address: int
    status: int
    generation: int
    heartbeats: int
    earlier: frozenset[tuple[int, int]] = frozenset()


class Oracle:
    """Remembers everything that each owner has said about itself,
    even if the owner no longer answers.

    `beat_s` is the heartbeat interval. An owner that stopped answering may still count heartbeats,
    so one more version per interval since its last answer is accepted as right.
    """

    def __init__(self, beat_s: float) -> None:
        self._beat_s = beat_s
        self._heard: dict[str, float] = {}
        self.said: dict[str, Originated] = {}

    def hear(self, owner: str, now: Originated, at: float) -> None:
        """Record what an owner says about itself at time `at`,
        on the same clock as in `allowing`.
        """
        before = self.said.get(owner, now)
        earlier = before.earlier | now.earlier | {(before.generation, before.status)}
        heartbeats = max(before.heartbeats, now.heartbeats)
        self.said[owner] = msgspec.structs.replace(now, heartbeats=heartbeats, earlier=earlier)
        self._heard[owner] = at

    def allowing(self, answered: Iterable[str], at: float) -> dict[str, Originated]:
        """Return what was said, plus the heartbeats that owners not
        in `answered` may have counted until `at`.
        """
        allowed = dict(self.said)
        for owner in allowed.keys() - answered:
            unheard = 1 + int(max(0.0, at - self._heard[owner]) / self._beat_s)
            allowed[owner] = msgspec.structs.replace(
                allowed[owner], heartbeats=allowed[owner].heartbeats + unheard
            )
        return allowed


Beliefs = Mapping[str, Entry]
"""One member's entries by owner."""


class Wrong(msgspec.Struct, frozen=True, order=True):
    """`holder` believes `field` of `owner` to be `value`, which the owner never announced."""

    holder: str
    owner: str
    field: str
    value: int

    @property
    def fact(self) -> str:
        """The name of the fact that is wrong, as reported by `System.state`."""
        return f"member {self.owner}" if self.field == "owner" else f"{self.owner}.{self.field}"

    @property
    def description(self) -> str:
        """The wrong value, in words."""
        if self.field == "owner":
            return "one that does not exist"
        value = IPv4Address(self.value) if self.field == "address" else self.value
        return f"{value}, which {self.owner} never announced"

    def __str__(self) -> str:
        return f"{self.holder} holds {self.fact} = {self.description}"


def wrong_values(
    views: Mapping[str, Beliefs], said: Mapping[str, Originated], *, outdated: bool = False
) -> tuple[Wrong, ...]:
    """Return every wrong value in the views, sorted.

    With `outdated`, include values that were right earlier.
    Fetch the views before asking the owners. Otherwise, a fresh heartbeat looks wrong.
    """
    return tuple(sorted(_wrong(views, said, outdated)))


def wrong_state(holders: Iterable[str], values: Iterable[Wrong], *, silent: Iterable[str]) -> State:
    """Return the wrong values of each holder as its facts,
    and None for the holders that do not answer.
    """
    state: dict[str, dict[str, object]] = {name: {} for name in holders}
    for wrong in values:
        state[wrong.holder][wrong.fact] = wrong.description
    return {**state, **dict.fromkeys(silent)}


def disagreements(holder: str, view: Beliefs, said: Mapping[str, Originated]) -> tuple[str, ...]:
    """Return a line for each member that `view` lacks,
    and for each value that its owner does not say now.
    """
    lines = [f"{holder}'s view lacks {owner}" for owner in sorted(said.keys() - view.keys())]
    for wrong in wrong_values({holder: view}, said, outdated=True):
        value = f"{wrong.owner}.{wrong.field} = {wrong.value}"
        lines.append(f"{holder}'s view has {value}, which its owner does not announce")
    return tuple(lines)


def _wrong(
    views: Mapping[str, Beliefs], said: Mapping[str, Originated], outdated: bool
) -> Iterable[Wrong]:
    for holder, view in views.items():
        for owner, entry in view.items():
            truth = said.get(owner)
            if truth is None:
                yield Wrong(holder, owner, "owner", 0)
                continue
            if entry.address != truth.address:
                yield Wrong(holder, owner, "address", entry.address)
            if entry.status != truth.status or entry.generation != truth.generation:
                earlier = frozenset[tuple[int, int]]() if outdated else truth.earlier
                for field in _never_said(entry, earlier | {(truth.generation, truth.status)}):
                    yield Wrong(holder, owner, field, getattr(entry, field))
            if entry.version > truth.heartbeats:
                yield Wrong(holder, owner, "version", entry.version)


def _never_said(entry: Entry, pairs: frozenset[tuple[int, int]]) -> Iterable[str]:
    """Yield the fields of `entry` that match no pair of generation and status."""
    statuses = {status for generation, status in pairs if generation == entry.generation}
    if not statuses:
        yield "generation"
    if entry.status not in (statuses or {status for _, status in pairs}):
        yield "status"
