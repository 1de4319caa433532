"""What a test can expect of changed messages. The checks raise TrialFailed or InvalidTrial."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NoReturn

from straybit.chaos.checkers.clients import first_sent_at
from straybit.chaos.checkers.containment import can_see_spread, describe_escapes, describe_unchecked
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.load import excuse_absence, excuse_delay
from straybit.chaos.checkers.table import NO_STATE, describe_harm
from straybit.chaos.checkers.validity import (
    describe_missing_logs,
)
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.trial.failures import fail, void
from straybit.chaos.trial.wording import describe_undetected
from straybit.journal import records


def slowest_of(delays: Sequence[float | None]) -> float | None:
    """Return the longest of the times until some awaited events, or None if one never came."""
    return None if None in delays else max(delay or 0.0 for delay in delays)


def check_detected(
    findings: TrialFindings,
    by: str | None,
    within_s: float,
    *,
    system: InstrumentedSystem,
    until: float,
) -> None:
    """Check that the system detected each flipped message within `within_s` seconds.

    `by` names the check that must detect it; by default, any check counts.
    The trial has waited up to the time `until`.
    """
    history = findings.history
    delays = findings.detection.delays(by)
    slowest_s = slowest_of(delays or (None,))
    if slowest_s is None:
        _fail_undetected(findings, by, within_s, system=system, until=until)
    if slowest_s > within_s:
        subject = f"{by} detected the flip" if by else "the flip was detected"
        sent_at = findings.detection.receipts[delays.index(slowest_s)].sent or 0.0
        fail(
            history,
            f"{subject} after {slowest_s:.2f} s, expected within {within_s:g} s",
            unless=excuse_delay(history, slowest_s, since=sent_at, limit_s=within_s),
        )


def _fail_undetected(
    findings: TrialFindings,
    by: str | None,
    within_s: float,
    *,
    system: InstrumentedSystem,
    until: float,
) -> NoReturn:
    require_logs(findings, by, system=system)
    history = findings.history
    harm = describe_early_harm(findings)
    message = harm + describe_undetected(findings, by, within_s, advice=system.check_advice)
    if by is not None and history.receipts:
        reaction = system.describe_reaction(by, history.receipts[0])
        message = f"{message}\n{reaction}".rstrip()
    # In both cases, the flip would not have been rejected, however idle the machine was.
    if by is not None and (reason := system.why_blind(by)):
        fail(history, f"{message}\n{reason}")
    if harm:
        fail(history, message)
    sent_at = first_sent_at(history)
    excuse = excuse_absence(history, until - sent_at, since=sent_at, limit_s=within_s)
    fail(history, message, unless=excuse)


def describe_early_harm(findings: TrialFindings) -> str:
    """Describe the worst wrong data or crash that a trial has seen so far, or return "".

    This becomes the first line of the failure message when no check has detected a flip.
    """
    if findings.has_wrong_data or findings.crashed:
        return f"{next(describe_harm(findings))}\n"
    return ""


def require_logs(findings: TrialFindings, by: str | None, *, system: InstrumentedSystem) -> None:
    """Raise InvalidTrial if a node may have reported damage in a log that is not available.

    Do nothing if the trial has seen wrong data or a crash.
    """
    history = findings.history
    if not history.missing_logs or findings.has_wrong_data or findings.crashed:
        return
    if missing := system.missing_logs(history.missing_logs, by):
        void(history, describe_missing_logs("expect_detected", missing))


def check_contained(record: records.Trial, findings: TrialFindings) -> None:
    """Check that a flip's damage did not spread beyond the node that received the message.

    The check also fails if that is not known.
    """
    history = findings.history
    if escape := next(describe_escapes(record, findings), ""):
        fail(history, escape)
    if not can_see_spread(findings):
        void(history, f"{NO_STATE}, so cannot tell whether damage spread")
    if unchecked := list(describe_unchecked(record, findings)):
        fail(history, f"cannot tell whether the damage spread: {'; '.join(unchecked)}")
