"""Reasons to withhold a good verdict from a flip whose wrong value reached no end.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import chain

from straybit.capture.messages import CapturedMessage, is_setup
from straybit.capture.replies import refusal_in
from straybit.capture.run_index import replies_to
from straybit.capture.unread import UNKNOWN_WIRE
from straybit.follow.findings import FlipFindings
from straybit.follow.requests import (
    has_same_target,
    is_acknowledgement,
    is_hand_over,
    is_lasting_write,
    is_removal,
    is_to_database,
    may_store_data,
    only_selects,
    refused_request,
)
from straybit.follow.route import kind_of, sender_of
from straybit.follow.shapes import Trait
from straybit.follow.signs import SignType
from straybit.follow.trail import Carrier, Fate
from straybit.follow.value import MIN_DISTINCTIVE_LENGTH, fold
from straybit.quoting import gate
from straybit.targets.compose.traffic import TEST, ends_of
from straybit_faults.operation import ServerRole
from straybit_faults.values import about_wire
from straybit_faults.values.flips import to_decimal
from straybit_faults.wire import Direction

_OPAQUE_TEXT = re.compile(r"[0-9a-f]{24,}|(?=.*\d)[A-Za-z0-9+/]{22,}={0,2}|\$\w+\$\S{20,}")
"""Hexadecimal digits, Base64, or a password hash."""


def doubt_about_check(
    flip: FlipFindings, checker: str, way: Collection[Carrier], *, is_refusal: bool
) -> str:
    """Return why a wrong value that took the `way` to `checker` may have got past it, or ""."""
    doubts = chain(
        _states_after_refusal(flip) if is_refusal else _unproven_repairs(flip, checker),
        _side_ways(flip, checker, way),
        _uses_on_the_way(flip, checker, way),
        _jobs_left_in_queues(flip, checker, way),
        _leaks(flip),
    )
    return next(doubts, "")


def doubt_about_harmless(flip: FlipFindings) -> str:
    """Return why a flip may have had an effect, or an empty string."""
    return next(_doubts(flip), "")


def _doubts(flip: FlipFindings) -> Iterator[str]:
    """Yield the doubts, the most helpful one first."""
    if flip.receipt.refused_by:
        yield f"{flip.receipt.refused_by} refuses the flip, but no service reported that"
    if flip.run.hung:
        yield "the test hung, and the wrong value was not seen further on"
    yield from _routine_complaints(flip)
    yield from _missing_proofs(flip)
    if not flip.receipt.control:
        yield from _blind_spots(flip)
        yield from _leaks(flip)
        yield from _deviations(flip)
        yield from _opaque_writes(flip)


def _routine_complaints(flip: FlipFindings) -> Iterator[str]:
    for sign, words in flip.signs.items():
        is_complaint = sign.type is SignType.LOG and sign.service in flip.trail.holders
        if is_complaint and flip.finder.history.comes_without_flip(sign):
            yield (
                f'{sign.service} also reported "{words}" without a flip; '
                "add a `reset`, or configure its `notices`"
            )


def _missing_proofs(flip: FlipFindings) -> Iterator[str]:
    """Yield the ways in which the run differed from one in which the right value went on."""
    trail, message = flip.trail, flip.finder.flipped
    if only_selects(message):
        yield "the value only selects data here"
    if trail.missing or Fate.STOPPED in trail.states.values():
        if not flip.finder.wrong:
            yield "the right value was missing afterwards, and the wrong one cannot be recognised"
        if not trail.is_fresh:
            yield "the right value was missing afterwards, and the wrong one cannot be traced"
        yield from _strays(flip)
        yield f"{trail.holders[-1]} dropped it without a word"
    if flip.run.failure is not None:
        yield "the test failed, but the wrong value was not seen further on"
    if flip.next_failure:
        yield f"the next run failed: {flip.next_failure}"


def _strays(flip: FlipFindings) -> Iterator[str]:
    for carrier in flip.trail.carriers:
        if carrier.place is None:
            yield f"the wrong value left its usual route, in {carrier.message.identity}"


def _blind_spots(flip: FlipFindings) -> Iterator[str]:
    """Yield the reasons why the right value in later messages does not prove enough."""
    trail, finder = flip.trail, flip.finder
    for carrier in trail.carriers:
        if is_lasting_write(carrier.message):
            yield "the wrong value was written, and later replaced or rolled back"
        if carrier.message.operation.keeps:
            yield f"the wrong value stays in {carrier.message.identity}"
    yield from _strays(flip)
    for carrier in trail.carriers:
        holder = carrier.receiver
        if trail.fate_at(holder) is Fate.UNKNOWN:
            yield f"the route ends at {holder}, and nothing shows what it does with the value"
        elif trail.fate_at(holder) is Fate.RIGHT and not finder.was_replaced(carrier, trail):
            yield f"{holder} later sent the right value, but may have kept the wrong one"
    if not trail.is_fresh:
        yield "the wrong value is also there without a flip; a `reset` may help"
    if flip.is_superseded and finder.place.is_last:
        yield "a later message on this hop replaced the flipped one"


def _deviations(flip: FlipFindings) -> Iterator[str]:
    """Yield the ways in which the services went on differently than without a flip."""
    carrying = {kind_of(carrier.message) for carrier in flip.trail.carriers}
    for kind, field in (*flip.changes, *flip.lasting_changes):
        if kind not in carrying:
            yield f"the right value went on, but {field.strip()} in {kind[3]} changed"
    for service in (*flip.changed_states, *flip.state_changes.unusual):
        yield f"the right value went on, but the state of {service} changed"
    for trait in (*flip.new_traits, *flip.lost_traits):
        yield f"the right value went on, but {_describe(trait)} differed"


def _describe(trait: Trait) -> str:
    message = trait.kind[3]
    return f"{trait.name} in {message}" if trait.name else message


def _leaks(flip: FlipFindings) -> Iterator[str]:
    """Yield the places to which the wrong value may have gone in a form that is not recognised."""
    finder, holders = flip.finder, flip.trail.holders
    if flip.run.gaps:
        yield f"{flip.run.gaps[0]} had connections before it had a proxy"
    for link in finder.history.baseline.unproxied:
        if link.caller in holders:
            yield f"{link.caller} may have sent it to {link.callee}, where no proxy is"
    for trait in flip.new_traits:
        if trait.amount is not None and sender_of(trait.kind) != TEST:
            yield f"{_describe(trait)} may be computed from the wrong value"
    for service in flip.state_changes.with_new_amounts:
        yield f"the state of {service} has an amount that may be computed from the wrong value"

    for name in flip.odd_sums:
        yield f"{gate.quote(name)} changed by an unusual amount"

    carrying = [carrier.message for carrier in flip.trail.carriers]
    route_kinds = {place.kind for place in finder.route}
    folded = _distinctive_part(finder.wrong, finder.right)
    for message in flip.run.messages:
        sender, receiver = ends_of(message)
        is_later = message.at > finder.flipped.at
        is_request = message.direction is Direction.UP and is_later and not is_removal(message)
        if not is_request or sender not in holders or any(message is one for one in carrying):
            continue
        is_dark = message.kind in about_wire(message.wire).opaque or message.wire == UNKNOWN_WIRE
        is_dark |= not message.is_complete or any(leaf.unread for leaf in message.leaves)
        if is_dark and kind_of(message) not in route_kinds:
            yield f"the wrong value may be in unread traffic from {sender} to {receiver}"
        if folded and any(folded in fold(leaf.text) for leaf in message.leaves):
            yield f"{message.identity} has the wrong value in another spelling"


def _distinctive_part(wrong: str, right: str) -> str:
    """Return the flipped word of a text or all of it, folded, or "" if neither is distinctive."""
    if to_decimal(wrong):
        return ""
    flipped_words = [word for word in wrong.split() if word not in right.split()]
    parts = [part for part in (*flipped_words, wrong) if len(part) >= MIN_DISTINCTIVE_LENGTH]
    return fold(parts[0]) if parts else ""


def _opaque_writes(flip: FlipFindings) -> Iterator[str]:
    """Yield the writes with new data that may be a hash of the wrong value, or its ciphertext."""
    finder, messages = flip.finder, flip.run.messages
    earlier = [*finder.history.clean.messages]
    earlier += [message for message in messages if message.at <= finder.flipped.at]
    known = {leaf.text for message in earlier for leaf in message.leaves}
    for message in messages:
        if not is_lasting_write(message) or ends_of(message)[0] not in flip.trail.holders:
            continue
        for leaf in message.leaves:
            is_opaque = leaf.type == "bytes" or _OPAQUE_TEXT.fullmatch(leaf.text)
            if is_opaque and leaf.text not in known:
                yield f"{message.identity} stored data that may be computed from the wrong value"


def _side_ways(flip: FlipFindings, checker: str, way: Collection[Carrier]) -> Iterator[str]:
    """Describe the messages that took the wrong value somewhere else than to its check."""
    arrivals = [one for one in way if one.receiver == checker]
    keys = {one.place.key for one in arrivals if one.place is not None}
    # More arrivals than usual are retries. Of several usual ones, only one may be verified.
    usual_count = len({id(place.sent) for place in flip.finder.route if place.key in keys})
    count = len({id(one.message) for one in arrivals})
    requests = [refused_request(one.message, flip.run.messages) for one in arrivals]
    is_each_refused = all(requests) and len(set(map(id, requests))) == count
    if min(count, usual_count) > 1 and not is_each_refused:
        yield "it got the wrong value in several messages, and may verify only one of them"
    for carrier in flip.trail.carriers:
        is_request = carrier.message.direction is Direction.UP
        if (
            (is_request or carrier.receiver == TEST)
            and carrier not in way
            and not carrier.is_put_aside_by(checker)
        ):
            yield f"the wrong value also went to {carrier.receiver}, in {carrier.message.identity}"
        is_refused = _is_refused_by_database(carrier.message, flip.run.messages)
        if carrier in way and is_lasting_write(carrier.message) and not is_refused:
            copies = sum(one.receiver == carrier.receiver for one in way)
            read = {one.place and one.place.key for one in way if one.sender == carrier.receiver}
            if copies > len(read):
                yield f"{carrier.message.identity} also stored a copy that it does not read"


def _states_after_refusal(flip: FlipFindings) -> Iterator[str]:
    for service in flip.state_changes.grown:
        if not _was_only_written_earlier(flip, service):
            yield f"the state of {service} gained a line all the same"


def _was_only_written_earlier(flip: FlipFindings, database: str) -> bool:
    """Return whether a database got all the writes that it accepted before the flip."""
    run = flip.run.messages
    carrying = [carrier.message for carrier in flip.trail.carriers]
    writes = [
        message
        for message in run
        if ends_of(message)[1] == database
        and (may_store_data(message) or any(message is one for one in carrying))
        and not _is_refused_by_database(message, run)
    ]
    is_earlier = [is_to_database(write) and write.at < flip.finder.flipped.at for write in writes]
    return bool(writes) and all(is_earlier)


def _is_refused_by_database(request: CapturedMessage, run: Sequence[CapturedMessage]) -> bool:
    """Return whether a request stored nothing. Other services may store it despite an error."""
    return is_to_database(request) and any(map(refusal_in, replies_to(request, run)))


def _jobs_left_in_queues(
    flip: FlipFindings, checker: str, way: Collection[Carrier]
) -> Iterator[str]:
    """Describe the damaged jobs that will be delivered again, perhaps to code without a check."""
    for carrier in way:
        if not is_hand_over(carrier.message):
            continue
        link = (checker, carrier.receiver)
        later = [message for message in flip.run.messages if message.at > carrier.message.at]
        is_usual = _acknowledges(link, flip.finder.history.baseline.messages)
        if is_usual and not _acknowledges(link, later):
            yield f"the job stays unacknowledged in {carrier.receiver}, and may be used later"


def _acknowledges(ends: tuple[str, str], messages: Iterable[CapturedMessage]) -> bool:
    return any(ends_of(message) == ends and is_acknowledgement(message) for message in messages)


def _unproven_repairs(flip: FlipFindings, checker: str) -> Iterator[str]:
    for carrier in flip.trail.carriers:
        is_arrival = carrier.receiver == checker != TEST
        if is_arrival and not flip.finder.was_replaced(carrier, flip.trail):
            yield "it may have kept the wrong value"


def _uses_on_the_way(flip: FlipFindings, checker: str, way: Collection[Carrier]) -> Iterator[str]:
    """Describe what other holders may do with the wrong value, although the check refuses it."""
    messages, baseline = flip.run.messages, flip.finder.history.baseline
    arrivals = [one.message for one in way if one.receiver == checker]
    arrived_at = min((message.at for message in arrivals), default=flip.finder.flipped.at)
    for carrier in sorted(way, key=lambda one: one.message.at):
        # A broker confirms a job whatever its consumer does with it.
        if carrier.receiver == checker or carrier.message.protocol.role is ServerRole.BROKER:
            continue
        if is_to_database(carrier.message):
            for place in flip.trail.missing:
                is_same_data = has_same_target(place.sent, carrier.message)
                if place.sender == carrier.receiver and is_same_data:
                    yield f"it stays in {carrier.receiver}, where {place.receiver} reads it, too"
            continue
        replies = replies_to(carrier.message, messages)
        was_asked = any(message.direction is Direction.UP for message in arrivals)
        knew = bool(replies) and replies[-1].at > arrived_at and was_asked
        if knew and not any(map(refusal_in, replies)):
            yield f"{carrier.receiver} accepted {carrier.message.identity} all the same"

    carrying = {kind_of(carrier.message) for carrier in flip.trail.carriers}
    changed = {kind for kind, _ in flip.changes} - carrying
    for message in messages:
        is_between = flip.finder.flipped.at < message.at < arrived_at
        is_unusual = kind_of(message) in changed or kind_of(message) not in baseline.kinds
        is_from_holder = ends_of(message)[0] in flip.trail.holders
        if is_between and is_unusual and is_from_holder and not is_setup(message):
            yield f"{message.identity} had changed before that"
