"""How services reacted to the flips in one place, which are compared with each other.

A sign counts if two flips show it. A field that differs for each wrong value is computed from it.
One that changes in the same way for all may be a reaction.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from straybit.apps.follow.evidence.findings import FlipFindings
from straybit.apps.follow.evidence.signs import Normaliser, Sign, SignType
from straybit.apps.follow.evidence.trail import Carrier, Fate
from straybit.apps.follow.route.kinds import Spot
from straybit.apps.follow.route.requests import (
    has_same_target,
    is_to_database,
    refused_request,
)
from straybit.apps.follow.words import CANNOT_UNPACK
from straybit.engine.capture.messages import CapturedMessage
from straybit.quoting.complaints import SERVICE_LOGS, names_a_check
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.values import is_text
from straybit_faults.wire import Direction

MIN_REPETITIONS = 2
"""Number of flips that must show a log line or a change. A single one may be a coincidence."""

_CERTAIN = (SignType.EXIT, SignType.REFUSAL, SignType.FAILURE)
"""Signs that need no repetition, and show by themselves that the value was refused."""


@dataclass(frozen=True)
class Reaction:
    """How a service that got the wrong value reacted. `words` quotes the clearest sign.

    `has_answered_with_errors` means that each request for which it got the value ended in an error.
    """

    service: str
    signs: frozenset[Sign]
    words: str
    fate: Fate
    has_answered_with_errors: bool = False

    @property
    def is_refusal(self) -> bool:
        """Whether the service did not go on as usual."""
        is_certain = any(sign.type in _CERTAIN for sign in self.signs)
        return self.fate is Fate.STOPPED or is_certain or self.has_answered_with_errors

    @property
    def stops_the_value(self) -> bool:
        """Whether the wrong value is known to have gone no further."""
        return self.fate is not Fate.WRONG and (self.is_refusal or self.fate is Fate.RIGHT)


class PlaceFlips:
    """The `flips` in one place. `sign_counts` says how many of them show each sign."""

    def __init__(self, flips: Sequence[FlipFindings]) -> None:
        self.flips = flips
        self.sign_counts = Counter(sign for flip in flips for sign in signs_of(flip))
        self._contents: dict[Spot | str, set[bytes]] = defaultdict(set)
        for flip in flips:
            for spot, data in flip.changes.items():
                self._contents[spot].add(data)
            for service, data in flip.changed_states.items():
                self._contents[service].add(data)

    def varies(self, spot: Spot | str) -> bool:
        """Return whether flips left different contents in a field, or in a service's state."""
        return len(self._contents[spot]) >= MIN_REPETITIONS

    def is_computed(self, spot: Spot | str) -> bool:
        """Like `varies`, but without the texts of errors, which may only quote a checksum."""
        results = [data for data in self._contents[spot] if not _is_error_text(data)]
        return len(results) >= MIN_REPETITIONS

    def computed_spots(self, flip: FlipFindings) -> list[Spot]:
        """Return the fields that a flip changed, and that are computed from the value."""
        return [spot for spot in flip.changes if self.is_computed(spot)]

    def confirmed_signs(self, flip: FlipFindings) -> dict[Sign, str]:
        """Return those signs after a flip that are no coincidence, with the words to quote."""
        confirmed = {}
        for sign, words in signs_of(flip).items():
            is_repeated = self.sign_counts[sign] >= MIN_REPETITIONS
            is_routine = flip.memory.comes_without_flip(sign)
            if sign.type in _CERTAIN or (is_repeated and not is_routine):
                confirmed[sign] = words
        return confirmed

    def reaction_to(self, flip: FlipFindings) -> Reaction | None:
        """Return the reaction of the last service that got the wrong value and reacted."""
        signs = self.confirmed_signs(flip)
        if not _may_be_a_check(flip):
            signs = {sign: signs[sign] for sign in signs if sign.type is not SignType.FAILURE}

        for service in reversed(flip.trail.holders):
            own = frozenset(sign for sign in signs if sign.service == service)
            fate = flip.trail.fate_at(service)
            is_only_other_content = all(sign.type >= SignType.REQUEST for sign in own)
            if not own or (is_only_other_content and fate in (Fate.WRONG, Fate.UNKNOWN)):
                continue
            has_new_error = any(sign.type is SignType.ERROR_REPLY for sign in own)
            has_refused = has_new_error and _ends_in_errors(flip, service)
            return Reaction(service, own, signs[_clearest(own)], fate, has_refused)
        return None


def signs_of(flip: FlipFindings) -> dict[Sign, str]:
    """Return the signs after a flip, including the changed fields of requests."""
    signs = dict(flip.signs)
    for spot, data in flip.changes.items():
        if spot.kind.direction is not Direction.UP:
            continue
        text = data.decode(errors="replace")
        if _is_error_text(data):
            text = Normaliser()(text)
        sign = Sign(spot.kind.sender, SignType.CHANGE, f"{spot.kind.link} {spot} {text}")
        signs[sign] = f"sent another {spot}"
    return signs


def _is_error_text(data: bytes) -> bool:
    return is_text(data) and SERVICE_LOGS.words.search(data.decode(errors="replace")) is not None


def _clearest(signs: Iterable[Sign]) -> Sign:
    """Return the sign to quote. Of several log lines, prefer one that names a failed check."""
    return min(signs, key=lambda sign: (sign.type, not names_a_check(sign.text), sign.text))


def reacts_alike(witness: FlipFindings, reaction: Reaction) -> bool:
    """Return whether a service treated a damaged checksum as it treats a wrong value."""
    signs = signs_of(witness)
    complaints = {
        sign for sign in signs if sign.service == reaction.service and sign.type <= SignType.REFUSAL
    }
    if not complaints <= reaction.signs <= signs.keys():
        return False
    if reaction.service == TEST:
        return True
    # The right value is no evidence of a repair here, so only compare whether it was stopped.
    is_stopped = witness.trail.fate_at(reaction.service) is Fate.STOPPED
    return is_stopped == (reaction.fate is Fate.STOPPED)


# -- refusals --------------------------------------------------------------------------------------


def way_to(service: str, carriers: Sequence[Carrier]) -> set[Carrier]:
    """Return the messages that only took the wrong value to a service."""
    way = {one for one in carriers if one.receiver == service and not _is_accepted(one)}
    way -= {one for one in way if _is_echo(one, carriers)}
    for carrier in reversed(carriers):
        onward = [other.message for other in way if other.sender == carrier.receiver]
        has_passed_it_on = carrier.sender == service and carrier is not carriers[0]
        if not onward or has_passed_it_on:
            continue
        arrivals = [one for one in carriers if one.receiver == carrier.receiver]
        if is_to_database(carrier.message) and len(arrivals) > 1:
            # Of several writes to one database, those that the service does not read stay wrong.
            is_on_the_way = any(has_same_target(read, carrier.message) for read in onward)
        else:
            # The test reads back what it has sent, so the value passes a service twice.
            is_read_back = service == TEST and _is_read_for(carrier, onward)
            is_on_the_way = carrier is arrivals[0] or is_read_back
        if is_on_the_way:
            way.add(carrier)
    return way


def _is_read_for(carrier: Carrier, onward: Sequence[CapturedMessage]) -> bool:
    """Return whether a message is a reply that came before a service's own answer."""
    answers = (message for message in onward if message.direction is Direction.DOWN)
    is_reply = carrier.message.direction is Direction.DOWN
    return is_reply and any(answer.at > carrier.message.at for answer in answers)


def _ends_in_errors(flip: FlipFindings, service: str) -> bool:
    """Return whether a service refused each request with which, or for which, it got the value."""
    arrivals = (one.message for one in flip.trail.carriers if one.receiver == service)
    return all(refused_request(message, flip.run.messages) for message in arrivals)


def _is_echo(reply: Carrier, carriers: Sequence[Carrier]) -> bool:
    """Return whether a message answers a request that had the wrong value itself."""
    name = (reply.message.link, reply.message.identity)
    return reply.message.direction is Direction.DOWN and any(
        one.message.direction is Direction.UP and (one.message.link, one.message.identity) == name
        for one in carriers
    )


def _is_accepted(carrier: Carrier) -> bool:
    return bool(carrier.end) and carrier.message.direction is Direction.UP


# -- the test's command ----------------------------------------------------------------------------


def quotes_wrong_value(flip: FlipFindings) -> bool:
    """Return whether the test's failure quotes the wrong value."""
    failure, wrong = flip.run.failure, flip.finder.wrong
    return failure is not None and bool(wrong) and wrong in failure.what


def _may_be_a_check(flip: FlipFindings) -> bool:
    """Return whether the command failed because of a check in it, not of a comparison."""
    failure = flip.run.failure
    if failure is None:
        return False
    if flip.receipt.refused_by:
        return CANNOT_UNPACK.search(failure.what) is not None
    return failure.notices and names_a_check(failure.what)


def may_be_dropped_in_command(flip: FlipFindings) -> bool:
    """Return whether the test failed without showing that it got the wrong value itself."""
    is_hosted = flip.memory.baseline.hosts_application
    went_to_command = all(carrier.receiver == TEST for carrier in flip.trail.carriers)
    is_comparison = flip.run.failure is not None and not flip.run.failure.notices
    return is_hosted and went_to_command and is_comparison and not quotes_wrong_value(flip)
