"""Verdicts that earlier versions stored: those of runs (0.1), and baselines of checks (0.2)."""

from __future__ import annotations

from typing import Any, TypeVar

import msgspec

from straybit.journal.records import RunStarted, Verdict
from straybit_faults.wire import Direction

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


class _FlipPosition(msgspec.Struct, frozen=True):
    """Where a bit was flipped."""

    kind: str
    direction: Direction
    field: str
    bit: int


class Kept(msgspec.Struct, frozen=True):
    """A flip stored in a baseline file, and the check that detected it."""

    shot: _FlipPosition  # the key in the stored file
    noticed_by: str


class _Baseline(msgspec.Struct, frozen=True):
    flips: tuple[Kept, ...]
    schema: int = 1


_BASELINE = msgspec.json.Decoder(_Baseline)


def read_flips(data: bytes) -> tuple[Kept, ...]:
    """Return the flips in a baseline file of 0.2, or an empty tuple for any other data.

    In 0.2, a baseline stored the detected flips. Later versions store values.
    """
    try:
        baseline = _BASELINE.decode(data)
    except msgspec.MsgspecError:
        return ()
    return baseline.flips if baseline.schema == 1 else ()
