"""Rules about places to which the wrong value may have gone in a form that is not recognised."""

from __future__ import annotations

import re
from collections.abc import Iterator

from straybit.apps.follow.evidence.findings import FlipFindings
from straybit.apps.follow.route.kinds import kind_of
from straybit.apps.follow.route.requests import (
    is_lasting_write,
    is_removal,
)
from straybit.apps.follow.route.value import MIN_DISTINCTIVE_LENGTH, fold
from straybit.apps.follow.rules.case import FlipCase, Reasons
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.unread import UNKNOWN_WIRE
from straybit.quoting import gate
from straybit.targets.compose.network.traffic import TEST, ends_of
from straybit_faults.values.flips import to_decimal
from straybit_faults.wire import Direction

_OPAQUE_TEXT = re.compile(r"[0-9a-f]{24,}|(?=.*\d)[A-Za-z0-9+/*]{22,}={0,2}|\$\w+\$\S{20,}")
"""Hexadecimal digits, Base64, a password hash, or a token that a stored history masks."""


def no_proxy(case: FlipCase) -> Reasons:
    """Some traffic did not pass a proxy."""
    flip = case.flip
    for service in flip.run.gaps:
        yield f"{service} had connections before it had a proxy"
    for link in flip.memory.baseline.unproxied:
        if link.caller in flip.trail.holders:
            yield f"{link.caller} may have sent it to {link.callee}, where no proxy is"


def new_amount(case: FlipCase) -> Reasons:
    """A message or a state has an amount that no run without a flip had."""
    for trait in case.flip.new_traits:
        if trait.amount is not None and trait.kind.sender != TEST:
            yield f"{trait.describe()} may be computed from the wrong value"
    for service in case.flip.state_changes.with_new_amounts:
        yield f"the state of {service} has an amount that may be computed from the wrong value"


def running_sum(case: FlipCase) -> Reasons:
    """A sum took an unusual step. One that every refusal moves alike is only a counter."""
    for name in case.flip.odd_sums:
        steps = {other.odd_sums.get(name) for other in case.place.flips}
        wrong_values = {other.shown for other in case.place.flips}
        is_counter = case.is_refused and len(steps) == 1 and len(wrong_values) > 1
        if case.flip.memory.sums.is_sum(name) and not is_counter:
            yield f"{gate.quote(name)} changed by an unusual amount"


def unread_traffic(case: FlipCase) -> Reasons:
    """A service with the wrong value sent a request that could not be read."""
    route_kinds = {place.kind for place in case.flip.finder.route}
    for request in _other_requests(case.flip):
        kind = kind_of(request)
        if _is_unreadable(request) and kind not in route_kinds:
            yield f"the wrong value may be in unread traffic from {kind.sender} to {kind.receiver}"


def other_spelling(case: FlipCase) -> Reasons:
    """A request has the flipped word, for example in a slug."""
    flip = case.flip
    folded = _distinctive_part(flip.finder.wrong, flip.finder.right)
    if not folded:
        return
    for request in _other_requests(flip):
        if any(folded in fold(leaf.text) for leaf in request.leaves):
            yield f"{request.identity} has the wrong value in another spelling"


def opaque_write(case: FlipCase) -> Reasons:
    """A write has new data that may be a hash of the wrong value, or its ciphertext."""
    flip = case.flip
    before_flip = [message for message in flip.run.messages if message.at <= flip.finder.flipped.at]
    earlier = (*flip.memory.clean.messages, *before_flip)
    known = {leaf.text for message in earlier for leaf in message.leaves}

    for write in filter(is_lasting_write, _other_requests(flip)):
        for leaf in write.leaves:
            is_opaque = leaf.type == "bytes" or _OPAQUE_TEXT.fullmatch(leaf.text)
            if is_opaque and leaf.text not in known:
                yield f"{write.identity} stored data that may be computed from the wrong value"


def _other_requests(flip: FlipFindings) -> Iterator[CapturedMessage]:
    """Yield the later requests of services with the wrong value, in which it was not found."""
    carrying = {id(carrier.message) for carrier in flip.trail.carriers}
    holders = flip.trail.holders
    for message in flip.run.messages:
        if message.direction is not Direction.UP or message.at <= flip.finder.flipped.at:
            continue
        sender, _ = ends_of(message)
        if sender in holders and id(message) not in carrying and not is_removal(message):
            yield message


def _is_unreadable(message: CapturedMessage) -> bool:
    if message.kind in message.protocol.opaque or message.wire == UNKNOWN_WIRE:
        return True
    return not message.is_complete or any(leaf.unread for leaf in message.leaves)


def _distinctive_part(wrong: str, right: str) -> str:
    """Return the flipped word of a text or all of it, folded, or "" if neither is distinctive."""
    if to_decimal(wrong):
        return ""
    flipped_words = [word for word in wrong.split() if word not in right.split()]
    parts = [part for part in (*flipped_words, wrong) if len(part) >= MIN_DISTINCTIVE_LENGTH]
    return fold(parts[0]) if parts else ""
