"""Compare the disruptions of a run with those of a baseline file.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from straybit.apps.disrupt.choice import Choice
from straybit.apps.disrupt.model import PlannedFault
from straybit.apps.disrupt.results import (
    NOT_CHOSEN,
    OTHER_SHARD,
    PLAN_VERSION,
    Disruption,
    DisruptReport,
    OrderVerdict,
    RetryOutcome,
)
from straybit.apps.disrupt.rules.table import RULES
from straybit.apps.disrupt.text import describe_call
from straybit.targets.compose.network.traffic import link_ends

_INCOMPLETE = {OrderVerdict.LOST, OrderVerdict.PARTIAL, OrderVerdict.WRONG}
_DAMAGE = {OrderVerdict.DUPLICATED, *_INCOMPLETE}


class DisruptGate:
    """What a `baseline` expects of the faults of a `choice`. Without one, every finding is new."""

    def __init__(self, baseline: DisruptReport | None, choice: Choice) -> None:
        self._choice = choice
        self._baseline = baseline
        known = {} if baseline is None else {one.id: one for one in baseline.disruptions}
        self._earlier: dict[PlannedFault, list[Disruption]] = {}
        found: set[str] = set()
        for planned in (*choice.chosen, *choice.left_out):
            ids = sorted(planned.ids & known.keys())
            found.update(ids)
            stand_in = choice.stand_ins.get(planned)
            tried = planned if stand_in is None else stand_in.planned
            # A fault's own entry decides, rather than those of the faults that it stands for.
            if ids and tried not in self._earlier:
                self._earlier[tried] = [known[id_] for id_ in ids]
        self.gone = [one for one in known.values() if one.id not in found]
        """The entries of the baseline whose message the test no longer causes."""

    def is_regression(self, planned: PlannedFault, now: Disruption) -> bool:
        """Return whether a disruption is a new finding, or its retry ends worse than before."""
        earlier = self._earlier.get(planned, [])
        if self.is_only_warning(planned, now):
            return False
        if now.verdict.is_finding:
            return not any(_is_same_finding(then, now) for then in earlier)
        outcomes = [outcome for outcome in map(_retry_of, earlier) if outcome is not None]
        if now.retry is None or not outcomes:
            return False
        return now.retry.rank > max(outcome.rank for outcome in outcomes)

    def is_only_warning(self, planned: PlannedFault, now: Disruption) -> bool:
        """Return whether the version that wrote the baseline could not have made this finding."""
        baseline = self._baseline
        if baseline is None or not now.verdict.is_finding:
            return False
        if planned.is_at_new_place and baseline.plan_version < PLAN_VERSION:
            return True
        if not baseline.is_of_0_4:
            return False
        is_new_rule = any(rule.name == now.rule and not rule.is_in_0_4 for rule in RULES)
        if is_new_rule or not planned.fault.is_in_0_4:
            return True
        verdicts = {then.verdict for then in self._earlier.get(planned, [])}
        if verdicts == {OrderVerdict.UNCLEAR} and now.verdict in _DAMAGE:
            return True  # it could not tell what the data meant
        ends = link_ends(planned.key.link)
        is_new = planned not in self._earlier
        return is_new and any(link_ends(part.link) == ends for part in baseline.unread)

    def unanswered(
        self, results: Mapping[PlannedFault, Disruption], untried: Mapping[PlannedFault, str]
    ) -> Iterator[str]:
        """Yield a line for each fault that did no harm in the baseline, and has no answer now."""
        for planned, earlier in self._earlier.items():
            now = results.get(planned)
            then = earlier[0]
            if then.verdict.is_finding or then.verdict is OrderVerdict.UNCLEAR:
                continue
            if now is None:
                if untried[planned] not in (NOT_CHOSEN, OTHER_SHARD):
                    yield f"{describe_call(then)} was not tried, because {untried[planned]}"
            elif _lacks_answer(then, now):
                yield f"{describe_call(now)} is {now.verdict}: {now.reason}"


def _is_same_finding(then: Disruption, now: Disruption) -> bool:
    # Version 0.4, which names no step, drew the lines between these three differently.
    is_renamed = not then.step and {then.verdict, now.verdict} <= _INCOMPLETE
    return then.verdict is now.verdict or is_renamed


def _retry_of(disruption: Disruption) -> RetryOutcome | None:
    """Return what a retry does. After a harmless verdict, there is nothing left for it to heal."""
    return RetryOutcome.HEALS if disruption.verdict.is_harmless else disruption.retry


def _lacks_answer(then: Disruption, now: Disruption) -> bool:
    if now.verdict is OrderVerdict.INTERRUPTED:
        return now.retry is None and _retry_of(then) is not None
    return now.verdict is OrderVerdict.UNCLEAR
