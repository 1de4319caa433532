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
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from straybit.follow.conversation import is_lasting_write, target_of
from straybit.follow.doubts import doubt_about_harmless
from straybit.follow.findings import FlipFindings
from straybit.follow.hops import LOGGED_BUT_USED, NO_COMPLAINT, FlipVerdict, HopVerdict
from straybit.follow.places import UNKNOWN, Place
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
    """How a service that got the wrong value reacted. `words` quotes the clearest sign."""

    service: str
    signs: frozenset[Sign]
    words: str
    fate: Fate

    @property
    def is_refusal(self) -> bool:
        """Whether the service did not go on as usual."""
        return self.fate is Fate.STOPPED or any(sign.type in _CERTAIN for sign in self.signs)

    @property
    def stops_the_value(self) -> bool:
        """Whether the wrong value is known to have gone no further."""
        return self.fate is not Fate.WRONG and (self.is_refusal or self.fate is Fate.RIGHT)


class PlaceVerdicts:
    """Judges the flips in one place. `witness` describes the check that refuses them, if any."""

    def __init__(self, flips: Sequence[FlipFindings], witness: str = "") -> None:
        self._witness = witness
        self._sign_counts = Counter(sign for flip in flips for sign in signs_of(flip))
        self._contents: dict[Spot | str, set[bytes]] = defaultdict(set)
        for flip in flips:
            for spot, data in [*flip.changes.items(), *flip.changed_states.items()]:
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
                return Reaction(service, frozenset(own), own[min(own)], fate)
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
            return self._hole(flip, ends)
        if check is not None:
            evidence = (*_describe_reaction(flip, check), witness)
            return _verdict(flip, HopVerdict.NOTICED, check.words, evidence, by=check.service)

        is_repaired = reaction is not None and reaction.fate is Fate.RIGHT
        if reaction is not None and (reaction.is_refusal or not is_repaired):
            reason = _describe_refusal(flip, reaction)
            evidence = _describe_reaction(flip, reaction)
            return _verdict(flip, HopVerdict.UNSEEN, reason, evidence, by=reaction.service)
        if doubt := _doubt_about_the_test(flip, reaction) or doubt_about_harmless(flip):
            return _verdict(flip, HopVerdict.UNSEEN, doubt, ())
        return _harmless(flip)

    def _ends(self, flip: FlipFindings, check: Reaction | None) -> Iterator[str]:
        """Describe each end that the wrong value reached, apart from its way to `check`."""
        trail = flip.trail
        on_the_way = set() if check is None else _way_to(check.service, trail.carriers)
        # Where the usual route breaks off, other messages may only put the damage aside.
        is_route_broken = bool(trail.missing) or (check is not None and check.is_refusal)
        for carrier in trail.carriers:
            is_aside = carrier.place is None and is_route_broken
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
        for spot in self.computed_spots(flip):
            kind, field = spot
            if kind not in carried and not self._leads_to(spot, check, flip):
                name = f"{field.strip()} in {kind[3]}"
                yield f"{sender_of(spot[0])} sent another {name} for each wrong value"
                carried.add(kind)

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
    for carrier in reversed(carriers):
        onward = [other for other in way if other.sender == carrier.receiver]
        if not onward or carrier.sender == service:
            continue
        writes = [one for one in carriers if one.receiver == carrier.receiver and one.end]
        is_read = any(target_of(other.message) == target_of(carrier.message) for other in onward)
        # Of several writes to one database, those that the service does not read stay wrong.
        if is_read or len(writes) <= 1 or not is_lasting_write(carrier.message):
            way.add(carrier)
    return way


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


def _describe_refusal(flip: FlipFindings, reaction: Reaction) -> str:
    service, words = reaction.service, reaction.words
    if service == TEST and flip.run.failure is not None:
        return f'the command failed ("{words}"), which may be a check or the test itself'
    if reaction.stops_the_value:
        return f'{service} refused it ("{words}"), perhaps by a rule of the business'
    return f'{service} complained ("{words}"), but may still use the value; add a `state`'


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
