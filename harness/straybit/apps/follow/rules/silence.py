"""Rules about a flip to which nobody reacted: why it may still have had an effect."""

from __future__ import annotations

from straybit.apps.follow.evidence.signs import SignType
from straybit.apps.follow.evidence.trail import Fate
from straybit.apps.follow.route.requests import (
    is_lasting_write,
    only_selects,
)
from straybit.apps.follow.rules.case import FlipCase, Reasons


def refusal_unreported(case: FlipCase) -> Reasons:
    """The format's own checksum refuses the flip, so a reaction is missing."""
    if check := case.flip.receipt.refused_by:
        yield f"{check} refuses the flip, but no service reported that"


def hung(case: FlipCase) -> Reasons:
    """The test did not end."""
    if case.flip.run.hung:
        yield "the test hung, and the wrong value was not seen further on"


def routine_complaint(case: FlipCase) -> Reasons:
    """A service complained, but has begun to do so without a flip, too."""
    flip = case.flip
    for sign, words in flip.signs.items():
        is_complaint = sign.type is SignType.LOG and sign.service in flip.trail.holders
        if is_complaint and flip.memory.comes_without_flip(sign):
            yield (
                f'{sign.service} also reported "{words}" without a flip; '
                "add a `reset`, or configure its `notices`"
            )


def lookup(case: FlipCase) -> Reasons:
    """The flipped request stores nothing."""
    if only_selects(case.flip.finder.flipped):
        yield "the value only selects data here"


def left_route(case: FlipCase) -> Reasons:
    """The wrong value is in a message that usually lacks the value."""
    for carrier in case.flip.trail.carriers:
        if carrier.place is None:
            yield f"the wrong value left its usual route, in {carrier.message.identity}"


def value_missing(case: FlipCase) -> Reasons:
    """A later message or a state had neither the right value nor the wrong one."""
    trail = case.flip.trail
    if not trail.missing and Fate.STOPPED not in trail.states.values():
        return
    if case.flip.finder.wrong and trail.is_fresh:
        yield f"{trail.holders[-1]} dropped it and logged no error"
    else:
        yield "the right value was missing afterwards, and the wrong one cannot be traced"


def failed(case: FlipCase) -> Reasons:
    """The test failed, in this run or in the next."""
    flip = case.flip
    if flip.run.failure is not None:
        yield "the test failed, but the wrong value was not seen further on"
    if flip.next_failure:
        yield f"the next run failed: {flip.next_failure}"


def written(case: FlipCase) -> Reasons:
    """A store or a stream had the wrong value, where anybody could read it."""
    for carrier in case.flip.trail.carriers:
        if is_lasting_write(carrier.message):
            yield "the wrong value was written, and later replaced or rolled back"
        if carrier.message.operation.keeps:
            yield f"the wrong value stays in {carrier.message.identity}"


def route_ends(case: FlipCase) -> Reasons:
    """A service that got the wrong value never passes the value on visibly."""
    trail = case.flip.trail
    for holder in trail.holders:
        if trail.fate_at(holder) is Fate.UNKNOWN:
            yield f"the route ends at {holder}, and nothing shows what it does with the value"


def other_source(case: FlipCase) -> Reasons:
    """The right value that went on may have come from another message."""
    flip = case.flip
    for carrier in flip.trail.carriers:
        is_right = flip.trail.fate_at(carrier.receiver) is Fate.RIGHT
        if is_right and not flip.finder.was_replaced(carrier, flip.trail):
            yield f"{carrier.receiver} later sent the right value, but may have kept the wrong one"
    if flip.is_superseded and flip.finder.place.is_last:
        yield "a later message on this hop replaced the flipped one"


def run_differed(case: FlipCase) -> Reasons:
    """The services went on differently than without a flip."""
    flip = case.flip
    for spot in (*flip.changes, *flip.lasting_changes):
        if spot.kind not in case.carrying_kinds:
            yield f"the right value went on, but {spot} changed"
    for service in (*flip.changed_states, *flip.state_changes.unusual):
        yield f"the right value went on, but the state of {service} changed"
    for trait in (*flip.new_traits, *flip.lost_traits):
        yield f"the right value went on, but {trait.describe()} differed"
