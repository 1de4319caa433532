"""Apply the table of rules to the trials of a history."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.history import DisruptHistory
from straybit.apps.disrupt.results import OrderVerdict, RetryOutcome
from straybit.apps.disrupt.rules.evidence import StepEvidence
from straybit.apps.disrupt.rules.noise import LaterNoise
from straybit.apps.disrupt.rules.table import RULES, DisruptRule, Grounds
from straybit.apps.disrupt.rules.usual import UsualRun
from straybit.apps.disrupt.rules.wording import describe_deviation, describe_rows
from straybit.engine.state.effects import Column, Measure

MAX_EVIDENCE_LINES = 8
MAX_CALLS_NAMED = 2


@dataclass(frozen=True, kw_only=True)
class Ruling:
    """The verdict on a fault. `tables` are those with damage; for the rest, see `Disruption`."""

    rule: DisruptRule
    verdict: OrderVerdict
    step: str
    reason: str
    evidence: tuple[str, ...]
    tables: tuple[Column, ...]
    retry: RetryOutcome | None
    recovered_s: float | None
    is_reproduced: bool | None = None
    may_be_noise: bool = False
    """Whether a later run without a fault could still show that the damage is none."""


def judge_history(history: DisruptHistory, ignored: Collection[Column] = ()) -> dict[str, Ruling]:
    """Return the ruling on each fault, by its id. The `ignored` tables are not compared."""
    noise = find_noise(history)
    rulings = defaultdict(list)
    for trial in history.trials:
        facts = noise.evidence_for(trial)
        facts.ignored = frozenset(ignored)
        rulings[trial.id].append(rule_on(facts))
    return {id_: combine(of_fault) for id_, of_fault in rulings.items()}


def find_noise(history: DisruptHistory) -> LaterNoise:
    """Return what all runs without a fault show to be noise."""
    noise = LaterNoise(UsualRun(history))
    noise.learn(history.trials)
    return noise


def rule_on(facts: StepEvidence) -> Ruling:
    """Return the ruling of the first rule that applies."""
    rule, grounds = next((rule, grounds) for rule in RULES if (grounds := rule.applies(facts)))
    step = grounds.step or facts.usual.steps[facts.hit - 1].name
    differences = [*map(describe_deviation, grounds.deviations), *grounds.details]
    reason = f"{grounds.summary}: {differences[0]}" if grounds.deviations else grounds.summary
    has_recovered = facts.is_followed_up and not facts.trial.needed_restart
    has_recovered &= not facts.trial.fault.spec.wait_s  # that time is not held to the budget
    has_recovered &= grounds.has_recovered
    return Ruling(
        rule=rule,
        verdict=rule.verdict,
        step=step,
        reason=reason,
        evidence=(*_first_lines(differences), *_context(facts, grounds)),
        tables=tuple(dict.fromkeys(deviation.column.rows for deviation in grounds.deviations)),
        retry=facts.retry,
        may_be_noise=bool(grounds.deviations) and not any(map(facts.is_proven, grounds.deviations)),
        recovered_s=round(facts.recovery.at_most_s, 1) if has_recovered else None,
    )


def combine(rulings: Sequence[Ruling]) -> Ruling:
    """Return the result of one fault's trials.

    Stored damage counts even if it came once. Anything else may be due to a busy machine.
    """
    worst = min(rulings, key=lambda ruling: [*OrderVerdict].index(ruling.verdict))
    if len(rulings) == 1 or not worst.verdict.is_finding:
        return worst
    if all(ruling.verdict.is_finding for ruling in rulings):
        return replace(worst, is_reproduced=True)
    if worst.tables:
        reason = f"{worst.reason} (only once in {len(rulings)} trials)"
        return replace(worst, reason=reason, is_reproduced=False)
    reason = f"{worst.verdict} only once ({worst.reason}). Repeat this one on an idle machine"
    return replace(worst, verdict=OrderVerdict.UNCLEAR, reason=reason, is_reproduced=False)


def _first_lines(lines: Sequence[str]) -> Sequence[str]:
    if len(lines) <= MAX_EVIDENCE_LINES:
        return lines
    return [*lines[:MAX_EVIDENCE_LINES], f"and {len(lines) - MAX_EVIDENCE_LINES} more"]


def _context(facts: StepEvidence, grounds: Grounds) -> list[str]:
    """Return the rows and the calls behind a verdict."""
    lines: list[str] = []
    if facts.trial.fault is CallFault.REPEATED:
        lines.append(f"requests lost in a row: {facts.trial.hits}")
    for deviation in grounds.deviations[:1]:
        if deviation.is_excess and deviation.quantity.measure is Measure.ROWS:
            lines += describe_rows(deviation.rows)
    lines += [f"executed again: {write}" for write in facts.repeated[:MAX_CALLS_NAMED]]
    if grounds.deviations:
        lines += [f"never executed: {write}" for write in facts.omitted[:MAX_CALLS_NAMED]]
    return lines
