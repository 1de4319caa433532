"""All that the rounds so far have shown, by place; pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field

from straybit.chaos.faults.bit_rot import BitRot
from straybit.chaos.faults.provoke import Provoke
from straybit.chaos.workload.values import MARKER
from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.search.checksum_map.model import (
    TRAFFIC,
    Attempt,
    ClusterOutline,
    Content,
    Ending,
    Round,
    RoundResult,
)
from straybit.search.checksum_map.places import MessagePlace, Place
from straybit.search.checksum_map.shots import has_text
from straybit_faults.wire import FieldClass

MAX_PLACES = 200
MAX_SAMPLES = 40
"""How many messages of one place are kept."""


@dataclass(eq=False)
class PlaceNotes:
    """What is known about one place."""

    place: Place
    sightings: Counter[Provoke] = field(default_factory=Counter)
    """How many of its messages came with each event."""
    samples: list[CapturedMessage] = field(default_factory=list)
    has_workload_data: bool = False
    rot: BitRot | None = None
    rounds: list[list[Attempt]] = field(default_factory=list)
    why_skipped: str = ""
    is_finished: bool = False
    """Whether the planner has no more flips for it."""

    @property
    def attempts(self) -> list[Attempt]:
        """The attempts of all rounds, in order."""
        return [attempt for attempts in self.rounds for attempt in attempts]

    @property
    def last_round(self) -> list[Attempt]:
        """The attempts of its latest round, if any."""
        return self.rounds[-1] if self.rounds else []

    @property
    def judged(self) -> list[Attempt]:
        """The attempts that count.

        Other replicas may serve all reads of a damaged file, so silence counts only by itself.
        """
        judged = [attempt for attempt in self.attempts if attempt.ending is Ending.JUDGED]
        with_effect = [one for one in judged if one.proof or one.trouble or one.rejections]
        return with_effect if with_effect and self.rot is not None else judged

    @property
    def rivals(self) -> set[Place]:
        """The places with which it must not share a round."""
        return {rival for attempt in self.attempts for rival in attempt.rivals}

    @property
    def shows_checksum(self) -> bool:
        """Whether its messages have a field for a checksum. That does not mean that it is used."""
        fields = self.samples[-1].fields if self.samples else ()
        return any(field.cls is FieldClass.CHECKSUM for field in fields)


class Notebook:
    """Collects the results of rounds."""

    def __init__(self, outline: ClusterOutline, *, is_pristine: bool = True) -> None:
        self.outline = outline
        self.places: dict[Place, PlaceNotes] = {}
        self._usual: dict[Provoke, set[str]] = {}
        self.harmful_events: dict[Provoke, str] = {}
        """The events that did harm without any flip."""
        self._suspects: list[tuple[str, set[Place]]] = []
        self.has_overflowed = False
        self.is_pristine = is_pristine
        self.is_spoiled = False

    def add(self, result: RoundResult) -> None:
        """Take the result of the latest round."""
        round = result.round
        seen = result.observation
        if round.event is not None and not round.shots:
            self._usual[round.event] = {objection.kind for objection in seen.objections}
            if result.harm:
                self.harmful_events[round.event] = result.harm
        for place, messages in seen.messages.items():
            if ordinary := [message for message in messages if not _is_error(message)]:
                self._add_messages(place, ordinary, round)
        for file, rot in seen.files.items():
            if notes := self._notes_for(file):
                notes.rot = notes.rot or rot
        for tried in {attempt.shot.place for attempt in result.attempts}:
            own = [attempt for attempt in result.attempts if attempt.shot.place == tried]
            self.places[tried].rounds.append(own)

        if suspects := [one for one in result.attempts if one.trouble and one.why]:
            self._suspects.append((suspects[0].trouble, {one.shot.place for one in suspects}))
        self.is_spoiled = result.spoils_cluster
        self.is_pristine |= seen.is_new_cluster
        self.is_pristine &= not any(map(self._may_act_later, result.attempts))

    def unexplained_harm(self) -> list[str]:
        """Return the harm that none of its suspects has done again."""
        guilty = {
            place
            for place, notes in self.places.items()
            if any(attempt.proof or attempt.trouble for attempt in notes.judged)
        }
        return [harm for harm, suspects in self._suspects if suspects.isdisjoint(guilty)]

    def usual_during(self, event: Provoke | None) -> set[str]:
        """Return the kinds of objections that came without any flip, with events such as this."""
        if event == TRAFFIC:
            return self._usual.get(TRAFFIC, set())
        return set().union(*self._usual.values())

    def _may_act_later(self, attempt: Attempt) -> bool:
        """Return False for a flip that was rejected, or that only its own trial can read."""
        if attempt.ending is Ending.MISSED or attempt.shot.content is Content.ARBITRARY:
            return False
        return bool(attempt.proof or attempt.trouble or not attempt.rejections)

    def _notes_for(self, place: Place) -> PlaceNotes | None:
        if place not in self.places and len(self.places) >= MAX_PLACES:
            self.has_overflowed = True
            return None
        return self.places.setdefault(place, PlaceNotes(place))

    def _add_messages(
        self, place: MessagePlace, messages: Sequence[CapturedMessage], round: Round
    ) -> None:
        if (notes := self._notes_for(place)) is None or round.event is None:
            return
        if not round.shots:
            notes.sightings[round.event] += len(messages)
        elif not notes.sightings:  # it may be rare, or only follow a flip
            notes.sightings[round.event] = 1
        if all(map(is_setup, messages)) and not notes.samples:
            notes.why_skipped = "it only sets up a connection, and may hold credentials"
            return
        notes.why_skipped = ""
        candidates = [*notes.samples, *(one for one in messages if not is_setup(one))]
        notes.samples = _choose_samples(candidates, self.outline.words)
        notes.has_workload_data |= any(has_text(sample, MARKER) for sample in notes.samples)


def _is_error(message: CapturedMessage) -> bool:
    return bool(message.error or message.protocol.error(message))


def _choose_samples(
    messages: Sequence[CapturedMessage], words: Sequence[str]
) -> list[CapturedMessage]:
    """Return the latest messages, and older ones that heartbeats would crowd out."""
    by_size = sorted(messages, key=lambda message: len(message.data))
    chosen = [*messages[-MAX_SAMPLES // 2 :], *by_size[-MAX_SAMPLES // 4 :]]
    for word in words[: MAX_SAMPLES // 4]:
        chosen += [message for message in messages if word.encode() in message.data][-1:]
    unique = {id(message): message for message in chosen}
    return sorted(unique.values(), key=lambda message: message.at)
