"""Aim a flip at the same place of a value in later runs; pure.

A path alone is not enough where a run gets the same kind of message several times.
A list may hold the rows of earlier runs, and a test may poll until its answer is there.
"""

from __future__ import annotations

import base64
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

import msgspec

from straybit.engine.capture.message_names import general_name
from straybit.engine.capture.messages import CapturedMessage
from straybit_faults.identity import matches
from straybit_faults.values import Leaf
from straybit_faults.values.places import Match, Rows, ValueAim
from straybit_faults.wire import Direction


class Sighting(NamedTuple):
    """The value in a leaf of one message."""

    message: CapturedMessage
    match: Match

    @property
    def neighbours(self) -> dict[str, str]:
        """The other values in the leaf's row."""
        return Rows(self.message.leaves).neighbours(self.match.whole)


class LeafAim(msgspec.Struct, frozen=True, kw_only=True):
    """Place number `ordinal` among those that `aim` selects, in messages such as `like`.

    If `skips_old_rows` is true, the rows of the latest run are left out.
    If `follows_old_rows` is true, they look like the new row, and are counted instead.
    """

    like: CapturedMessage
    aim: ValueAim
    ordinal: int = 0
    skips_old_rows: bool = False
    follows_old_rows: bool = False

    @classmethod
    def anywhere(cls, like: CapturedMessage) -> LeafAim:
        """Return the aim at the first value in messages such as `like`."""
        return cls(like=like, aim=ValueAim())

    def attributes(self, latest: Sequence[CapturedMessage], choice: int) -> dict[str, Any]:
        """Return the toxic's attributes, given the latest run that had this kind of message."""
        aim, ordinal = self.aim, self.ordinal
        if self.skips_old_rows:
            aim = msgspec.structs.replace(aim, skip=sorted(self.rows_in(latest)))
        if self.follows_old_rows:
            ordinal = len(self.select(latest))
        selection = _message_attributes(self.like, ordinal)
        return {**selection, **msgspec.to_builtins(aim), "choice": choice}

    def finds_new(self, run: Sequence[CapturedMessage], latest: Sequence[CapturedMessage]) -> bool:
        """Return whether a run has the value here, and not only in the rows of earlier runs."""
        if self.skips_old_rows:
            return bool(_with(self, skip=list(self.rows_in(latest))).select(run))
        if self.follows_old_rows:
            return len(self.select(run)) > len(self.select(latest))
        return bool(self.select(run))

    def beside(
        self, other: Sighting, previous: Sequence[CapturedMessage], last: Sequence[CapturedMessage]
    ) -> LeafAim:
        """Return the aim at another value in the same row, given the last two baseline runs."""
        path = other.match.whole.path
        where = {name: text for name, text in self.aim.where.items() if name != path}
        aim = ValueAim(path=path, word=other.match.word, where=where)
        moved = msgspec.structs.replace(self, aim=aim)
        counted = _with(moved, skip=list(moved.rows_in(previous))) if self.skips_old_rows else moved
        return msgspec.structs.replace(moved, ordinal=_Ordinals(counted, last).of(other))

    def select(self, run: Sequence[CapturedMessage]) -> list[Sighting]:
        """Return the places that the toxic would count in a run."""
        return [
            Sighting(message, match)
            for message in _same_stream(self.like, run)
            for match in self.aim.select(message.data, message.leaves)
        ]

    def rows_in(self, run: Sequence[CapturedMessage]) -> set[int]:
        """Return the fingerprints of all rows that have the path, whatever their value."""
        fingerprints: set[int] = set()
        for message in _same_stream(self.like, run):
            rows = Rows(message.leaves)
            at_path = (leaf for leaf in message.leaves if leaf.path == self.aim.path)
            fingerprints.update(map(rows.fingerprint, at_path))
        return fingerprints


class ContentAim(msgspec.Struct, frozen=True):
    """The bytes `data`, after `ordinal` earlier places with them in that direction of the link."""

    data: bytes
    ordinal: int

    def attributes(self, latest: Sequence[CapturedMessage], bit: int) -> dict[str, Any]:
        """Return the toxic's attributes."""
        return {"find": base64.b64encode(self.data).decode(), "ordinal": self.ordinal, "bit": bit}


class WholeFieldAim(msgspec.Struct, frozen=True):
    """A field in message number `ordinal` among those such as `like`."""

    like: CapturedMessage
    field: str
    ordinal: int

    @classmethod
    def at(
        cls, message: CapturedMessage, field: str, run: Sequence[CapturedMessage]
    ) -> WholeFieldAim:
        """Return the aim at a field in one of the messages of a run."""
        ordinal = sum(other.at < message.at for other in _same_stream(message, run))
        return cls(message, field, ordinal)

    def attributes(self, latest: Sequence[CapturedMessage], bit: int) -> dict[str, Any]:
        """Return the toxic's attributes."""
        return {**_message_attributes(self.like, self.ordinal), "field": self.field, "bit": bit}


def _message_attributes(like: CapturedMessage, ordinal: int) -> dict[str, Any]:
    attributes = {"wire": like.wire, "message": like.kind, "ordinal": ordinal}
    if like.identity != like.kind:
        attributes["identity"] = general_name(like.identity)
    return attributes


def _same_stream(
    like: CapturedMessage, run: Sequence[CapturedMessage]
) -> Iterator[CapturedMessage]:
    """Yield the messages that a toxic with `_message_attributes` looks at."""
    stream = (like.link, like.direction, like.kind)
    identity = general_name(like.identity) if like.identity != like.kind else "*"
    for message in run:
        is_same_stream = (message.link, message.direction, message.kind) == stream
        if is_same_stream and matches(identity, message.identity):
            yield message


class RunSightings(NamedTuple):
    """All messages of a baseline run, and the places of the value at one path in one kind."""

    messages: Sequence[CapturedMessage]
    sightings: Sequence[Sighting]


def choose_aims(
    previous: RunSightings, last: RunSightings, *, equals: str | None
) -> Iterator[tuple[Sighting, LeafAim]]:
    """Yield places of the last baseline run with their aims, the most important one first.

    `equals` is the value, if it is the same in every run.
    """
    first = last.sightings[0]
    word = first.match.word if equals is None else None
    plain = LeafAim(
        like=first.message,
        aim=ValueAim(
            path=first.match.whole.path, equals=equals, word=word, start=first.match.start
        ),
    )
    old_rows = plain.rows_in(previous.messages)
    has_leftovers = bool(old_rows & plain.rows_in(last.messages))
    if has_leftovers and (new := _in_new_rows(last.sightings, old_rows)):
        among_new = _Ordinals(_with(plain, skip=list(old_rows)), last.messages)
        for sighting in new:
            ordinal = among_new.of(sighting)
            yield sighting, msgspec.structs.replace(plain, ordinal=ordinal, skips_old_rows=True)
        return

    others = last.sightings
    if len(others) > 1 and first.message.direction is Direction.DOWN:
        *others, final = last.sightings
        has_grown = has_leftovers and len(last.sightings) > len(previous.sightings)
        if where := _signs_of_the_last_poll(previous.sightings, last.sightings):
            yield final, _counted(_with(plain, where=where), final, last.messages)
        elif has_grown and final.match.whole.row:
            yield final, msgspec.structs.replace(plain, follows_old_rows=True)
        else:
            yield final, _counted(plain, final, last.messages)
    ordinals = _Ordinals(plain, last.messages)
    for sighting in others:
        yield sighting, msgspec.structs.replace(plain, ordinal=ordinals.of(sighting))


def _in_new_rows(sightings: Sequence[Sighting], old_rows: set[int]) -> list[Sighting]:
    rows = {id(sighting.message): sighting.message for sighting in sightings}
    by_message = {key: Rows(message.leaves) for key, message in rows.items()}
    return [
        sighting
        for sighting in sightings
        if by_message[id(sighting.message)].fingerprint(sighting.match.whole) not in old_rows
    ]


def _signs_of_the_last_poll(
    previous: Sequence[Sighting], last: Sequence[Sighting]
) -> dict[str, str]:
    """Return the values, such as a status, that only the last answer has in both runs."""
    if not previous:
        return {}
    constant = last[-1].neighbours.items() & previous[-1].neighbours.items()
    return dict(constant - last[-2].neighbours.items())


def _with(leaf_aim: LeafAim, **changes: object) -> LeafAim:
    return msgspec.structs.replace(leaf_aim, aim=msgspec.structs.replace(leaf_aim.aim, **changes))


def _counted(aim: LeafAim, sighting: Sighting, run: Sequence[CapturedMessage]) -> LeafAim:
    return msgspec.structs.replace(aim, ordinal=_Ordinals(aim, run).of(sighting))


class _Ordinals:
    """Numbers the places that a toxic with some aim counts in a run."""

    def __init__(self, aim: LeafAim, run: Sequence[CapturedMessage]) -> None:
        self._by_leaf: dict[tuple[int, Leaf], dict[int | None, int]] = defaultdict(dict)
        """For the `id` of a message and its leaf, the number of the place at each word."""
        for number, (message, match) in enumerate(aim.select(run)):
            self._by_leaf[id(message), match.whole].setdefault(match.word, number)

    def of(self, sighting: Sighting) -> int:
        """Return how many places the toxic counts before this one."""
        by_word = self._by_leaf[id(sighting.message), sighting.match.whole]
        return by_word.get(sighting.match.word, min(by_word.values(), default=0))
