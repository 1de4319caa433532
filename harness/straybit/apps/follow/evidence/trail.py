"""Where a wrong value turned up after a flip, and where the right one went on.

This module does no I/O.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from functools import cached_property

from straybit.apps.follow.evidence.memory import RunMemory
from straybit.apps.follow.model import RunObservation
from straybit.apps.follow.route.aims import LeafAim
from straybit.apps.follow.route.kinds import MessageKind, kind_of
from straybit.apps.follow.route.onward import OnwardPlaces
from straybit.apps.follow.route.places import UNKNOWN, Place, PlaceKey
from straybit.apps.follow.route.requests import (
    has_same_target,
    is_lasting_write,
    is_lookup,
    is_removal,
    only_selects,
)
from straybit.apps.follow.route.value import (
    MIN_DISTINCTIVE_LENGTH,
    VaryingValue,
    carries,
    count_in_text,
    find_matches,
    find_outside_leaves,
)
from straybit.engine.capture.message_names import general_name
from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.engine.capture.replies import error_in, refusal_in, status_of
from straybit.engine.capture.run_index import is_rolled_back, replies_to
from straybit.targets.compose.network.traffic import TEST, ends_of
from straybit_faults.values.layers import is_compression
from straybit_faults.wire import Direction


class Fate(Enum):
    """What a service did where it usually passes the value on."""

    UNKNOWN = auto()
    """It never passes the value on visibly."""
    STOPPED = auto()
    """At least one of its usual messages or states lacked the value."""
    RIGHT = auto()
    """All of them had the right value."""
    WRONG = auto()


@dataclass(frozen=True, kw_only=True, eq=False)
class Carrier:
    """A message with the wrong value.

    `place` is None if the value does not stand there in baseline runs.
    `end` says why the damage is done once this message has arrived; empty if it is not.
    `is_packed` means that the value is in compressed data.
    """

    message: CapturedMessage
    place: Place | None
    end: str = ""
    is_packed: bool = False

    @property
    def sender(self) -> str:
        """The service that sent the message."""
        return ends_of(self.message)[0]

    @property
    def receiver(self) -> str:
        """The service that received the message."""
        return ends_of(self.message)[1]


@dataclass(frozen=True, kw_only=True)
class Trail:
    """The way of a wrong value through one run.

    `carriers` begins with the flipped message.
    The later places of the route had the `right` value, or the wrong one, or were `missing`.
    Of those, the `unasked` ones may only be missing because the test ended early.
    `states` has the fate of the value in each state that usually shows it, or gained the wrong one.
    `is_fresh` is false if the wrong value was in the traffic or in a state before the flip.
    """

    carriers: tuple[Carrier, ...]
    right: tuple[Place, ...]
    missing: tuple[Place, ...]
    unasked: tuple[Place, ...]
    states: dict[str, Fate]
    is_fresh: bool

    @property
    def holders(self) -> list[str]:
        """The services that got the wrong value, in the order in which they first did."""
        receivers = (carrier.receiver for carrier in self.carriers if carrier.place is not None)
        return list(dict.fromkeys(receivers))

    @property
    def stores(self) -> tuple[str, ...]:
        """The services whose state has the wrong value, or from which nobody reads it back."""
        names = [service for service, fate in self.states.items() if fate is Fate.WRONG]
        for write in self.carriers:
            reads = (one.message for one in self.carriers if one.sender == write.receiver)
            is_read = any(has_same_target(read, write.message) for read in reads)
            if write.end and is_lasting_write(write.message) and not is_read:
                names.append(write.receiver)
        return tuple(dict.fromkeys(names))

    def fate_at(self, service: str) -> Fate:
        """Return what a service did with the value."""
        fates = {self.states.get(service, Fate.UNKNOWN)}
        if any(one.place is not None and one.sender == service for one in self.carriers[1:]):
            fates.add(Fate.WRONG)
        if any(place.sender == service and place not in self.unasked for place in self.missing):
            fates.add(Fate.STOPPED)
        if any(place.sender == service for place in self.right):
            fates.add(Fate.RIGHT)
        return next(
            (fate for fate in (Fate.WRONG, Fate.STOPPED, Fate.RIGHT) if fate in fates), Fate.UNKNOWN
        )


@dataclass(frozen=True, kw_only=True)
class TrailFinder:
    """Finds the trail in a `run` in which `flipped`, the message of `place`, was changed.

    The value is `right` in this run, and became `wrong`. That is empty if it is not known.
    """

    memory: RunMemory
    route: Sequence[Place]
    place: Place
    run: RunObservation
    flipped: CapturedMessage
    right: str
    wrong: str

    def find(self) -> Trail:
        """Return the trail."""
        is_fresh = not self.wrong or not self.memory.is_left_over(self.wrong)
        later = [
            message
            for message in self.run.messages
            if message.at >= self.flipped.at and message is not self.flipped
        ]
        found = list(self._with_wrong_value(later, self.run, is_fresh=is_fresh))
        wrong_keys = {key for key, _, _ in found}
        # If one copy is flipped, the others on the same hop stay right.
        expected = {
            place.key: place
            for place in reversed(self.route)
            if self._is_downstream(place) and place.key not in wrong_keys
        }
        right = [place for place in reversed(expected.values()) if self._is_right(place, later)]
        missing = [place for place in reversed(expected.values()) if place not in right]

        first = self._carrier(self.flipped, self.place, _is_packed(self.place.spelling), right)
        carriers = [first, *self._carriers(found, right, self.run)]
        return Trail(
            carriers=tuple(carriers),
            right=tuple(right),
            missing=tuple(place for place in missing if place.is_regular),
            unasked=tuple(place for place in missing if not self._was_due(place, carriers, later)),
            states=self._fates_in_states(),
            is_fresh=is_fresh,
        )

    def find_later(self, run: RunObservation, messages: Sequence[CapturedMessage]) -> list[Carrier]:
        """Return those messages of a later run that had the wrong value. It must be fresh."""
        found = self._with_wrong_value(messages, run, is_fresh=True)
        return list(self._carriers(found, (), run))

    def was_replaced(self, carrier: Carrier, trail: Trail) -> bool:
        """Return whether its receiver answered this very message with the right value."""
        if carrier.place is None:
            return False
        if trail.states.get(carrier.receiver) is Fate.RIGHT:
            return True
        consequences = {place.key for place in self._onward.caused_by(carrier.place)}
        return any(place.key in consequences for place in trail.right)

    @cached_property
    def _onward(self) -> OnwardPlaces:
        return OnwardPlaces(self.route, self.memory.baseline.messages)

    def _was_due(
        self, place: Place, carriers: Sequence[Carrier], later: Sequence[CapturedMessage]
    ) -> bool:
        """Return whether a message should have come, even if the test has ended early."""
        if self.run.failure is None:
            return True
        if place.sent.direction is Direction.DOWN:
            link, _, _, identity = place.kind
            asked = {(sent.link, kind_of(sent).identity) for sent in (self.flipped, *later)}
            return (link, identity) in asked
        # After the flip of a witness, the right value takes the way that the wrong one does.
        arrivals = [carrier.place for carrier in carriers] if self.wrong else self.route
        causes = (one for one in arrivals if one is not None and one.receiver == place.sender)
        return any(place.key == due.key for one in causes for due in self._onward.caused_by(one))

    def _is_downstream(self, place: Place) -> bool:
        is_later = place.sent.at > self.place.sent.at and place.key != self.place.key
        return is_later and place.spelling != UNKNOWN and not is_removal(place.sent)

    # -- the wrong value ---------------------------------------------------------------------------

    def _with_wrong_value(
        self, messages: Sequence[CapturedMessage], run: RunObservation, *, is_fresh: bool
    ) -> Iterator[tuple[PlaceKey, CapturedMessage, bool]]:
        """Yield the key of each place that has the wrong value, its message, and `is_packed`."""
        if not self.wrong:
            return
        found = [
            (key, message, is_packed)
            for message in messages
            if not (is_setup(message) or error_in(message) or is_removal(message))
            for key, is_packed in dict(self._keys_in(message)).items()
        ]
        if is_fresh:
            yield from found
            return
        # Lists still have the rows that earlier flips left, so only an increase counts.
        now = self._count_per_answer(run.messages)
        for key, message, is_packed in found:
            before = self._count_per_answer(self.memory.latest.get(key[0], ()))
            if now[key] > before[key]:
                yield key, message, is_packed

    def _keys_in(self, message: CapturedMessage) -> Iterator[tuple[PlaceKey, bool]]:
        kind = self._kind_of(message)
        for match in find_matches(self.wrong, message):
            is_packed = any(is_compression(step.layer) for step in match.leaf.steps)
            yield (kind, match.whole.path), is_packed
        for _ in find_outside_leaves(self.wrong, message):
            yield (kind, ""), False

    def _kind_of(self, message: CapturedMessage) -> MessageKind:
        """Return the kind that a message would have with the right value in its name."""
        identity = message.identity.replace(self.wrong, self.right)
        return kind_of(message)._replace(identity=general_name(identity))

    def _count_per_answer(self, messages: Iterable[CapturedMessage]) -> Counter[PlaceKey]:
        """Count the places of the wrong value. Of several answers, take the fullest."""
        requests: Counter[tuple[str, int]] = Counter()
        counts: dict[object, Counter[PlaceKey]] = defaultdict(Counter)
        for message in messages:
            connection = (message.link, message.connection)
            answer: object = (connection, requests[connection])
            if message.direction is Direction.UP:
                requests[connection] += 1
                answer = None
            counts[answer].update(key for key, _ in self._keys_in(message))
        highest: Counter[PlaceKey] = Counter()
        for count in counts.values():
            highest |= count
        return highest

    def _carriers(
        self,
        found: Iterable[tuple[PlaceKey, CapturedMessage, bool]],
        right: Sequence[Place],
        run: RunObservation,
    ) -> Iterator[Carrier]:
        for key, message, is_packed in found:
            place = self._place_with(key)
            is_new_kind = key[0] not in self.memory.baseline.kinds
            is_distinctive = len(self.wrong) >= MIN_DISTINCTIVE_LENGTH or is_new_kind
            if place is not None or (is_distinctive and not refusal_in(message)):
                yield self._carrier(message, place, is_packed, right, run)

    def _place_with(self, key: PlaceKey) -> Place | None:
        """Return a place on the hop with this key; if possible, one after the flipped message."""
        places = [place for place in self.route if place.key == key]
        later = [place for place in places if place.sent.at > self.place.sent.at]
        return next(iter(later or places), None)

    def _carrier(
        self,
        message: CapturedMessage,
        place: Place | None,
        is_packed: bool,
        right: Sequence[Place],
        run: RunObservation | None = None,
    ) -> Carrier:
        end = self._end_in(message, place, right, (run or self.run).messages)
        return Carrier(message=message, place=place, end=end, is_packed=is_packed)

    def _end_in(
        self,
        message: CapturedMessage,
        place: Place | None,
        right: Sequence[Place],
        run: Sequence[CapturedMessage],
    ) -> str:
        """Return why the damage is done once a message with the wrong value has arrived."""
        receiver = ends_of(message)[1]
        if receiver == TEST:
            return "the test got it"
        replies = replies_to(message, run)
        if any(map(refusal_in, replies)):
            return ""
        if is_lasting_write(message):
            is_kept = not is_rolled_back(message, run) and not _is_overwritten(message, right)
            return f"{receiver} acknowledged the write" if replies and is_kept else ""

        is_query = only_selects(message)
        is_echoed = bool(self.wrong) and any(carries(reply, self.wrong) for reply in replies)
        if not is_query and place is not None and self._goes_on(place, is_echoed=is_echoed):
            return ""
        if message is not self.flipped:
            return f"{receiver} got it"
        # The route ends here, so only the answer to the flipped message itself can tell.
        usual_replies = replies_to(self.place.sent, self.memory.baseline.messages)
        is_acknowledged = bool(replies) and status_of(replies) == status_of(usual_replies)
        is_stored = is_acknowledged and not is_query and not is_lookup(message)
        return f"{receiver} acknowledged the write" if is_stored else ""

    def _goes_on(self, place: Place, *, is_echoed: bool) -> bool:
        """Return whether baseline runs show what the receiver does with the value in this place."""
        state = self.memory.baseline.observations[-1].states.get(place.receiver, "")
        if count_in_text(place.text, state):
            return True
        onward = self._onward.after(place)
        if is_echoed:  # a service that only confirms the wrong value has kept it
            onward = [other for other in onward if other.receiver != place.sender]
        return bool(onward)

    # -- the right value ---------------------------------------------------------------------------

    def _is_right(self, place: Place, later: Sequence[CapturedMessage]) -> bool:
        same_kind = [message for message in later if kind_of(message) == place.kind]
        if not isinstance(place.aim, LeafAim):
            return any(carries(message, self.right) for message in same_kind)
        paths = {one.whole.path for sent in same_kind for one in find_matches(self.right, sent)}
        if place.path not in paths:
            return False
        is_unique = isinstance(place.value, VaryingValue)
        return is_unique or place.aim.finds_new(same_kind, self.memory.latest[place.kind])

    def _fates_in_states(self) -> dict[str, Fate]:
        baseline = self.memory.baseline
        earlier, last = (run.states for run in baseline.observations[-2:])
        before = self.memory.clean.states if baseline.is_reset else self.memory.states
        fates = {}
        for service, state in self.run.states.items():
            usual = count_in_text(self.place.text, last[service])
            grows = usual > count_in_text(self.place.text, earlier[service])
            old = count_in_text(self.right, before[service]) if grows else 0
            if count_in_text(self.wrong, state) > count_in_text(self.wrong, before[service]):
                fates[service] = Fate.WRONG
            elif usual and count_in_text(self.right, state) <= old:
                fates[service] = Fate.STOPPED
            elif grows:  # a value that is always there may be that of a catalogue
                fates[service] = Fate.RIGHT
        return fates


def _is_packed(spelling: str) -> bool:
    return any(map(is_compression, spelling.split(", ")))


def _is_overwritten(write: CapturedMessage, right: Iterable[Place]) -> bool:
    """Return whether a later command of another sort wrote the right value to the same target."""
    return any(
        is_lasting_write(place.sent)
        and place.sent.link == write.link
        and has_same_target(place.sent, write)
        and place.sent.operation.replaces
        and place.kind != kind_of(write)
        for place in right
    )
