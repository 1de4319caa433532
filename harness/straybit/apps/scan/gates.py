"""Gates that can fail a check: a minimum share of protected values, and a baseline file."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import msgspec

from straybit.apps.scan.baseline import BaselineReader, BaselineValue, compare, write_baseline
from straybit.apps.scan.report.coverage import MessageCoverage, coverage_of, row_name
from straybit.apps.scan.result import MORE_TIME, CheckResult, Repetition
from straybit.apps.scan.session import CheckSession
from straybit.apps.scan.values import (
    FLIPS_TO_SETTLE,
    MAX_FLIPS_PER_VALUE,
    JudgedValue,
    Protection,
    is_telling,
    judge_values,
    lets_through,
)
from straybit.engine.capture.candidates import ENCRYPTED, ValueKey
from straybit.journal.records import Expectation

MIN_TRIED_SHARE = 0.5
"""A limit is evaluated only if more than this share of the known values was tried."""

MIN_FLIPS_PER_MESSAGE = 3
"""Number of flips needed to decide whether a single message still has its checksum."""

_LOST_VERDICTS = {Protection.THROUGH: "lets damage through", Protection.UNCLEAR: "is unclear"}


class Gates(msgspec.Struct, frozen=True):
    """The result of each gate. If there is no verdict, `trouble` has the reason."""

    expectations: tuple[Expectation, ...] = ()
    trouble: str = ""


class _InconclusiveError(Exception):
    """Raised when a result has too little data to be compared with a limit."""


def flip_baseline(session: CheckSession, baseline: BaselineReader, time_s: float | None) -> None:
    """Flip bits in the baseline's values first, regardless of the limit on flips."""
    expected = baseline(session.targets())

    def is_in_baseline(key: ValueKey) -> bool:
        return any(value.matches(key) for value in expected)

    session.run(
        MAX_FLIPS_PER_VALUE * len(expected), time_s, only=is_in_baseline, is_settled=_is_certain
    )


def _is_certain(flips: Sequence[Repetition]) -> bool:
    """Return whether more flips in a value of the baseline would not change its verdict."""
    if len(flips) < MAX_FLIPS_PER_VALUE:
        flips = list(filter(is_telling, flips))
    unnoticed = sum(map(lets_through, flips))
    if unnoticed == 0:
        return len(flips) >= FLIPS_TO_SETTLE
    if unnoticed == len(flips):
        return len(flips) >= MIN_FLIPS_PER_MESSAGE
    # New messages of the same kind may have no checksum, so each message needs enough flips.
    return len(flips) >= 2 * FLIPS_TO_SETTLE


def judge_gates(
    result: CheckResult,
    *,
    fail_under: float | None = None,
    baseline: BaselineReader | None = None,
    baseline_file: Path | None = None,
) -> Gates:
    """Compare a result with the limits. Without a `baseline`, write one to `baseline_file`."""
    if any(repetition.planned.control for repetition in result.repetitions):
        return Gates()  # no bit was changed
    total = coverage_of(result.repetitions).total
    expectations: list[Expectation] = []
    try:
        if fail_under is not None:
            _require_enough_values(result, total.values)
            expectations.append(_compare_with_limit(total, fail_under))
        if baseline is not None:
            expected = baseline(result.targets)
            expectations.append(_compare_with_baseline(result, total.values, expected))
    except _InconclusiveError as error:
        return Gates(tuple(expectations), str(error))
    if baseline is None and baseline_file is not None:
        expectations.append(_start_baseline(baseline_file, total.values))
    return Gates(tuple(expectations))


def _start_baseline(path: Path, values: Sequence[JudgedValue]) -> Expectation:
    count = write_baseline(path, values)
    if not count:
        return Expectation(text="no baseline was written: no value is protected yet", met=True)
    return Expectation(text=f"{count} protected values are the new baseline", met=True)


def _compare_with_limit(total: MessageCoverage, limit: float) -> Expectation:
    """Return whether the share of protected values reaches a limit."""
    text = f"at least {100 * limit:g}% of the values are protected"
    if not total.values:
        return Expectation(text=text, met=True, detail="no flip changed the result")
    counts = total.counts
    noticed_share = (counts.by_check + counts.by_luck) / counts.flips
    detail = (
        f"{total.count(Protection.PROTECTED)} of {len(total.values)} are, "
        f"which is {total.percent}%; "
        f"the limit counts values, not flips, of which {noticed_share:.0%} were detected"
    )
    if any(value.name == ENCRYPTED for value in total.values):
        detail += "; for the limit, the encrypted data in each direction counts as one value"
    return Expectation(text=text, met=total.share >= limit, detail=detail)


def _compare_with_baseline(
    result: CheckResult, values: Sequence[JudgedValue], expected: Sequence[BaselineValue]
) -> Expectation:
    """Return whether the baseline's values are still protected. Raises _InconclusiveError."""
    # One message that still protects a value is enough, so messages are also judged one by one.
    by_message = judge_values(result.repetitions, lambda flip: (flip.message_key, flip.value))
    well_tried = [value for value in by_message if value.flips >= MIN_FLIPS_PER_MESSAGE]
    pending = _pending_values(expected, result)
    comparison = compare(expected, (*well_tried, *values), pending)

    missing = len(comparison.missing)
    untried = len(pending.intersection(comparison.missing))
    if untried and not comparison.lost:
        advice = _advice_for_untried(result, "time")
        raise _InconclusiveError(f"{untried} values of the baseline were not flipped; {advice}")
    if not expected or missing - untried > len(expected) / 2:
        raise _InconclusiveError(
            f"{missing} of the {len(expected)} values of the baseline were not found. "
            "If they are no longer sent, delete the file to make a new one"
        )

    article = "the" if result.unread else "all"
    text = f"{article} {len(expected)} values of the baseline are still protected"
    if missing:
        text += f" ({missing} were not found)"
    losses = [
        f"{row_name(value.planned)}: {value.name} {_LOST_VERDICTS[value.verdict]}"
        for value in comparison.lost
    ]
    return Expectation(text=text, met=not losses, detail="; ".join(losses))


def _pending_values(expected: Sequence[BaselineValue], result: CheckResult) -> set[BaselineValue]:
    """Return the baseline's values that the check may not have flipped yet."""
    if any(skipped.why.endswith(MORE_TIME) for skipped in result.skipped):
        return set(expected)  # a test that was skipped for time may send any of them
    untried = result.untried()
    return {value for value in expected if any(map(value.matches, untried))}


def _require_enough_values(result: CheckResult, values: Sequence[JudgedValue]) -> None:
    """Raise _InconclusiveError if too few values were tried to compare the result with a limit.

    A value was tried if a flip passed, or if enough flips were noticed.
    """
    needed_flips = result.values(FLIPS_TO_SETTLE)  # some values have fewer plausible bits than that
    for key in result.unjudged():
        del needed_flips[key]
    if not needed_flips and result.unjudged():
        raise _InconclusiveError(
            "no value could be judged, because they differ between runs; use constant test data"
        )
    tried = {flip.planned.value_key for flip in result.repetitions if flip.evidence.is_harmless}
    for value in values:
        key = value.planned.value_key
        if value.verdict is Protection.THROUGH or value.flips >= needed_flips[key]:
            tried.add(key)
    tried &= needed_flips.keys()
    if len(tried) <= MIN_TRIED_SHARE * len(needed_flips):
        raise _InconclusiveError(
            f"only {len(tried)} of {len(needed_flips)} values were tried often enough, "
            f"too few for a limit; {_advice_for_untried(result, 'time', 'flips')}"
        )


def _advice_for_untried(result: CheckResult, *options: str) -> str:
    """Return the reason why values were not tried, or advice to raise the given `options`."""
    flipped_subjects = {target.test for target in result.targets}
    for skipped in result.skipped:
        if skipped.subject in flipped_subjects:
            return f"{skipped.subject} no longer passes without a flip, so its flips ended early"
    prefix = "--" if result.command else "--straybit-"
    return "allow more with " + " and ".join(prefix + option for option in options)
