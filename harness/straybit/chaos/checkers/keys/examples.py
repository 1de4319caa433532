"""Reduce the mixed workload of a trial to counts, verdicts and a few examples. No I/O."""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from operator import attrgetter

from straybit.chaos.checkers.keys.harm import KeyFindings, check_keys
from straybit.chaos.checkers.keys.logs import hot_key_logs
from straybit.chaos.checkers.keys.promises import PromiseFindings, check_promises
from straybit.chaos.checkers.keys.violations import Phrases, Violation
from straybit.chaos.history.operations import Get, List, Status
from straybit.chaos.history.records import FaultPeriod, TrialHistory
from straybit.journal.data_checks import (
    HotKeyCheck,
    KeyFault,
    KeyOperation,
    KeyViolation,
    PromiseCheck,
    PromiseVerdict,
)
from straybit.outcome import Outcome

MAX_VIOLATIONS = 7
"""How many violations are kept: enough for each kind of harm to a store, and each promise."""
MAX_FAULTS = 3
"""How many faults a report draws above the operations of a violation."""


def check_hot_keys(history: TrialHistory, outcome: Outcome | None, *, zero: float) -> HotKeyCheck:
    """Summarize a trial's hot keys for its report: counts, verdicts on promises, and examples.

    `outcome` is None if the trial was not judged.
    """
    stores = [check_keys(store) for store in hot_key_logs(history)]
    promises = [_withhold(promise, outcome) for promise in check_promises(history)]
    return HotKeyCheck(
        at_s=round(history.start - zero, 6),
        intact=sum(store.intact for store in stores),
        harmed=sum(len(keys) for store in stores for keys in store.harm.values()),
        unread=sum(len(store.unread) for store in stores),
        promises=tuple(
            PromiseCheck(
                name=promise.name,
                verdict=promise.verdict,
                reason=promise.reason,
                applies=promise.applies,
            )
            for promise in promises
        ),
        violations=tuple(_examples(history, stores, promises))[:MAX_VIOLATIONS],
    )


def _withhold(promise: PromiseFindings, outcome: Outcome | None) -> PromiseFindings:
    """Return the verdict on a store's promise, or "unchecked" if the trial has no verdict.

    A broken promise stays broken in an invalid trial, since a violation needs no valid fault.
    """
    if outcome is None:
        reason = "the trial ended before it was judged"
    elif outcome is Outcome.INVALID and promise.verdict is not PromiseVerdict.BROKEN:
        reason = "the trial has no verdict"
    else:
        return promise
    return PromiseFindings(promise.name, PromiseVerdict.UNCHECKED, reason, applies=promise.applies)


def _examples(
    history: TrialHistory, stores: Sequence[KeyFindings], promises: Sequence[PromiseFindings]
) -> Iterator[KeyViolation]:
    """Yield the examples of inconsistent reads and writes of hot keys that a report shows.

    These are the examples that the verdicts quote, each once.
    Those of lost or wrong data come before those of broken promises.
    """

    def identity_of(violation: Violation) -> tuple[str, str]:
        return violation.key, violation.sentence(history.start)

    examples: dict[tuple[str, str], tuple[Violation, str]] = {}
    for store in stores:
        for kind, violation in store.examples().items():
            examples[identity_of(violation)] = violation, kind.value
    broken: dict[tuple[str, str], list[str]] = {}
    for promise in promises:
        for violation in promise.violations[:1]:
            examples.setdefault(identity_of(violation), (violation, ""))
            broken.setdefault(identity_of(violation), []).append(promise.name)

    for (key, sentence), (violation, harm) in examples.items():
        phrases = violation.phrases(history.start)
        operations = map(_record_operation, phrases)
        yield KeyViolation(
            key=key,
            sentence=sentence,
            decimals=phrases[0].decimals,
            harm=harm,
            promises=tuple(broken.get((key, sentence), ())),
            operations=tuple(sorted(operations, key=attrgetter("invoked"))),
            faults=tuple(_nearest_faults(history, violation)),
        )


def _record_operation(phrases: Phrases) -> KeyOperation:
    operation = phrases.operation
    return KeyOperation(
        node=operation.node,
        request=phrases.request,
        result=phrases.result,
        when=phrases.at,
        is_write=not isinstance(operation.request, Get | List),
        began_s=round(operation.began - phrases.zero, 6),
        ended_s=round(operation.ended - phrases.zero, 6),
        invoked=operation.invoked,
        completed=None if operation.status is Status.UNKNOWN else operation.completed,
    )


def _nearest_faults(history: TrialHistory, violation: Violation) -> Iterator[KeyFault]:
    first = min(operation.began for operation in violation.operations)
    last = max(operation.ended for operation in violation.operations)

    def distance_s(period: FaultPeriod) -> float:
        ended = math.inf if period.ended is None else period.ended
        return max(0.0, period.began - last, first - ended)

    nearest = sorted(history.periods, key=distance_s)[:MAX_FAULTS]
    for period in sorted(nearest, key=attrgetter("began")):
        yield KeyFault(
            what=period.description.removeprefix("the ") or period.name,
            began_s=round(period.began - history.start, 6),
            ended_s=None if period.ended is None else round(period.ended - history.start, 6),
        )
