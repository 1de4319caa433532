"""Rules that find a hole. Each reason is a line of evidence."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.apps.follow.evidence.reactions import (
    MIN_REPETITIONS,
    quotes_wrong_value,
)
from straybit.apps.follow.evidence.signs import SignType
from straybit.apps.follow.evidence.trail import Carrier, Fate
from straybit.apps.follow.route.kinds import MessageKind, Spot, kind_of
from straybit.apps.follow.route.places import UNKNOWN
from straybit.apps.follow.route.requests import (
    is_write,
)
from straybit.apps.follow.rules.case import FlipCase, Reasons
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.replies import refusal_in
from straybit.engine.capture.run_index import is_rolled_back, replies_to
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.values import is_text

MIN_FILE_BYTES = 32
"""Less binary data may be a number, an id or a status."""


def delivered(case: FlipCase) -> Reasons:
    """The wrong value reached an end, other than on its way to a check."""
    flip = case.flip
    if flip.receipt.control:
        return
    for carrier in flip.trail.carriers:
        leads_to_check = case.is_checked and carrier in case.way
        if not carrier.end or leads_to_check or _may_be_put_aside(carrier, case):
            continue
        is_unopened = bool(flip.receipt.refused_by) and carrier.is_packed
        is_unpacked_by_test = carrier.receiver == TEST and quotes_wrong_value(flip)
        if not is_unopened or is_unpacked_by_test:
            message = f"{carrier.message.identity} from {carrier.sender} to {carrier.receiver}"
            yield f"{message} had {flip.shown}; {carrier.end}"


def _may_be_put_aside(carrier: Carrier, case: FlipCase) -> bool:
    """A service that leaves the usual route may only put the damage aside, or report it."""
    trail = case.flip.trail
    route_kinds = {place.kind for place in case.flip.finder.route}
    is_unusual = carrier.place is None and kind_of(carrier.message) not in route_kinds
    is_route_broken = bool(trail.missing) or case.is_checked
    is_last = carrier.sender == trail.holders[-1] or carrier.receiver == TEST
    return is_unusual and is_route_broken and is_last


def stored(case: FlipCase) -> Reasons:
    """A state has the wrong value, or differs with it."""
    flip = case.flip
    for service, fate in flip.trail.states.items():
        if fate is Fate.WRONG:
            yield f"the state of {service} has {flip.shown}"
        elif service in flip.changed_states and case.place.is_computed(service):
            yield f"the state of {service} differs with each wrong value"


def computed(case: FlipCase) -> Reasons:
    """A field that is otherwise constant differs with each wrong value."""
    own_spots = {Spot(place.kind, place.path, is_leaf=True) for place in case.flip.finder.route}
    described = set()
    for spot in case.place.computed_spots(case.flip):
        is_beside_value = spot.is_leaf and spot not in own_spots and case.is_checked
        is_value_itself = spot.kind in case.carrying_kinds and not is_beside_value
        if spot.kind in described or is_value_itself or _leads_to_check(spot, case):
            continue
        described.add(spot.kind)
        yield f"{spot.kind.sender} sent another {spot} for each wrong value"


def _leads_to_check(spot: Spot, case: FlipCase) -> bool:
    """Return whether a changed field only takes an unreadable value to its check."""
    is_unreadable = case.flip.finder.place.spelling == UNKNOWN
    return case.is_checked and is_unreadable and spot.kind.receiver == case.checker


def changed_write(case: FlipCase) -> Reasons:
    """Nobody complained, and a service stored another result, such as a thumbnail.

    A result that is coarser than its source stays the same for many wrong values.
    A text that all flips change alike is left out, because it may be a status that reports them.
    """
    flip = case.flip
    has_complaint = any(sign.type < SignType.FAILURE for sign in case.signs)
    if has_complaint or case.is_checked or flip.receipt.control:
        return
    for spot, data in flip.changes.items():
        if spot.kind.sender not in flip.trail.holders or spot.kind in case.carrying_kinds:
            continue
        count = sum(spot in other.changes for other in case.place.flips)
        depends_on_value = MIN_REPETITIONS <= count < len(case.place.flips)
        is_file = len(data) >= MIN_FILE_BYTES and not is_text(data)
        is_result = spot.is_leaf and (is_file or depends_on_value)
        if is_result and _is_accepted_write(spot.kind, flip.run.messages):
            yield f"{spot.kind.sender} wrote another {spot}, and {spot.kind.receiver} accepted it"


def _is_accepted_write(kind: MessageKind, run: Sequence[CapturedMessage]) -> bool:
    for message in run:
        if kind_of(message) != kind or not is_write(message):
            continue
        replies = replies_to(message, run)
        if replies and not any(map(refusal_in, replies)) and not is_rolled_back(message, run):
            return True
    return False
