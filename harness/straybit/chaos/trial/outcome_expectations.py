"""What a test can expect of a finished trial. The checks raise TrialFailed or InvalidTrial."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from straybit.chaos.checkers.data.once import WriteOnceFindings
from straybit.chaos.checkers.data.own import OwnDataFindings
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.record import outcome_if_logged
from straybit.chaos.checkers.table import why_untimed
from straybit.chaos.checkers.timeliness import Timing, judge_recovery
from straybit.chaos.checkers.validity import (
    describe_missing_logs,
    excuse_outcome,
)
from straybit.chaos.errors import (
    TrialFailed,
    UnknownCheckError,
)
from straybit.chaos.history.problems import sentences
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.trial.failures import fail, require_valid, void
from straybit.chaos.trial.wording import describe_unexpected
from straybit.journal import records
from straybit.outcome import DANGEROUS, Outcome
from straybit.quoting.excerpts import one_line
from straybit_faults.flip import Flip
from straybit_faults.names import suggest_alternatives

HARMLESS = frozenset(Outcome) - DANGEROUS - {Outcome.INVALID, Outcome.NOTICED}
"""Outcomes that pass without `expect_outcome`, provided that the system recovers."""


def parse_outcomes(names: Sequence[Outcome | str]) -> frozenset[Outcome]:
    """Convert names of trial outcomes, such as `DETECTED`, to members of `Outcome`.

    Raises UnknownCheckError.
    """
    known = [str(outcome) for outcome in Outcome]
    for name in names:
        if name not in known:
            suggestion = suggest_alternatives(name, known, "there are")
            raise UnknownCheckError(f"there is no outcome {name!r}; {suggestion}")
    return frozenset(map(Outcome, names))


def with_expected(record: records.Trial, expected: frozenset[Outcome]) -> records.Trial:
    """Return a trial's record with the outcome that its test expects filled in.

    If the test expects several, prefer the one that occurred.
    """
    if not expected:
        return record
    outcome = record.outcome if record.outcome in expected else min(expected)
    return msgspec.structs.replace(record, expected=outcome)


def check_outcome(
    record: records.Trial,
    findings: TrialFindings,
    *,
    expected: frozenset[Outcome],
    flips: Sequence[Flip],
    suspects: Sequence[str],
    gets_advice: bool = False,
) -> None:
    """Raise TrialFailed if a trial's outcome is not one of those that its test expects.

    If the test expects none in particular, any harmless outcome passes.
    `suspects` are earlier flips that nobody noticed.
    With `gets_advice`, the message has no advice, since that is added at the end of the test.
    """
    _require_known_outcome(record.outcome, findings, expected)
    if record.outcome in expected:
        return
    is_harmless = record.outcome in HARMLESS and not findings.stays_broken
    if is_harmless and not expected:
        return
    require_valid(findings)
    message = describe_unexpected(
        record, findings, flips=flips, expected=expected, suspects=suspects, gets_advice=gets_advice
    )
    excuse = excuse_outcome(findings, record.outcome, expected) if is_harmless else ""
    try:
        fail(findings.history, message, unless=excuse)
    except TrialFailed as failure:
        if not expected:  # a test that names outcomes needs the name of this one
            failure.outcome_line = failure.reason
        raise


def _require_known_outcome(
    outcome: Outcome, findings: TrialFindings, expected: frozenset[Outcome]
) -> None:
    """Raise InvalidTrial if `expect_outcome` cannot be decided, as a node's log is unavailable.

    That is so if an error about damage in that log would change whether the expectation is met.
    """
    missing = findings.history.missing_logs
    if not missing or outcome is Outcome.INVALID:
        return
    if (outcome in expected) != (outcome_if_logged(findings) in expected):
        void(findings.history, describe_missing_logs("expect_outcome", missing))


def check_recovered(
    findings: TrialFindings, within_s: float, *, system: InstrumentedSystem
) -> None:
    """Check that probes have seen the system recover in time, with all its data."""
    history = findings.history
    if findings.has_lost_writes:
        own = OwnDataFindings(history)
        through = WriteOnceFindings(history).harm_through_application
        lines = [
            findings.data_problems[0],
            *map(one_line, [*through, *own.harm, *sentences(own.unread)]),
            *history.effects,
            findings.recovery.problems[0],
        ]
        fail(history, "\n".join(dict.fromkeys(lines)))
    verdict = judge_recovery(findings, within_s, steady_s=system.steady_s)
    if verdict.is_doubt:
        void(history, verdict.message, verdict.retry)
    if verdict.timing is Timing.MISSED:
        fail(history, "\n".join([verdict.message, *history.effects]))
    if late := [line for data in findings.data for line in data.late]:
        fail(history, "\n".join([*late, *history.effects]))
    if reason := why_untimed(history):
        void(history, f"{reason}. {system.probe_advice}".strip())
