"""Find wrong values in gossip views. A value is wrong if its owner never announced it.

A view has one entry per member, and that member is the entry's *owner*.
An owner announces its address, status and generation,
as set by the topology, at start or by a control command.
A version is valid if it does not exceed the owner's heartbeat count.
If an owner adopts a wrong value by merging and then repeats it, the value still counts as wrong.
Load and timing are not compared.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from ipaddress import IPv4Address

import msgspec

from straybit.chaos.history.problems import Problem, ProblemKind, sentences
from straybit.target import State


class Entry(msgspec.Struct, frozen=True):
    """One member's record of another member. Numbers are encoded as on the wire."""

    address: int
    status: int
    load: int
    generation: int
    version: int


class Announcement(msgspec.Struct, frozen=True):
    """What an owner announces about itself.

    `earlier` contains every (generation, status) pair that the owner has announced before.
    """

    address: int
    status: int
    generation: int
    heartbeats: int
    earlier: frozenset[tuple[int, int]] = frozenset()


class Oracle:
    """Remembers what each owner has announced about itself, even after it stops answering.

    `beat_s` is the heartbeat interval. An owner that stopped answering may still count heartbeats,
    so the highest valid version grows by one for each interval since its last answer.
    """

    def __init__(self, beat_s: float) -> None:
        self._beat_s = beat_s
        self._last_heard_at: dict[str, float] = {}
        self.said: dict[str, Announcement] = {}

    def hear(self, owner: str, now: Announcement, at: float) -> None:
        """Record the announcement `now`, which `owner` made at time `at`."""
        before = self.said.get(owner, now)
        earlier = before.earlier | now.earlier | {(before.generation, before.status)}
        heartbeats = max(before.heartbeats, now.heartbeats)
        self.said[owner] = msgspec.structs.replace(now, heartbeats=heartbeats, earlier=earlier)
        self._last_heard_at[owner] = at

    def allowing(self, answered: Iterable[str], at: float) -> dict[str, Announcement]:
        """Return the announcements, allowing for heartbeats that could not be observed.

        Owners that are not in `answered` are assumed to have kept sending heartbeats until `at`.
        """
        allowed = dict(self.said)
        for owner in allowed.keys() - answered:
            silent_s = max(0.0, at - self._last_heard_at[owner])
            missed_beats = 1 + int(silent_s / self._beat_s)
            heartbeats = allowed[owner].heartbeats + missed_beats
            allowed[owner] = msgspec.structs.replace(allowed[owner], heartbeats=heartbeats)
        return allowed


Beliefs = Mapping[str, Entry]
"""One member's view of the cluster: its entries, by owner."""


class WrongValue(msgspec.Struct, frozen=True, order=True):
    """A `value` in the view of `holder` that `owner` never announced for this `field`."""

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
        """A readable description of the wrong value."""
        if self.field == "owner":
            return "one that does not exist"
        value = IPv4Address(self.value) if self.field == "address" else self.value
        return f"{value}, which {self.owner} never announced"

    def __str__(self) -> str:
        return f"{self.holder} holds {self.fact} = {self.description}"


def wrong_values(
    views: Mapping[str, Beliefs], announced: Mapping[str, Announcement], *, outdated: bool = False
) -> tuple[WrongValue, ...]:
    """Return every wrong value in the views, sorted.

    If `outdated` is true, also include values that were correct earlier.
    Fetch the views before the announcements. Otherwise, a fresh heartbeat looks wrong.
    """
    return tuple(sorted(_find_wrong(views, announced, outdated)))


def is_permanent(values: Collection[WrongValue], services: Collection[str]) -> bool:
    """Return whether these wrong values can neither spread further nor go away by themselves.

    That is so if each is a version that all services hold, including its owner.
    The highest version wins every merge, and the owner counts on from it.
    """
    if not values or any(wrong.field != "version" for wrong in values):
        return False
    holders_by_owner: dict[str, set[str]] = {}
    for wrong in values:
        holders_by_owner.setdefault(wrong.owner, set()).add(wrong.holder)
    return all(holders.issuperset(services) for holders in holders_by_owner.values())


def wrong_state(
    holders: Iterable[str], values: Iterable[WrongValue], *, silent: Iterable[str]
) -> State:
    """Return a `State` with each holder's wrong values, or None for a holder that is `silent`."""
    state: dict[str, dict[str, object]] = {name: {} for name in holders}
    for wrong in values:
        state[wrong.holder][wrong.fact] = wrong.description
    return {**state, **dict.fromkeys(silent)}


def disagreements(
    holder: str, view: Beliefs, announced: Mapping[str, Announcement]
) -> tuple[str, ...]:
    """Return a line for each member that `view` lacks, and for each wrong or outdated value."""
    return sentences(compare_view(holder, view, announced))


def compare_view(
    holder: str, view: Beliefs, announced: Mapping[str, Announcement]
) -> Iterator[Problem]:
    """Yield the problems behind `disagreements`."""
    for owner in sorted(announced.keys() - view.keys()):
        yield Problem(ProblemKind.BEHIND, f"{holder}'s view lacks {owner}", holder, peers=(owner,))
    for wrong in wrong_values({holder: view}, announced, outdated=True):
        value = f"{wrong.owner}.{wrong.field} = {wrong.value}"
        sentence = f"{holder}'s view has {value}, which its owner does not announce"
        yield Problem(ProblemKind.WRONG_STATE, sentence, holder, peers=(wrong.owner,))


def _find_wrong(
    views: Mapping[str, Beliefs], announced: Mapping[str, Announcement], outdated: bool
) -> Iterable[WrongValue]:
    for holder, view in views.items():
        for owner, entry in view.items():
            truth = announced.get(owner)
            if truth is None:
                yield WrongValue(holder, owner, "owner", 0)
                continue
            if entry.address != truth.address:
                yield WrongValue(holder, owner, "address", entry.address)
            if entry.status != truth.status or entry.generation != truth.generation:
                valid_pairs = {(truth.generation, truth.status)}
                if not outdated:
                    valid_pairs |= truth.earlier
                for field in _unannounced_fields(entry, valid_pairs):
                    yield WrongValue(holder, owner, field, getattr(entry, field))
            if entry.version > truth.heartbeats:
                yield WrongValue(holder, owner, "version", entry.version)


def _unannounced_fields(entry: Entry, valid_pairs: set[tuple[int, int]]) -> Iterable[str]:
    """Yield the fields of `entry` that match no valid pair of generation and status."""
    statuses = {status for generation, status in valid_pairs if generation == entry.generation}
    if not statuses:
        yield "generation"
        # The status may still be right, so compare it with those of all generations.
        statuses = {status for _, status in valid_pairs}
    if entry.status not in statuses:
        yield "status"
