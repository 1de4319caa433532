"""summary.md of a check, for a CI's web page.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterator

from straybit.apps.scan.report.coverage import (
    COLUMN_NAMES,
    VERDICT_WORDS,
    MessageCoverage,
    headline,
    names_of,
)
from straybit.apps.scan.report.findings import sentence
from straybit.apps.scan.report.notes import describe_unread
from straybit.apps.scan.report.reader import RecordedCheck
from straybit.report.markdown import code, plain, table


def check_markdown(check: RecordedCheck) -> str:
    """Return the summary."""
    rows = [_cells(row) for row in (*check.coverage.rows, check.coverage.total)]
    lines = [
        f"## {headline(check.repetitions, check.coverage)}",
        "",
        *_verdict_lines(check),
        *_finding_lines(check),
        *table(("message", *COLUMN_NAMES, "coverage"), rows),
        "",
        *(f"- {plain(note)}" for note in check.notes),
    ]
    return "\n".join(lines) + "\n"


def _verdict_lines(check: RecordedCheck) -> Iterator[str]:
    for reason in check.run.reasons:
        yield f"- No verdict: {plain(reason)}"
    for unread in check.unread:
        yield f"- {plain(describe_unread(unread))}"
    for verdict, words in VERDICT_WORDS.items():
        for name in names_of(check.coverage, verdict):
            yield f"- {words.capitalize()}: {plain(name)}"
    for expectation in check.run.expectations:
        mark = "✅" if expectation.met else "❌"
        detail = f": {plain(expectation.detail)}" if expectation.detail else ""
        yield f"- {mark} {plain(expectation.text)}{detail}"


def _finding_lines(check: RecordedCheck) -> Iterator[str]:
    findings = check.worst
    if findings:
        yield from ["", "### The worst findings", ""]
    for finding in findings:
        yield f"1. {plain(sentence(finding))}  "  # two spaces break the line
        yield f"   {code(check.repeat_command(finding))}"
    for remedy in check.remedies:
        yield f"\nWhat helps: {plain(remedy)}."


def _cells(row: MessageCoverage) -> tuple[str, ...]:
    return (row.name, *map(str, row.shown_counts), row.percent_text)
