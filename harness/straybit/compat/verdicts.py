"""Verdicts that earlier versions stored: those of runs (0.1), and baselines of checks (0.2)."""

from __future__ import annotations

from typing import Any, TypeVar

import msgspec

from straybit.journal.records import RunStarted, Verdict
from straybit_faults.wire import Direction

R = TypeVar("R", bound=msgspec.Struct)

RULES_ADDED_AFTER_0_1 = (
    "no trial has an unexpected dangerous outcome",
    "every control trial is INVALID",
)
"""How the expectations and reasons begin that version 0.1 did not have."""


def as_judged(result: R, started: RunStarted, damage: str) -> R:
    """Return the result with the verdict that the run had when it ended.

    `damage` describes what is wrong with the journal, if anything.
    In 0.1, only the scenario's own expectations decided, even if another trial was INVALID.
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
    """A flip, and what noticed it."""

    shot: _FlipPosition  # the key in the stored file
    noticed_by: str


class _Baseline(msgspec.Struct, frozen=True):
    flips: tuple[Kept, ...]
    schema: int = 1


_BASELINE = msgspec.json.Decoder(_Baseline)


def read_flips(data: bytes) -> tuple[Kept, ...]:
    """Return the flips of a baseline; none for any other file.

    0.2: a baseline kept the flips that a check had noticed, instead of values.
    """
    try:
        baseline = _BASELINE.decode(data)
    except msgspec.MsgspecError:
        return ()
    return baseline.flips if baseline.schema == 1 else ()
