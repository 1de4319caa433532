"""Reports for CI systems: junit.xml, and summary.md for the step summary of a job."""

from __future__ import annotations

from typing import Any

from straybit.journal.records import Verdict
from straybit.journal.result import RunResult
from straybit.outcome import DANGEROUS, Outcome
from straybit.report import facts, figures
from straybit.report.template import template

LIMIT_BYTES = 1024 * 1024 - 1
"""GitHub refuses a step summary of 1,024 KiB or more."""

ROWS_LIMIT = 200
"""Number of trials that the summary lists per run; the page has them all."""

_CUT = "\n\n*Cut short here: the rest is in report.html and result.json.*\n"


def junit_xml(result: RunResult) -> bytes:
    """Return the XML, with one suite per run.

    An expectation that was not met is a failure, and a reason for having no verdict is an error.
    A trial never fails by itself, because its outcome may be expected,
    but an INVALID one is an error.
    """
    suites = [_suite(run) for run in (result, *result.runs)]
    return template("junit.xml.j2").render(suites=suites, facts=facts, dangerous=DANGEROUS).encode()


def _suite(run: RunResult) -> dict[str, Any]:
    reasons = run.reasons if run.verdict is Verdict.NO_VERDICT else ()
    return {
        "run": run,
        "reasons": reasons,
        "tests": len(run.expectations) + len(run.trials) + len(reasons),
        "failures": sum(not expectation.met for expectation in run.expectations),
        "errors": sum(trial.outcome is Outcome.INVALID for trial in run.faults) + len(reasons),
    }


def summary_md(result: RunResult) -> str:
    """Return the report as Markdown. If it is too long, lines at its end are left out."""
    page = template("summary.md.j2")
    text = page.render(result=result, facts=facts, timings=figures.timings, rows_limit=ROWS_LIMIT)
    data = text.encode()
    if len(data) <= LIMIT_BYTES:
        return text
    kept = data[: LIMIT_BYTES - len(_CUT.encode())]
    return kept[: kept.rfind(b"\n")].decode() + _CUT
