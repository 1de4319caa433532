"""Reports for CI systems: junit.xml, and summary.md for the step summary of a job."""

from __future__ import annotations

from straybit.journal.result import RunResult
from straybit.report import facts, figures
from straybit.report.run_junit import run_junit_xml
from straybit.report.template import template

LIMIT_BYTES = 1024 * 1024 - 1
"""GitHub refuses a step summary of 1,024 KiB or more."""

ROWS_LIMIT = 200
"""Number of trials that the summary lists per run; the page has them all."""

_CUT = "\n\n*Cut short here: the rest is in report.html and result.json.*\n"


def junit_xml(result: RunResult) -> bytes:
    """Return the XML of a run that is not a pytest suite."""
    return run_junit_xml(result)


def summary_md(result: RunResult) -> str:
    """Return the report as Markdown. If it is too long, lines at its end are left out."""
    page = template("summary.md.j2")
    text = page.render(result=result, facts=facts, timings=figures.timings, rows_limit=ROWS_LIMIT)
    data = text.encode()
    if len(data) <= LIMIT_BYTES:
        return text
    kept = data[: LIMIT_BYTES - len(_CUT.encode())]
    return kept[: kept.rfind(b"\n")].decode() + _CUT
