"""Verdicts that earlier versions stored: those of runs (0.1), and baselines of checks (0.2)."""

from __future__ import annotations

from typing import Any, TypeVar

import msgspec

from straybit.journal.records import RunStarted, Verdict
from straybit_faults.wire import Direction

R = TypeVar("R", bound=msgspec.Struct)

LATER_RULES = ("no trial has an unexpected dangerous outcome", "every control trial is INVALID")
"""Beginnings of expectations and reasons that 0.1 did not know."""


def as_judged(result: R, started: RunStarted, damage: str) -> R:
    """Return the result with the verdict that the run had when it ended.

    0.1: only the scenario's own expectations decided, even if another trial was INVALID.
    """
    if started.services or not started.servers:  # later versions also list the services
        return result
    known: Any = result
    expectations = tuple(one for one in known.expectations if not one.text.startswith(LATER_RULES))
    reasons = tuple(reason for reason in known.reasons if not reason.startswith(LATER_RULES))
    verdict = Verdict.NO_VERDICT if damage or reasons else Verdict.MET
    if not damage and not all(one.met for one in expectations):
        verdict = Verdict.NOT_MET
    return msgspec.structs.replace(
        result, verdict=verdict, expectations=expectations, reasons=reasons
    )


class Shot(msgspec.Struct, frozen=True):
    """Where a bit was flipped."""

    kind: str
    direction: Direction
    field: str
    bit: int


class Kept(msgspec.Struct, frozen=True):
    """A flip, and what noticed it."""

    shot: Shot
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
        found = _BASELINE.decode(data)
    except msgspec.MsgspecError:
        return ()
    return found.flips if found.schema == 1 else ()
