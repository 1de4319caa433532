"""Limits that make a run fail: a share of protected values, and a baseline of them."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import msgspec

from straybit.capture.candidates import ValueKey
from straybit.check.baseline import BaselineReader, BaselineValue, compare, write_baseline
from straybit.check.report.coverage import MessageCoverage, coverage_of, row_name
from straybit.check.result import MORE_TIME, Repetition, Result
from straybit.check.session import CheckSession
from straybit.check.values import (
    ENOUGH,
    MAX_FLIPS,
    JudgedValue,
    Protection,
    is_telling,
    judge_values,
    lets_through,
)
from straybit.journal.records import Expectation

LEAST = 0.5
"""A limit says nothing unless more than this share of the known values was tried."""

FEW = 3
"""Number of flips that tell whether a single message of a kind still has the checksum
that a baseline expects.
"""


class Gates(msgspec.Struct, frozen=True):
    """The limits in words, and whether they were met; `trouble` is why there is no verdict."""

    expectations: tuple[Expectation, ...] = ()
    trouble: str = ""


class _InconclusiveError(Exception):
    """Raised when a result says too little to be compared with a limit."""


def flip_baseline(session: CheckSession, baseline: BaselineReader, time_s: float) -> None:
    """Flip bits in the baseline's values first, regardless of the limit on flips."""
    kept = baseline(session.targets())

    def is_kept(key: ValueKey) -> bool:
        return any(one.matches(key) for one in kept)

    session.run(MAX_FLIPS * len(kept), time_s, only=is_kept, is_settled=_is_certain)


def _is_certain(flips: Sequence[Repetition]) -> bool:
    """Return whether more flips in a kept value would tell nothing new.

    If only some passed, new messages of the same kind may have no checksum,
    and each message needs enough flips.
    """
    flips = [*filter(is_telling, flips)] if len(flips) < MAX_FLIPS else flips
    through = sum(map(lets_through, flips))
    return (
        len(flips) >= 2 * ENOUGH
        or (len(flips) >= ENOUGH and not through)
        or (through == len(flips) >= FEW)
    )


def judge_gates(
    result: Result,
    *,
    fail_under: float | None = None,
    baseline: BaselineReader | None = None,
    new_baseline: Path | None = None,
) -> Gates:
    """Compare a result with the limits, and write a baseline if there is none yet."""
    if any(one.shot.control for one in result.repetitions):
        return Gates()  # no bit was changed
    total = coverage_of(result.repetitions).total
    expectations: list[Expectation] = []
    try:
        if fail_under is not None:
            _require_enough(result, total.values)
            expectations.append(_compare_with_limit(total, fail_under))
        if baseline is not None:
            expectations.append(
                _compare_with_baseline(result, total.values, baseline(result.targets))
            )
    except _InconclusiveError as error:
        return Gates(tuple(expectations), str(error))
    if new_baseline is not None:
        count = write_baseline(new_baseline, total.values)
        made = f"{count} protected values are the new baseline"
        none = "no baseline was written: no value is protected yet"
        expectations.append(Expectation(text=made if count else none, met=True))
    return Gates(tuple(expectations))


def _compare_with_limit(total: MessageCoverage, limit: float) -> Expectation:
    """Return whether the share of protected values reaches a limit."""
    text = f"at least {limit:.0%} of the values are protected"
    if not total.values:
        return Expectation(text=text, met=True, detail="no flip changed the result")
    flips, by_check, by_luck, *_ = total.counts
    detail = (
        f"{total.count(Protection.PROTECTED)} of {len(total.values)} are, "
        f"which is {total.percent}%; "
        "the limit counts values, not flips, "
        f"of which {(by_check + by_luck) / flips:.0%} were noticed"
    )
    return Expectation(text=text, met=total.share >= limit, detail=detail)


def _compare_with_baseline(
    result: Result, values: Sequence[JudgedValue], kept: Sequence[BaselineValue]
) -> Expectation:
    """Return whether the kept values are still protected. Raises _InconclusiveError."""
    apart = judge_values(result.repetitions, lambda shot: (shot.message_key, shot.value))
    pending = _pending(kept, result)
    found = compare(kept, (*(one for one in apart if one.flips >= FEW), *values), pending)
    untried = len(pending.intersection(found.missing))
    if untried and not found.lost:
        raise _InconclusiveError(f"{untried} values of the baseline were not flipped; {MORE_TIME}")
    if not kept or 2 * (len(found.missing) - untried) > len(kept):
        raise _InconclusiveError(
            f"{len(found.missing)} of the {len(kept)} values of the baseline were not found, "
            "so it says nothing about "
            "this run; if that is right, delete the file to make a new one"
        )
    missing = f" ({len(found.missing)} were not found)" if found.missing else ""
    now = {Protection.THROUGH: "lets damage through", Protection.UNCLEAR: "is unclear"}
    names = "; ".join(f"{row_name(one.shot)}: {one.name} {now[one.verdict]}" for one in found.lost)
    text = f"all {len(kept)} values of the baseline are still protected{missing}"
    return Expectation(text=text, met=not found.lost, detail=names)


def _pending(kept: Sequence[BaselineValue], result: Result) -> set[BaselineValue]:
    """Return the baseline's values that time may have run out for.

    All of them if a test was skipped for time.
    """
    is_late, left = any(one.why.endswith(MORE_TIME) for one in result.skipped), result.untried()
    return {one for one in kept if is_late or any(map(one.matches, left))}


def _require_enough(result: Result, values: Sequence[JudgedValue]) -> None:
    """Raise _InconclusiveError if too few values were tried to compare the result with a limit.

    A value was tried if a flip passed, or if enough were noticed.
    Some values have fewer plausible bits.
    """
    known = result.values(ENOUGH)
    tried = {one.shot.value_key for one in result.repetitions if one.evidence.is_harmless}
    for one in values:
        if one.verdict is Protection.THROUGH or one.flips >= known[one.shot.value_key]:
            tried.add(one.shot.value_key)
    tried &= known.keys()
    if len(tried) <= LEAST * len(known):
        options = "--time and --flips" if result.command else "--straybit-time and --straybit-flips"
        count = f"only {len(tried)} of {len(known)} values were tried often enough"
        raise _InconclusiveError(f"{count}, too few for a limit; allow more with {options}")
