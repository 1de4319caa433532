"""Apply the table of rules to the flips in one place, and put the evidence into words."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import msgspec

from straybit.apps.follow.evidence.findings import FlipFindings
from straybit.apps.follow.evidence.reactions import (
    PlaceFlips,
    Reaction,
)
from straybit.apps.follow.evidence.signs import SignType
from straybit.apps.follow.evidence.trail import Fate
from straybit.apps.follow.hops import (
    LOGGED_BUT_USED,
    NO_COMPLAINT,
    OPEN,
    FlipVerdict,
    HopVerdict,
)
from straybit.apps.follow.rules.case import FlipCase, PlaceFacts
from straybit.apps.follow.rules.table import RULES, FlipRule, RuleScope, scopes_of
from straybit.quoting import gate
from straybit.targets.compose.network.traffic import TEST

_DOUBTS_ABOUT_A_STOP = (RuleScope.REFUSED, RuleScope.CHECKED, RuleScope.STOPPED, RuleScope.GONE)


def judge_flips(
    flips: Sequence[FlipFindings], facts: PlaceFacts | None = None
) -> list[FlipVerdict]:
    """Return the verdict on each flip. Without `facts`, it is the best that it can still get."""
    place = PlaceFlips(flips)
    return [_judge(FlipCase(flip, place, facts)) for flip in flips]


def _judge(case: FlipCase) -> FlipVerdict:
    rule, reason = _first_rule(case)
    verdict = FlipVerdict(
        now=case.flip.shown, verdict=rule.verdict, rule=rule.name, reason=reason, words=reason
    )
    if rule.verdict in OPEN:
        return _explain_hole(verdict, case)
    if rule.verdict is HopVerdict.HARMLESS:
        return msgspec.structs.replace(verdict, evidence=tuple(_right_values(case.flip)))
    if case.reaction is None:
        return verdict

    evidence = list(_describe_reaction(case.flip, case.reaction))
    is_refused = case.is_refused and rule.scope is RuleScope.UNCHECKED
    if rule.verdict is HopVerdict.NOTICED:
        is_refused = True
        evidence += _describe_check(case)
    elif rule.scope in _DOUBTS_ABOUT_A_STOP:
        action = "reacted" if case.is_checked else "refused it"
        reason = f'{case.checker} {action} ("{case.reaction.words}"), but {reason}'
    return msgspec.structs.replace(
        verdict, reason=reason, evidence=tuple(evidence), by=case.checker, is_refused=is_refused
    )


def _first_rule(case: FlipCase) -> tuple[FlipRule, str]:
    scopes = scopes_of(case)
    for rule in RULES:
        if rule.scope in scopes:
            for reason in rule.reasons(case):
                return rule, reason
    raise AssertionError("one of `only-complained`, `checked` and `replaced` always applies")


def _explain_hole(verdict: FlipVerdict, case: FlipCase) -> FlipVerdict:
    """Add the evidence of all rules for holes, and say who complained in vain."""
    flip = case.flip
    ends = (end for rule in RULES if rule.verdict in OPEN for end in rule.reasons(case))
    evidence = list(dict.fromkeys(ends))

    reason = NO_COMPLAINT
    for sign, words in case.signs.items():
        if sign.type is SignType.LOG and flip.trail.fate_at(sign.service) is not Fate.STOPPED:
            reason = LOGGED_BUT_USED
            evidence.append(f'{sign.service} logged "{words}"')
            break
        if sign.type in (SignType.LOG, SignType.EXIT, SignType.ERROR_REPLY):
            reason = f"{sign.service} complained only afterwards"

    if flip.run.failure is not None:
        failure = gate.quote(flip.run.failure.what)
        evidence.append(f"the test failed: {failure}")
        verdict = msgspec.structs.replace(verdict, verdict=HopVerdict.TEST, by=TEST, words=failure)
    return msgspec.structs.replace(
        verdict, reason=reason, evidence=tuple(evidence), stored_in=flip.trail.stores
    )


def _describe_reaction(flip: FlipFindings, reaction: Reaction) -> Iterator[str]:
    service = reaction.service
    yield f'{service} reacted to {flip.shown}: "{reaction.words}"'
    if missing := [place for place in flip.trail.missing if place.sender == service]:
        yield f"{missing[0].kind.describe()} did not have the value"
    elif right := [place for place in flip.trail.right if place.sender == service]:
        yield f"{right[0].kind.describe()} had the right value"
    if flip.is_superseded:
        yield f"{flip.finder.place.kind.describe()} came again with the right value"


def _describe_check(case: FlipCase) -> Iterator[str]:
    if case.facts is not None and case.facts.witness is not None:
        path = case.facts.witness_path
        yield f"{case.checker} reacted alike to the right value with a damaged check ({path})"
    elif check := case.flip.receipt.refused_by:
        yield f"{check} refuses this flip"


def _right_values(flip: FlipFindings) -> Iterator[str]:
    for place in flip.trail.right:
        yield f"{place.kind.describe()} had the right value"
    for service, fate in flip.trail.states.items():
        if fate is Fate.RIGHT:
            yield f"the state of {service} has the right value"
