"""Reasons why a flip has no verdict, although no service refused it.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from straybit.follow.conversation import is_lasting_write, is_lookup, is_to_database
from straybit.follow.findings import FlipFindings
from straybit.follow.route import kind_of
from straybit.follow.signs import SignType
from straybit.follow.trail import Fate
from straybit.targets.compose.traffic import ends_of, link_ends
from straybit_faults.values.flips import to_decimal

_COMPUTED_AMOUNT = re.compile(r"total|sum|amount|balance|tax|gross|net|cost", re.IGNORECASE)


def doubt_about_harmless(flip: FlipFindings) -> str:
    """Return why a flip that reached no end may have had an effect, or an empty string."""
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
    if is_to_database(message) and is_lookup(message):
        yield "the value only selects data here"
    if trail.missing or Fate.STOPPED in trail.states.values():
        if not flip.finder.wrong:
            yield "the right value was missing afterwards, and the wrong one cannot be recognised"
        if not trail.is_fresh:
            yield "the right value was missing afterwards, and the wrong one is a leftover"
        yield f"{trail.holders[-1]} dropped it without a word"
    if flip.run.failure is not None:
        yield "the test failed, but the wrong value was not seen further on"
    if flip.next_failure:
        yield f"the next run failed: {flip.next_failure}"


def _blind_spots(flip: FlipFindings) -> Iterator[str]:
    """Yield the places to which the wrong value may have gone unseen."""
    trail, finder = flip.trail, flip.finder
    if any(is_lasting_write(carrier.message) for carrier in trail.carriers):
        yield "the wrong value was written, and later replaced or rolled back"
    for holder in trail.holders:
        if trail.fate_at(holder) is Fate.UNKNOWN:
            yield f"the route ends at {holder}, and nothing shows what it does with the value"
    if not trail.is_fresh:
        yield "the wrong values are left over from earlier flips; add a `reset`"
    if flip.run.gaps:
        yield f"{flip.run.gaps[0]} had connections before it had a proxy"
    for unread in finder.history.baseline.unread:
        caller, callee = link_ends(unread.link)
        if caller in trail.holders:
            yield f"the wrong value may be in unread traffic from {caller} to {callee}"
    carrying = {kind_of(carrier.message) for carrier in trail.carriers}
    if flip.changed_states or any(kind not in carrying for kind, _ in flip.changes):
        yield "the right value went on, but other data changed"
    if flip.is_superseded and finder.place.is_last:
        yield "a later message on this hop replaced the flipped one"
    for name in _varying_amounts(flip):
        yield f"{name} differs in each run, and may be computed from the value"


def _varying_amounts(flip: FlipFindings) -> Iterator[str]:
    """Yield the names of the amounts that a holder sent on, and that no run can be compared in."""
    finder = flip.finder
    right = to_decimal(finder.right)
    if right is None:
        return
    constant_spots = finder.history.baseline.contents
    usual_keys = {place.key for place in finder.route}
    for message in finder.run.messages:
        if message.at <= finder.flipped.at or ends_of(message)[0] not in flip.trail.holders:
            continue
        kind = kind_of(message)
        for leaf in message.leaves:
            is_amount = leaf.type == "number" and _COMPUTED_AMOUNT.search(leaf.name)
            is_known = (kind, leaf.path) in usual_keys or (kind, f"{leaf.path} ") in constant_spots
            if is_amount and not is_known and to_decimal(leaf.text) != right:
                yield leaf.name
