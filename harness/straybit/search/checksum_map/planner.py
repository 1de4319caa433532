"""Choose the next round from what is known so far; pure."""

from __future__ import annotations

import itertools
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase

import msgspec

from straybit.chaos.faults.provoke import Provoke
from straybit.search.checksum_map.model import (
    RECONNECT,
    TRAFFIC,
    Attempt,
    Content,
    Ending,
    Round,
    Shot,
)
from straybit.search.checksum_map.notebook import Notebook, PlaceNotes
from straybit.search.checksum_map.places import MessagePlace, name_of
from straybit.search.checksum_map.shots import propose_shots
from straybit.search.checksum_map.verdicts import MIN_FLIPS, has_enough_flips, may_be_protected
from straybit_faults.flip import FieldAim, Flip

SHOTS_PER_ROUND = 5
"""The limit for one place."""
MAX_TRIES = 2
"""How often a spot is aimed at in vain, and how many rounds a place without a checksum gets."""
MAX_ROUNDS = 14
PATIENCE_S = 0.5
LONG_PATIENCE_S = 8.0
"""How long a round waits for its messages, and how long for a rare one."""


@dataclass(frozen=True)
class _Wish:
    """The next shots of one place."""

    notes: PlaceNotes
    event: Provoke | None
    shots: Sequence[Shot]

    @property
    def goes_alone(self) -> bool:
        """Whether its harm would not name its flip."""
        is_nameless = any(shot.content is not Content.FIELD for shot in self.shots)
        return is_nameless or any(attempt.trouble for attempt in self.notes.last_round)

    @property
    def is_early(self) -> bool:
        """Whether it is the first for a message with the workload's data."""
        return self.notes.has_workload_data and not self.notes.last_round

    @property
    def is_overdue(self) -> bool:
        """Whether its message seems to come only now and then."""
        notes = self.notes
        return not notes.judged and bool(notes.rounds or notes.sightings.total() == 1)

    @property
    def expects_rejection(self) -> bool:
        notes = self.notes
        return may_be_protected(notes.judged) if notes.judged else notes.shows_checksum


class RoundPlanner:
    """Plans from a notebook that gets each result. `only` is a pattern for the names of places."""

    def __init__(
        self, notebook: Notebook, *, only: str = "*", seed: int = 0, is_control: bool = False
    ) -> None:
        self._notebook = notebook
        self._outline = notebook.outline
        self._only = only
        self._is_control = is_control
        self._events = [TRAFFIC, RECONNECT, *notebook.outline.restarts]
        self._fired: defaultdict[str, int] = defaultdict(lambda: seed)

    def rounds(self, *, is_time_limited: bool = False) -> Iterator[Round]:
        """Yield all rounds. Flips in the workload's data come early, and damage nothing else.

        Files are slow, so they come late, unless the time could run out before that.
        They always follow the restarts, which show what a node logs at every start.
        """
        yield self._round(TRAFFIC)
        takes_turns = is_time_limited and any(notes.rot for notes in self.selected())
        early_rounds = self._try_places(lambda wish: wish.is_early)
        yield from itertools.islice(early_rounds, 1 if takes_turns else None)
        for event in self._events[1:]:
            if not self._has_found_named_place():
                yield self._round(event)
        if takes_turns:
            yield from self._take_turns()
        yield from self._try_places(lambda _: True)

    def _take_turns(self) -> Iterator[Round]:
        """Alternate between files and messages. A file gets its verdict before the next begins."""
        while files := [wish for wish in self._wishes() if wish.event is None]:
            yield self._combine([max(files, key=lambda wish: len(wish.notes.rounds))])
            if messages := [wish for wish in self._wishes() if wish.event is not None]:
                early = [wish for wish in messages if wish.is_early]
                yield self._combine(sorted(early or messages, key=self._priority))

    def selected(self) -> list[PlaceNotes]:
        """Return the places that were asked for."""
        return [
            notes
            for place, notes in self._notebook.places.items()
            if self._only == name_of(place) or fnmatchcase(name_of(place), self._only)
        ]

    def _has_found_named_place(self) -> bool:
        named = [notes for notes in self.selected() if name_of(notes.place) == self._only]
        return any(notes.rot or notes.sightings.total() > 1 for notes in named)

    def _try_places(self, is_due: Callable[[_Wish], bool]) -> Iterator[Round]:
        while wishes := [wish for wish in self._wishes() if is_due(wish)]:
            yield self._combine(sorted(wishes, key=self._priority))

    def _priority(self, wish: _Wish) -> tuple[object, ...]:
        # Without new clusters, the flips that should do no damage must come first.
        is_later = wish.expects_rejection == self._outline.can_renew
        cost = {TRAFFIC: 0, None: 2}.get(wish.event, 1)
        return (
            len(wish.notes.rounds) + cost,
            wish.event in (TRAFFIC, None),
            is_later,
            name_of(wish.notes.place),
        )

    def _round(self, event: Provoke | None) -> Round:
        return Round(
            event=event,
            needs_new_cluster=self._notebook.is_spoiled,
            is_cluster_pristine=self._notebook.is_pristine,
        )

    # -- one place ---------------------------------------------------------------------------------

    def _wishes(self) -> Iterator[_Wish]:
        for notes in self.selected():
            wish = self._wish_of(notes)
            notes.is_finished = wish is None
            if wish is not None and len(notes.rounds) >= MAX_ROUNDS:
                notes.why_skipped = f"{MAX_ROUNDS} trials were not enough"
            elif wish is not None:
                yield wish

    def _wish_of(self, notes: PlaceNotes) -> _Wish | None:
        is_proven = any(attempt.proof for attempt in notes.judged)
        if is_proven or not (notes.samples or notes.rot):
            return None
        event = self._choose_event(notes)
        if event is None and notes.rot is None:
            return None
        suspects = [one for one in notes.last_round if one.trouble and one.why]
        if any(one.needs_new_cluster for one in suspects) and not self._outline.can_renew:
            return None
        if suspects:
            spots = {attempt.shot.spot for attempt in suspects}
            shots = [shot for shot in self._propose(notes) if shot.spot in spots]
        else:
            shots = self._choose_shots(notes, event)
        is_one_message = isinstance(notes.place, MessagePlace) and not notes.place.is_unknown
        have_collided = any(notes.place in attempt.rivals for attempt in notes.last_round)
        limit = SHOTS_PER_ROUND if is_one_message and not have_collided else 1
        return _Wish(notes, event, shots[:limit]) if shots else None

    def _choose_event(self, notes: PlaceNotes) -> Provoke | None:
        """Return the cheapest event that brings a place's messages, and has failed least often."""
        failures = Counter(attempts[0].event for attempts in notes.rounds if _all_missed(attempts))
        harmful = self._notebook.harmful_events
        events = [
            event for event in self._events if notes.sightings[event] and event not in harmful
        ]
        tries = min(notes.sightings.total(), max(MAX_TRIES, len(events)))
        if not events or failures.total() >= tries:
            return None
        # A single message may have come by chance.
        return min(events, key=lambda event: (failures[event], notes.sightings[event] == 1))

    def _choose_shots(self, notes: PlaceNotes, event: Provoke | None) -> list[Shot]:
        """Return new spots first. A checksum must show in all of them, and in enough flips."""
        judged = Counter(attempt.shot.spot for attempt in notes.judged)
        in_vain = Counter(
            attempt.shot.spot
            for attempts in notes.rounds
            for attempt in _had_their_chance(attempts)
            if attempt.ending is not Ending.JUDGED and attempt.event == event
        )
        shots = [shot for shot in self._propose(notes) if in_vain[shot.spot] < MAX_TRIES]
        new_spots = [shot for shot in shots if not judged[shot.spot]]
        if not may_be_protected(notes.judged):
            if any(attempt.is_unreadable or attempt.trouble for attempt in notes.judged):
                return []
            fruitful_rounds = sum(not _all_missed(attempts) for attempts in notes.rounds)
            # The data may have been in a copy that nobody needed.
            data = [shot for shot in shots if shot.content is Content.ARBITRARY]
            limit = MAX_TRIES if notes.rot is None else MIN_FLIPS
            return (new_spots or data) if fruitful_rounds < limit else []
        if not notes.judged and not notes.shows_checksum:
            return shots
        aimed_at = {attempt.shot.spot for attempt in notes.attempts}
        is_slow = event in self._outline.restarts
        due = [one for one in new_spots if not (one.is_rare or (is_slow and one.spot in aimed_at))]
        if not due and has_enough_flips(notes):
            return []
        return sorted(shots, key=lambda shot: (shot.is_rare, judged[shot.spot]))

    def _propose(self, notes: PlaceNotes) -> list[Shot]:
        place = notes.place
        if isinstance(place, MessagePlace):
            return propose_shots(place, notes.samples, self._outline, self._fired)
        assert notes.rot is not None, "a file is only known by its data"
        fault = msgspec.structs.replace(notes.rot, bit=len(notes.rounds) % 3)  # a digit stays one
        return [Shot(place=place, spot="the stored data", fault=fault, content=Content.ARBITRARY)]

    # -- one round ---------------------------------------------------------------------------------

    def _combine(self, wishes: Sequence[_Wish]) -> Round:
        """Return a round for the first wish, and for all others that fit in."""
        chosen: list[_Wish] = []
        shots: list[Shot] = []
        for wish in wishes:
            if all(_get_along(wish, other) for other in chosen):
                chosen.append(wish)
                shots += self._fire(_without_counters_of(shots, wish))
        round = self._round(chosen[0].event)
        needs_new = any(attempt.needs_new_cluster for attempt in chosen[0].notes.last_round)
        is_patient = round.event == TRAFFIC and any(wish.is_overdue for wish in chosen)
        return replace(
            round,
            shots=shots,
            patience_s=LONG_PATIENCE_S if is_patient else PATIENCE_S,
            needs_new_cluster=round.needs_new_cluster
            or (needs_new and not round.is_cluster_pristine),
        )

    def _fire(self, wish: _Wish) -> Iterator[Shot]:
        """Yield a wish's shots with new wrong values, each for a message of its own."""
        spots = {shot.spot for shot in wish.shots}
        shots = [shot for shot in self._propose(wish.notes) if shot.spot in spots]
        # Flips at decoded values take the first messages, one each.
        ordinals = itertools.count(sum(not _is_at_field(shot) for shot in shots))
        for shot in shots:
            self._fired[shot.spot] += 1
            fault = msgspec.structs.replace(shot.fault, control=self._is_control)
            if isinstance(fault, Flip) and isinstance(fault.aim, FieldAim):
                aim = msgspec.structs.replace(fault.aim, ordinal=next(ordinals))
                fault = msgspec.structs.replace(fault, aim=aim)
            yield replace(shot, fault=fault)


def _is_at_field(shot: Shot) -> bool:
    return isinstance(shot.fault, Flip) and isinstance(shot.fault.aim, FieldAim)


def _get_along(wish: _Wish, other: _Wish) -> bool:
    """Return whether the evidence of two places could be told apart in one round."""
    if wish.event != other.event or wish.goes_alone or other.goes_alone:
        return False
    is_rival = wish.notes.place in other.notes.rivals
    return not is_rival and wish.expects_rejection == other.expects_rejection


def _without_counters_of(taken: Sequence[Shot], wish: _Wish) -> _Wish:
    """Flip each counter only once in a round, since the larger value would hide the smaller."""
    if wish.expects_rejection:
        return wish
    counters = {shot.spot for shot in taken if _is_at_field(shot)}
    return replace(wish, shots=[shot for shot in wish.shots if shot.spot not in counters])


def _all_missed(attempts: Sequence[Attempt]) -> bool:
    return all(attempt.ending is Ending.MISSED for attempt in attempts)


def _had_their_chance(attempts: Sequence[Attempt]) -> list[Attempt]:
    """Leave out the shots from which others may have taken the only messages, or the evidence."""
    if _all_missed(attempts):
        return list(attempts)
    return [one for one in attempts if one.ending is not Ending.MISSED and not one.rivals]
