"""Compare a route with the one that `--baseline` names.

This module does no I/O.
"""

from __future__ import annotations

from enum import Enum, auto

from straybit.apps.follow.hops import MIN_FLIPS_FOR_VERDICT, OPEN, Hop, HopVerdict, Route
from straybit.engine.capture.message_names import UNKNOWN_NAME
from straybit_faults.identity import split_action


class HopProtection(Enum):
    """What has become of a hop that was protected."""

    KEPT = auto()
    UNPROVEN = auto()
    """It still refuses every flip, but has no witness, which version 0.3 did not ask for."""
    LOST = auto()
    UNTRIED = auto()


def compare_routes(before: Route, now: Route) -> list[tuple[Hop, HopProtection]]:
    """Return each hop that was protected `before`, and what has become of it."""
    protected = [hop for hop in before.hops if hop.verdict is HopVerdict.NOTICED]
    return [(hop, _protection_of(hop, before, now)) for hop in protected]


def new_holes(before: Route, now: Route) -> list[Hop]:
    """Return the open hops whose messages are new. Only a new test may have brought them up."""
    known = {(hop.ends, hop.message) for hop in before.hops}
    judged = [hop for hop in before.hops if hop.verdict is not HopVerdict.UNSEEN]
    judged_links = {(hop.caller, hop.callee) for hop in judged}

    holes = []
    for hop in now.hops:
        without_action, _ = split_action(hop.message)
        names = (hop.message, without_action, UNKNOWN_NAME)  # the last two are those of version 0.5
        is_known = any((hop.ends, name) in known for name in names)
        was_encrypted = hop.inside_tls and (hop.caller, hop.callee) not in judged_links
        if hop.verdict in OPEN and not is_known and not was_encrypted:
            holes.append(hop)
    return holes


def _protection_of(hop: Hop, before: Route, now: Route) -> HopProtection:
    successors = _successors(hop, before, now)
    was_tried = bool(successors) and all(successor.finished for successor in successors)
    if not now.finished and not was_tried:
        return HopProtection.UNTRIED
    if not hop.field:  # version 0.3 had one hop for all fields
        successors = [one for one in successors if one.verdict is not HopVerdict.HARMLESS]
    unprotected = [one for one in successors if one.verdict is not HopVerdict.NOTICED]
    if not successors:
        return HopProtection.LOST
    if not unprotected:
        return HopProtection.KEPT
    had_witness = bool(hop.evidence)
    if not had_witness and all(map(_refuses_every_flip, unprotected)):
        return HopProtection.UNPROVEN
    return HopProtection.LOST


def _refuses_every_flip(hop: Hop) -> bool:
    return hop.verdict is HopVerdict.UNSEEN and hop.noticed == hop.flips >= MIN_FLIPS_FOR_VERDICT


def _successors(hop: Hop, before: Route, now: Route) -> list[Hop]:
    """Return the hops of `now` that correspond to a hop of `before`.

    If the hop's message was renamed, return all new messages between the same two services.
    """
    parallel = [other for other in now.hops if other.ends == hop.ends]
    same = [other for other in parallel if other.message == hop.message]
    old_messages = {other.message for other in before.hops if other.ends == hop.ends}
    renamed = [other for other in parallel if other.message not in old_messages]
    same_field = [other for other in same if hop.field and other.field == hop.field]
    same_request = [other for other in same_field if hop.during and other.during == hop.during]
    if hop.during and not same_request:  # the message may have been renamed for this request only
        return same_field + renamed
    return same_request or same_field or same or renamed
