"""The verdict on one trial, from what the test was promised and what the state shows.

A failed test is no finding, and a passed one no proof.
This module does no I/O.
"""

from __future__ import annotations

from dataclasses import dataclass

from straybit.disrupt.effects import Effect, Extent
from straybit.disrupt.orders import Promise
from straybit.disrupt.recovery import RecoveryBounds
from straybit.disrupt.results import OrderVerdict

Ruling = tuple[OrderVerdict, str]
"""A verdict, and its reason."""


@dataclass(frozen=True, kw_only=True)
class OrderFacts:
    """What a trial showed.

    `effect` is that of the disrupted order, after late work had `waited_s` to finish.
    `after_repeat` is the same after a failed order was placed again with success.
    `recovery` is None if the test never passed steadily again.
    `has_restarted` means that a service exited or was killed.
    """

    has_passed: bool
    promise: Promise
    effect: Effect
    after_repeat: Effect | None = None
    waited_s: float = 0.0
    recovery: RecoveryBounds | None
    last_failure: str = ""
    has_restarted: bool = False


def rule_on(facts: OrderFacts, budget_s: float) -> Ruling:
    """Return the verdict. Damaged data outweighs a slow recovery."""
    verdict, reason = _by_state(facts)
    recovery = facts.recovery
    if recovery is None and verdict is not OrderVerdict.DUPLICATED:
        return OrderVerdict.STUCK, f"the test kept failing until a restart: {facts.last_failure}"
    if recovery is None or verdict.is_finding:
        return verdict, reason
    budget = f"the budget is {budget_s:g} s"
    if recovery.at_least_s > budget_s:
        return OrderVerdict.SLOW, f"recovered after {recovery.at_most_s:.1f} s; {budget}"
    if recovery.has_failed and recovery.at_most_s > budget_s and verdict.is_harmless:
        span = f"between {recovery.at_least_s:.1f} and {recovery.at_most_s:.1f} s"
        return OrderVerdict.UNCLEAR, f"recovery took {span}; {budget}"
    return verdict, reason


def _by_state(facts: OrderFacts) -> Ruling:
    effect = facts.effect
    if effect.extent is Extent.TWICE:
        return OrderVerdict.DUPLICATED, f"happened twice: {effect}"
    if facts.promise is Promise.ALL:
        return _after_success(effect, facts)
    if effect.extent is Extent.LESS:
        return OrderVerdict.LOST, f"a later order was accepted, and lost: {effect}"
    if facts.after_repeat is not None:
        return _after_repeat(effect, facts.after_repeat, facts)
    return _after_failure(effect, facts)


def _after_failure(effect: Effect, facts: OrderFacts) -> Ruling:
    """Judge an order that failed, and that cannot be placed again."""
    if effect.extent is Extent.NOTHING and facts.promise is Promise.NONE and not effect.strays:
        return OrderVerdict.FAILED, "the test failed, and nothing was done"
    if effect.extent is Extent.ONCE:
        return OrderVerdict.UNCLEAR, "the test got an error, but the work was done"
    left = f" after it wrote lines like {', '.join(effect.done)}" if effect.done else ""
    return OrderVerdict.UNCLEAR, f"the test failed{left}: {effect}"


def _after_success(effect: Effect, facts: OrderFacts) -> Ruling:
    """Judge an order whose success was reported."""
    reported = "the test passed" if facts.has_passed else "the order was accepted"
    after_wait = f"{reported}, but {facts.waited_s:.0f} s later"
    if effect.extent is Extent.ONCE:
        return OrderVerdict.SURVIVED, "the order happened once"
    if effect.extent is Extent.DOUBTFUL:
        return OrderVerdict.UNCLEAR, f"the order's data is there once, but: {effect}"
    has_other_data = bool(effect.strays) and not effect.is_unfinished
    if has_other_data and not facts.has_passed:
        return OrderVerdict.UNCLEAR, f"the application may have recorded a failure: {effect}"
    if effect.extent is Extent.WRONG and facts.has_restarted:
        return OrderVerdict.UNCLEAR, f"a number differs, perhaps because of a restart: {effect}"
    if effect.extent is Extent.WRONG or has_other_data:
        return OrderVerdict.WRONG, f"{reported}, but the data is wrong: {effect}"
    is_part = effect.extent is Extent.PART
    verdict, done = (
        (OrderVerdict.PARTIAL, "only a part") if is_part else (OrderVerdict.LOST, "nothing")
    )
    what = "it was still unfinished" if effect.is_unfinished else f"{done} was done"
    return verdict, f"{after_wait} {what}: {effect}"


def _after_repeat(first: Effect, repeated: Effect, facts: OrderFacts) -> Ruling:
    """Judge an order that failed, and that straybit has placed again."""
    if repeated.extent is Extent.ONCE:
        if first.extent is Extent.NOTHING:
            return OrderVerdict.FAILED, "nothing was done, and the same order worked afterwards"
        return OrderVerdict.SURVIVED, "the test failed, and the same order then happened once"
    if first.extent is Extent.PART and repeated.extent is not Extent.DOUBTFUL:
        return (
            OrderVerdict.PARTIAL,
            f"only a part was done, and a repeat did not complete it: {first}",
        )
    if repeated.extent is Extent.TWICE:
        # No protocol can rule out an error after the work was done.
        return (
            OrderVerdict.UNCLEAR,
            "the test got an error, but the work was done, and a repeat did it again",
        )
    verdict, reason = _after_success(repeated, facts)
    return verdict, f"when it was repeated, {reason}"
