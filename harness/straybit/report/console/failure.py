"""The message of a failure for the terminal. The exception and the files keep their own."""

from __future__ import annotations

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.errors import InvalidTrial, Retry, TargetError, TrialFailed
from straybit.chaos.trial.acceptance import history_behind, risks_behind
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
        details = [line for line in str(error).splitlines() if line != error.outcome_line]
        return "\n".join([f"{headline}.", *details])
    return str(error)
