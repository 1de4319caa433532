"""The journals of runs in version 0.1, which had fewer rules for a verdict."""

from __future__ import annotations

from typing import Any, TypeVar

import msgspec

from straybit.journal.records import RunStarted, Verdict

R = TypeVar("R", bound=msgspec.Struct)

RULES_ADDED_AFTER_0_1 = (
    "no trial has an unexpected dangerous outcome",
    "no control trial has a verdict",
)
"""Prefixes of the expectations and reasons that were added after version 0.1."""


def as_judged(result: R, started: RunStarted, damage: str) -> R:
    """Return the result with the verdict that the run had when it ended.

    `damage` describes what is wrong with the journal, if anything.
    In 0.1, only the scenario's own expectations decided the verdict, even if a trial was INVALID.
    """
    if started.services or not started.servers:  # later versions also list the services
        return result
    untyped: Any = result
    expectations = tuple(
        expectation
        for expectation in untyped.expectations
        if not expectation.text.startswith(RULES_ADDED_AFTER_0_1)
    )
    reasons = tuple(
        reason for reason in untyped.reasons if not reason.startswith(RULES_ADDED_AFTER_0_1)
    )
    if damage:
        verdict = Verdict.NO_VERDICT
    elif not all(expectation.met for expectation in expectations):
        verdict = Verdict.NOT_MET
    elif reasons:
        verdict = Verdict.NO_VERDICT
    else:
        verdict = Verdict.MET
    return msgspec.structs.replace(
        result, verdict=verdict, expectations=expectations, reasons=reasons
    )
