"""Rules about all runs for a place: whether they are enough for a verdict."""

from __future__ import annotations

from straybit.apps.follow.evidence.findings import FlipFindings
from straybit.apps.follow.evidence.reactions import (
    may_be_dropped_in_command,
)
from straybit.apps.follow.hops import (
    MIN_FLIPS_FOR_VERDICT,
)
from straybit.apps.follow.route.places import MAX_PLACES_PER_HOP
from straybit.apps.follow.route.value import count_in_text
from straybit.apps.follow.rules.case import FlipCase, Reasons

FLIPS_FOR_HARMLESS = 4
"""A place needs this many harmless flips. A check must refuse all that were planned."""


def command_may_verify(case: FlipCase) -> Reasons:
    """The test may only have missed a value that a check in its command dropped."""
    if case.facts is None or not case.facts.fatal_checksum:
        return
    if all(map(may_be_dropped_in_command, case.place.flips)):
        checksum = case.facts.fatal_checksum
        yield f"the command also fails after a flip in {checksum}, so may verify it"


def broken(case: FlipCase) -> Reasons:
    """The test no longer passes without a flip."""
    if case.facts is not None and case.facts.is_broken:
        yield "the test broke"


def left_over(case: FlipCase) -> Reasons:
    """Earlier flips left the same wrong value behind, which would hide a new copy."""
    if case.is_checked:
        if case.facts is not None and all(map(_is_hidden_by_state, case.place.flips)):
            yield "a `state` already has each wrong value; add a `reset`"
    elif not case.flip.trail.is_fresh:
        yield "the wrong value is also there without a flip; a `reset` may help"


def _is_hidden_by_state(flip: FlipFindings) -> bool:
    """Return whether a state would look the same if it had taken the wrong value once more."""
    is_stored = any(count_in_text(flip.finder.wrong, state) for state in flip.run.states.values())
    return is_stored and not flip.trail.is_fresh


def too_few_flips(case: FlipCase) -> Reasons:
    """A flip or a copy of the value that was not tried might get through."""
    if case.facts is None:
        return
    count = len(case.place.flips)
    if count < MIN_FLIPS_FOR_VERDICT:
        yield "only one flip was delivered"
    if not case.facts.is_exhausted and (case.is_checked or count < FLIPS_FOR_HARMLESS):
        yield f"only {count} flips were tried"

    copies = case.flip.finder.place.copies
    if copies > MAX_PLACES_PER_HOP:
        yield f"only {MAX_PLACES_PER_HOP} of {copies} places were tried"
