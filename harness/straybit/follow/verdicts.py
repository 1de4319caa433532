"""The verdict on each flip in one place, from its findings.

Theory of operation.
A verdict needs evidence, and the rules are tried in this order:

1. A *hole* needs the wrong value at an *end*: acknowledged by a store, in a state, or at the test.
   A complaint does not undo that.
2. *Noticed* needs a service that reacted and stopped or repaired the value, and a *witness*:
   a checksum whose flip causes the same reaction while the value is right.
   Then the value may have passed through stores on its way to that service.
3. *Harmless* needs the right value in everything that follows.
4. Anything else has no verdict.

The flips of a place are judged together. A sign counts if two flips show it. A field that differs
for each wrong value is computed from it; one that changes in the same way for all is a reaction.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

import msgspec

from straybit.capture.messages import CapturedMessage
from straybit.follow.doubts import doubt_about_check, doubt_about_harmless
from straybit.follow.findings import FlipFindings
from straybit.follow.hops import LOGGED_BUT_USED, NO_COMPLAINT, FlipVerdict, HopVerdict
from straybit.follow.places import UNKNOWN, Place
from straybit.follow.requests import has_same_target, is_to_database, refused_request
from straybit.follow.route import Spot, kind_of, sender_of
from straybit.follow.signs import Normaliser, Sign, SignType
from straybit.follow.trail import Carrier, Fate
from straybit.quoting import gate
from straybit.quoting.complaints import COMMAND_ERRORS, SERVICE_LOGS, names_a_check
from straybit.targets.compose.traffic import TEST, link_ends
from straybit_faults.wire import Direction

MIN_REPETITIONS = 2
"""Number of flips that must show a log line or a change. A single one may be a coincidence."""

_CERTAIN = (SignType.EXIT, SignType.REFUSAL, SignType.FAILURE)
"""Signs that need no repetition, and show by themselves that the value was refused."""

_CANNOT_UNPACK = re.compile(r"\bcrc|gzip|zlib|zstd|brotli|inflat|decompress|data check", re.I)
"""Words with which libraries refuse damaged compressed data."""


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


class PlaceVerdicts:
    """Judges the flips in one place. `witness` describes the check that refuses them, if any."""

    def __init__(self, flips: Sequence[FlipFindings], witness: str = "") -> None:
        self._witness = witness
        self._flip_count = len(flips)
        self._sign_counts = Counter(sign for flip in flips for sign in signs_of(flip))
        self._contents: dict[Spot | str, set[bytes]] = defaultdict(set)
        for flip in flips:
            for spot, data in flip.changes.items():
                self._add_content(spot, data)
            for service, data in flip.changed_states.items():
                self._add_content(service, data)

    def _add_content(self, spot: Spot | str, data: bytes) -> None:
        # The text of an error may differ with each flip, too.
        if not SERVICE_LOGS.words.search(data.decode(errors="replace")):
            self._contents[spot].add(data)

    def computed_spots(self, flip: FlipFindings) -> list[Spot]:
        """Return the fields that a flip changed, and that are computed from the value."""
        return [spot for spot in flip.changes if self._is_computed(spot)]

    def _is_computed(self, spot: Spot | str) -> bool:
        return len(self._contents[spot]) >= MIN_REPETITIONS

    def reaction_to(self, flip: FlipFindings) -> Reaction | None:
        """Return the reaction of the last service that got the wrong value and reacted."""
        signs = {sign: words for sign, words in signs_of(flip).items() if self._counts(flip, sign)}
        for service in reversed(flip.trail.holders):
            own = {sign: words for sign, words in signs.items() if sign.service == service}
            if service == TEST and not _may_be_a_check(flip):
                own = {sign: own[sign] for sign in own if sign.type is not SignType.FAILURE}
            fate = flip.trail.fate_at(service)
            is_only_other_content = all(sign.type >= SignType.REQUEST for sign in own)
            if own and not (is_only_other_content and fate in (Fate.WRONG, Fate.UNKNOWN)):
                has_new_error = any(sign.type is SignType.ERROR_REPLY for sign in own)
                has_refused = has_new_error and _ends_in_errors(flip, service)
                return Reaction(service, frozenset(own), own[_clearest(own)], fate, has_refused)
        return None

    def _counts(self, flip: FlipFindings, sign: Sign) -> bool:
        if sign.type in _CERTAIN:
            return True
        is_repeated = self._sign_counts[sign] >= MIN_REPETITIONS
        return is_repeated and not flip.finder.history.comes_without_flip(sign)

    def judge(self, flip: FlipFindings) -> FlipVerdict:
        """Return the verdict on one flip."""
        reaction = self.reaction_to(flip)
        witness = self._witness or _check_of_the_format(flip)
        check = reaction if reaction and witness and reaction.stops_the_value else None
        ends = list(self._ends(flip, check))
        if ends and not _doubt_about_the_test(flip, reaction):
            hole = self._hole(flip, ends)
            return msgspec.structs.replace(hole, stored_in=flip.trail.stores)
        if check is not None:
            way = _way_to(check.service, flip.trail.carriers)
            doubt = doubt_about_check(flip, check.service, way, is_refusal=check.is_refusal)
            if doubt := doubt or self._decision_by_value(flip):
                reason = f'{check.service} reacted ("{check.words}"), but {doubt}'
                return _verdict(flip, HopVerdict.UNSEEN, reason, _describe_reaction(flip, check))
            evidence = (*_describe_reaction(flip, check), witness)
            return _verdict(flip, HopVerdict.NOTICED, check.words, evidence, by=check.service)

        if reaction is not None:
            return _unproven(flip, reaction)
        if doubt := _doubt_about_the_test(flip, reaction) or doubt_about_harmless(flip):
            return _verdict(flip, HopVerdict.UNSEEN, doubt, ())
        return _harmless(flip)

    def _decision_by_value(self, flip: FlipFindings) -> str:
        """Describe a request that only some wrong values cause. A refusal is the same for all."""
        for sign, words in flip.signs.items():
            is_own_request = sign.type is SignType.REQUEST and sign.service in flip.trail.holders
            is_new = not flip.finder.history.usual_signs[sign] and sign.service != TEST
            is_selective = self._sign_counts[sign] < self._flip_count
            if is_own_request and is_new and is_selective and self._counts(flip, sign):
                return f"{sign.service} {words} only for some wrong values"
        return ""

    def _ends(self, flip: FlipFindings, check: Reaction | None) -> Iterator[str]:
        """Describe each end that the wrong value reached, apart from its way to `check`."""
        trail = flip.trail
        on_the_way = set() if check is None else _way_to(check.service, trail.carriers)
        is_route_broken = bool(trail.missing) or check is not None
        carrying_kinds = {place.kind for place in flip.finder.route}
        for carrier in trail.carriers:
            # A service that leaves the usual route may only put the damage aside, or report it.
            is_unusual = carrier.place is None and kind_of(carrier.message) not in carrying_kinds
            is_last_word = carrier.sender == trail.holders[-1] or carrier.receiver == TEST
            is_aside = is_unusual and is_route_broken and is_last_word
            is_unopened = bool(flip.receipt.refused_by) and carrier.is_packed
            is_unpacked_by_test = carrier.receiver == TEST and _names_value(flip)
            if not carrier.end or is_aside or carrier in on_the_way or flip.receipt.control:
                continue
            if not is_unopened or is_unpacked_by_test:
                yield f"{_describe_carrier(carrier)} had {flip.shown}; {carrier.end}"
        for service, fate in trail.states.items():
            if fate is Fate.WRONG:
                yield f"the state of {service} has {flip.shown}"
            elif service in flip.changed_states and self._is_computed(service):
                yield f"the state of {service} differs with each wrong value"
        carried = {kind_of(carrier.message) for carrier in trail.carriers}
        own_spots = {(place.kind, f"{place.path} ") for place in flip.finder.route}
        described = set()
        for spot in self.computed_spots(flip):
            kind, field = spot
            is_beside = field.endswith(" ") and spot not in own_spots and check is not None
            is_new = kind not in described and (kind not in carried or is_beside)
            if is_new and not self._leads_to(spot, check, flip):
                name = f"{field.strip()} in {kind[3]}"
                yield f"{sender_of(spot[0])} sent another {name} for each wrong value"
                described.add(kind)

    @staticmethod
    def _leads_to(spot: Spot, check: Reaction | None, flip: FlipFindings) -> bool:
        """Return whether a changed field only takes an unreadable value to its check."""
        if check is None or flip.finder.place.spelling != UNKNOWN:
            return False
        return sender_of(spot[0]) != check.service and check.service in link_ends(spot[0][0])

    def _hole(self, flip: FlipFindings, ends: Sequence[str]) -> FlipVerdict:
        evidence = list(dict.fromkeys(ends))
        reason = NO_COMPLAINT
        for sign, words in flip.signs.items():
            if sign.service not in flip.trail.holders or not self._counts(flip, sign):
                continue
            if sign.type is SignType.LOG and flip.trail.fate_at(sign.service) is not Fate.STOPPED:
                reason = LOGGED_BUT_USED
                evidence.append(f'{sign.service} logged "{words}"')
                break
            if sign.type in (SignType.LOG, SignType.EXIT, SignType.ERROR_REPLY):
                reason = f"{sign.service} complained only afterwards"
        if flip.run.failure is None:
            return _verdict(flip, HopVerdict.UNNOTICED, reason, evidence)
        failure = gate.quote(flip.run.failure.what)
        evidence.append(f"the test failed: {failure}")
        return _verdict(flip, HopVerdict.TEST, reason, evidence, by=TEST, words=failure)


def signs_of(flip: FlipFindings) -> dict[Sign, str]:
    """Return the signs after a flip, including the changed fields of requests."""
    signs = dict(flip.signs)
    for spot, data in flip.changes.items():
        (_, direction, _, identity), field = spot
        if direction is Direction.UP:
            text = data.decode(errors="replace")
            if SERVICE_LOGS.words.search(text):
                text = Normaliser()(text)
            sign = Sign(sender_of(spot[0]), SignType.CHANGE, f"{spot} {text}")
            signs[sign] = f"sent another {field.strip()} in {identity}"
    return signs


def _clearest(signs: Iterable[Sign]) -> Sign:
    """Return the sign to quote. Of several log lines, prefer one that names a failed check."""
    return min(signs, key=lambda sign: (sign.type, not names_a_check(sign.text), sign.text))


def _verdict(
    flip: FlipFindings,
    verdict: HopVerdict,
    reason: str,
    evidence: Sequence[str],
    *,
    by: str = "",
    words: str = "",
) -> FlipVerdict:
    return FlipVerdict(
        now=flip.shown,
        verdict=verdict,
        reason=reason,
        evidence=tuple(evidence),
        by=by,
        words=words or reason,
        is_refused=verdict is HopVerdict.NOTICED,
        receipt=flip.receipt,
    )


def _describe_carrier(carrier: Carrier) -> str:
    return f"{carrier.message.identity} from {carrier.sender} to {carrier.receiver}"


def _describe_place(place: Place) -> str:
    return f"{place.kind[3]} from {place.sender} to {place.receiver}"


# -- refusals --------------------------------------------------------------------------------------


def _way_to(service: str, carriers: Sequence[Carrier]) -> set[Carrier]:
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


def _check_of_the_format(flip: FlipFindings) -> str:
    check = flip.receipt.refused_by
    return f"{check} refuses this flip" if check else ""


def _describe_reaction(flip: FlipFindings, reaction: Reaction) -> tuple[str, ...]:
    service = reaction.service
    lines = [f'{service} reacted to {flip.shown}: "{reaction.words}"']
    if missing := [place for place in flip.trail.missing if place.sender == service]:
        lines.append(f"{_describe_place(missing[0])} did not have the value")
    elif right := [place for place in flip.trail.right if place.sender == service]:
        lines.append(f"{_describe_place(right[0])} had the right value")
    return tuple(lines)


def _unproven(flip: FlipFindings, reaction: Reaction) -> FlipVerdict:
    """Return the verdict on a reaction that has no witness, or that may not stop the value."""
    service, words = reaction.service, reaction.words
    is_refused = reaction.stops_the_value and reaction.is_refusal
    way = _way_to(service, flip.trail.carriers)
    doubt = doubt_about_check(flip, service, way, is_refusal=is_refused)
    if service == TEST and flip.run.failure is not None:
        reason = f'the command failed ("{words}"), which may be a check or the test itself'
    elif is_refused and doubt:
        reason = f'{service} refused it ("{words}"), but {doubt}'
    elif is_refused:
        reason = f'{service} refused it ("{words}"), perhaps by a rule of the business'
    elif reaction.stops_the_value:
        reason = f'{service} reacted ("{words}"), and went on with the right value'
    else:
        reason = f'{service} complained ("{words}"), but may still use the value; add a `state`'
    verdict = _verdict(flip, HopVerdict.UNSEEN, reason, _describe_reaction(flip, reaction))
    return msgspec.structs.replace(verdict, by=service, is_refused=is_refused and not doubt)


# -- the test's command ----------------------------------------------------------------------------


def _names_value(flip: FlipFindings) -> bool:
    """Return whether the test's failure quotes the wrong value."""
    failure, wrong = flip.run.failure, flip.finder.wrong
    return failure is not None and bool(wrong) and wrong in failure.what


def _may_be_a_check(flip: FlipFindings) -> bool:
    """Return whether the command failed because of a check in it, not of a comparison."""
    failure = flip.run.failure
    if failure is None:
        return False
    if flip.receipt.refused_by:
        return _CANNOT_UNPACK.search(failure.what) is not None
    return failure.notices and names_a_check(failure.what)


def may_be_dropped_in_command(flip: FlipFindings) -> bool:
    """Return whether the test failed without showing that it got the wrong value itself."""
    is_hosted = flip.finder.history.baseline.hosts_application
    went_to_command = all(carrier.receiver == TEST for carrier in flip.trail.carriers)
    is_comparison = flip.run.failure is not None and not flip.run.failure.notices
    return is_hosted and went_to_command and is_comparison and not _names_value(flip)


def _doubt_about_the_test(flip: FlipFindings, reaction: Reaction | None) -> str:
    """Return why a wrong value that only reached the command may not have been used there."""
    ends = [carrier for carrier in flip.trail.carriers if carrier.end]
    if not ends or any(carrier.receiver != TEST for carrier in ends):
        return ""
    failure = flip.run.failure
    if failure is None or not flip.finder.history.baseline.hosts_application:
        return ""
    if flip.run.hung:
        return "the command hung"
    is_error = failure.notices and COMMAND_ERRORS.words.search(failure.what) is not None
    if is_error or (reaction is not None and reaction.service == TEST):
        words = gate.quote(failure.what)
        return f'the command failed ("{words}"), which may be a check or the test itself'
    return ""


# -- harmless --------------------------------------------------------------------------------------


def _harmless(flip: FlipFindings) -> FlipVerdict:
    trail = flip.trail
    evidence = [f"{_describe_place(place)} had the right value" for place in trail.right]
    evidence += [
        f"the state of {service} has the right value"
        for service, fate in trail.states.items()
        if fate is Fate.RIGHT
    ]
    reason = f"{trail.holders[-1]} went on with the right value"
    return _verdict(flip, HopVerdict.HARMLESS, reason, evidence)
