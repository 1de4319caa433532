"""The message of a failure for the terminal. The exception and the files keep their own."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.errors import InvalidTrial, Retry, TargetError, TrialFailed
from straybit.chaos.gaps import DefectError
from straybit.chaos.history.advice import AsideLine, CauseLine, RemedyLine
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
    risks = failure.risks if isinstance(failure, DefectError) else risks_behind(failure)
    sentence, *details = explain_error(failure).split("\n")
    return Finding(
        sentence=sentence,
        evidence=details[0] if risks_behind(failure) else "",
        risks=tuple(map(str, risks)),
        explanations=_find_explanations(failure.advice_lines),
    )


def _find_explanations(lines: Iterable[str]) -> tuple[Explanation, ...]:
    """Return each cause among some lines of advice. Neighbouring causes may share a remedy."""
    explanations: list[Explanation] = []
    for line in lines:
        if isinstance(line, CauseLine):
            explanations.append(Explanation(line.text, str(line)))
        elif isinstance(line, RemedyLine) and explanations and not explanations[-1].remedy:
            explanations[-1] = replace(explanations[-1], remedy=str(line))
        elif isinstance(line, AsideLine) and explanations:
            remedy = f"{explanations[-1].remedy}\n{line}".lstrip("\n")
            explanations[-1] = replace(explanations[-1], remedy=remedy)
    return tuple(explanations)
