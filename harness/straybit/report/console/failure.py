"""The message of a failure for the terminal. The exception and the files keep their own."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from straybit.causes.records import Advice, Cause, Defect
from straybit.causes.wording import describe_cause, describe_remedy
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.risks import find_workload_risks
from straybit.chaos.errors import InvalidTrial, Retry, TargetError, TrialFailed
from straybit.chaos.gaps import DefectError
from straybit.chaos.trial.acceptance import history_behind, risks_behind
from straybit.journal.records import Explanation, Finding
from straybit.report.console.harm import summarize_harm


def explain_error(error: BaseException) -> str:
    """Return the message, with a first line that needs no glossary."""
    if isinstance(error, InvalidTrial) and not isinstance(error, TargetError):
        advice = "This test neither passed nor failed."
        if error.retry is not Retry.NEVER:  # if a load was measured, the explanation names it
            advice += " Run it again."
        return f"No verdict: {error.explanation}\n{advice}"
    if isinstance(error, TrialFailed) and (risks := risks_behind(error)):
        headline = summarize_harm(TrialFindings(history_behind(error)), risks)
        details = [line for line in str(error).split("\n") if line != error.outcome_line]
        return "\n".join([f"{headline}.", *details])
    return str(error)


def describe_finding(failure: TrialFailed) -> Finding:
    """Return what the short answer of a run says about a failure."""
    sentence, *details = explain_error(failure).split("\n")
    defects = (part for part in failure.advice_parts if isinstance(part, Defect))
    finding = Finding(
        sentence=sentence,
        explanations=_record_causes(failure.advice_parts),
        defects=tuple(map(_describe_defect, defects)),
    )
    if isinstance(failure, DefectError):
        return replace(finding, risks=tuple(map(str, failure.risks)))
    if not (risks := risks_behind(failure)):
        return finding
    workload_risks = find_workload_risks(TrialFindings(history_behind(failure)))
    return replace(
        finding,
        evidence=details[0],
        risks=tuple(map(str, risks)),
        workload_risks=tuple(map(str, workload_risks)),
    )


def _describe_defect(defect: Defect) -> Finding:
    explanations = _record_causes(defect.advice)
    return Finding(sentence=defect.sentence, risks=(str(defect.risk),), explanations=explanations)


def _record_causes(advice: Iterable[Advice | Defect]) -> tuple[Explanation, ...]:
    return tuple(record_cause(part) for part in advice if isinstance(part, Cause))


def record_cause(cause: Cause) -> Explanation:
    """Return a cause as the journal keeps it: with its fields, and in today's words."""
    remedy = cause.remedy
    return Explanation(
        key=cause.key,
        cause=describe_cause(cause),
        remedy="\n".join(describe_remedy(cause)),
        kind=cause.kind,
        services=cause.services,
        subject=cause.subject,
        has_hit_own_data=cause.has_hit_own_data,
        changes=remedy.changes if remedy else (),
        steps=remedy.steps if remedy else (),
    )
