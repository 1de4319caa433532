"""The rules that judge a flip, in their order. The first that applies decides.

Theory of operation.
A verdict needs evidence:

1. A *hole* needs the wrong value, or a result of it, at an *end*: acknowledged by a store,
   in a state, or at the test.
2. *Noticed* needs a service that reacted and stopped or repaired the value, and a *witness*:
   a checksum whose flip causes the same reaction while the value is right.
   Then the value may have passed through stores on its way to that service.
3. *Harmless* needs the right value in everything that follows.

The two good verdicts come last, so every other rule can withhold them.
"""

from __future__ import annotations

from collections.abc import Callable
from enum import Enum, auto
from typing import NamedTuple

from straybit.apps.follow.hops import (
    HopVerdict,
)
from straybit.apps.follow.rules import checks, coverage, holes, leaks, silence
from straybit.apps.follow.rules.case import FlipCase, Reasons


class RuleScope(Enum):
    """The flips that a rule is asked about."""

    ALWAYS = auto()
    EXPOSED = auto()
    """No check inside the test's command can have refused the value unseen."""
    REFUSED = auto()
    """A service refused the wrong value, for whatever reason."""
    CHECKED = auto()
    """A checksum made a service refuse or repair it."""
    UNCHECKED = auto()
    STOPPED = auto()
    """`REFUSED` or `CHECKED`."""
    QUIET = auto()
    """Nobody reacted."""
    IGNORED = auto()
    """`QUIET`, and a bit was changed, which a control run does not do."""
    GONE = auto()
    """`STOPPED` or `IGNORED`."""


def scopes_of(case: FlipCase) -> set[RuleScope]:
    """Return the scopes that a flip is in."""
    is_stopped = case.is_refused or case.is_checked
    is_ignored = case.reaction is None and not case.flip.receipt.control
    conditions = {
        RuleScope.ALWAYS: True,
        RuleScope.EXPOSED: not case.may_be_refused_in_command,
        RuleScope.REFUSED: case.is_refused,
        RuleScope.CHECKED: case.is_checked,
        RuleScope.UNCHECKED: not case.is_checked,
        RuleScope.STOPPED: is_stopped,
        RuleScope.QUIET: case.reaction is None,
        RuleScope.IGNORED: is_ignored,
        RuleScope.GONE: is_stopped or is_ignored,
    }
    return {scope for scope, is_met in conditions.items() if is_met}


class FlipRule(NamedTuple):
    """One row of the table. It applies to a flip in its `scope` for which it has `reasons`."""

    name: str
    scope: RuleScope
    reasons: Callable[[FlipCase], Reasons]
    verdict: HopVerdict = HopVerdict.UNSEEN


def _checked(case: FlipCase) -> Reasons:
    if case.reaction is not None:
        yield case.reaction.words


def _replaced(case: FlipCase) -> Reasons:
    yield f"{case.flip.trail.holders[-1]} went on with the right value"


RULES = (
    FlipRule("command-may-verify", RuleScope.ALWAYS, coverage.command_may_verify),
    # The damage is done. A complaint does not undo that.
    FlipRule("delivered", RuleScope.EXPOSED, holes.delivered, HopVerdict.UNNOTICED),
    FlipRule("stored", RuleScope.EXPOSED, holes.stored, HopVerdict.UNNOTICED),
    FlipRule("computed", RuleScope.EXPOSED, holes.computed, HopVerdict.UNNOTICED),
    FlipRule("changed-write", RuleScope.EXPOSED, holes.changed_write, HopVerdict.UNNOTICED),
    FlipRule("test-broke", RuleScope.ALWAYS, coverage.broken),
    # A service stopped the wrong value, but it may have got past.
    FlipRule("state-grew", RuleScope.REFUSED, checks.state_grew),
    FlipRule("repair-unproven", RuleScope.STOPPED, checks.repair_unproven),
    FlipRule("several-arrivals", RuleScope.STOPPED, checks.several_arrivals),
    FlipRule("side-way", RuleScope.STOPPED, checks.side_way),
    FlipRule("unread-copy", RuleScope.STOPPED, checks.unread_copy),
    FlipRule("other-reader", RuleScope.STOPPED, checks.other_reader),
    FlipRule("refusal-ignored", RuleScope.STOPPED, checks.refusal_ignored),
    FlipRule("used-before-check", RuleScope.STOPPED, checks.used_before_check),
    FlipRule("job-unacknowledged", RuleScope.STOPPED, checks.job_unacknowledged),
    FlipRule("depends-on-value", RuleScope.CHECKED, checks.depends_on_value),
    FlipRule("error-text-varies", RuleScope.CHECKED, checks.error_text_varies),
    # Nobody reacted, but the run does not show that the flip had no effect.
    FlipRule("command-failed", RuleScope.QUIET, checks.command_failed),
    FlipRule("refusal-unreported", RuleScope.QUIET, silence.refusal_unreported),
    FlipRule("test-hung", RuleScope.QUIET, silence.hung),
    FlipRule("routine-complaint", RuleScope.QUIET, silence.routine_complaint),
    FlipRule("lookup", RuleScope.QUIET, silence.lookup),
    FlipRule("left-route", RuleScope.QUIET, silence.left_route),
    FlipRule("value-missing", RuleScope.QUIET, silence.value_missing),
    FlipRule("test-failed", RuleScope.QUIET, silence.failed),
    FlipRule("written", RuleScope.IGNORED, silence.written),
    FlipRule("route-ends", RuleScope.IGNORED, silence.route_ends),
    FlipRule("other-source", RuleScope.IGNORED, silence.other_source),
    # The wrong value may have gone on in a form that is not recognised.
    FlipRule("no-proxy", RuleScope.GONE, leaks.no_proxy),
    FlipRule("new-amount", RuleScope.GONE, leaks.new_amount),
    FlipRule("running-sum", RuleScope.GONE, leaks.running_sum),
    FlipRule("unread-traffic", RuleScope.GONE, leaks.unread_traffic),
    FlipRule("other-spelling", RuleScope.GONE, leaks.other_spelling),
    FlipRule("run-differed", RuleScope.IGNORED, silence.run_differed),
    FlipRule("opaque-write", RuleScope.IGNORED, leaks.opaque_write),
    # Nothing speaks against a good verdict, but the proof is incomplete.
    FlipRule("no-witness", RuleScope.UNCHECKED, checks.no_witness),
    FlipRule("only-complained", RuleScope.UNCHECKED, checks.only_complained),
    FlipRule("left-over", RuleScope.ALWAYS, coverage.left_over),
    FlipRule("too-few-flips", RuleScope.ALWAYS, coverage.too_few_flips),
    # The good verdicts.
    FlipRule("checked", RuleScope.CHECKED, _checked, HopVerdict.NOTICED),
    FlipRule("replaced", RuleScope.QUIET, _replaced, HopVerdict.HARMLESS),
)
