"""The result of a check for a terminal of 80 columns, readable without colour."""

from __future__ import annotations

import textwrap
from collections.abc import Iterator, Sequence

from straybit.apps.scan.report.coverage import (
    VERDICT_WORDS,
    Coverage,
    MessageCoverage,
    headline,
    names_of,
)
from straybit.apps.scan.report.findings import sentence
from straybit.apps.scan.report.notes import describe_unread
from straybit.apps.scan.report.reader import RecordedCheck
from straybit.quoting.gate import quote

LINE_WIDTH = 79
NAME_WIDTH = 36
COLUMNS = ("flips", "check", "luck", "wrong", "hung", "missed", "cover")
MIN_COLUMN_WIDTH = 6

MAX_ROWS = 30
"""Maximum number of table rows. The kinds of messages with the lowest coverage are shown."""

MAX_NAMED_MESSAGES = 8
"""Number of messages whose unprotected values are named."""


def result_lines(check: RecordedCheck) -> Iterator[str]:
    """Yield the verdict, a table like a coverage report, the worst findings, notes and gates."""
    coverage = check.coverage
    if not coverage.rows:
        return
    yield from _wrap(headline(check.repetitions, coverage))
    yield from unread_lines(check)
    yield ""
    yield from _table(coverage)
    yield ""
    yield from _unprotected_values(coverage)
    findings = check.worst
    for number, finding in enumerate(findings, 1):
        yield from _wrap(f"{number}. {sentence(finding)}", indent="   ")
    if findings:  # in one line, so that it can be copied
        yield quote(f"Repeat the first: {check.repeat_command(findings[0])}")
    for remedy in check.remedies:
        yield from _wrap(f"What helps: {remedy}.")
    for note in check.notes:
        yield from _wrap(f"- {note}", indent="  ")
    for expectation in check.run.expectations:
        status = "ok" if expectation.met else "FAILED"
        detail = f": {expectation.detail}" if expectation.detail else ""
        yield quote(f"{status}: {expectation.text}{detail}")


def unread_lines(check: RecordedCheck) -> Iterator[str]:
    """Yield the traffic that could not be read. It is also shown if there is no verdict."""
    for unread in check.unread:
        yield from _wrap(describe_unread(unread), indent="  ")


def shorten(names: Sequence[str]) -> list[str]:
    """Return names that fit into the table and stay distinguishable.

    The middle of a long name is left out. If names then look the same, more of the end is kept.
    """
    for kept_at_end in range(NAME_WIDTH // 2, NAME_WIDTH - 5):
        short_names = [_without_middle(name, kept_at_end) for name in names]
        if len(set(short_names)) == len(set(names)):
            return short_names
    return [_numbered(name, number) for number, name in enumerate(names, 1)]


def _without_middle(name: str, kept_at_end: int) -> str:
    if len(name) < NAME_WIDTH:
        return name
    kept_at_start = NAME_WIDTH - 1 - len("...") - kept_at_end
    return f"{name[:kept_at_start]}...{name[-kept_at_end:]}"


def _numbered(name: str, number: int) -> str:
    if len(name) < NAME_WIDTH:
        return name
    return f"{name[: NAME_WIDTH - 10]}... {number}"


def _table(coverage: Coverage) -> Iterator[str]:
    rows = coverage.rows[:MAX_ROWS]
    names = shorten([quote(row.name) for row in rows])
    yield _table_line("message", COLUMNS)
    yield "-" * LINE_WIDTH
    for name, row in zip(names, rows, strict=True):
        yield _table_line(name, _cells(row))
    if len(coverage.rows) > MAX_ROWS:
        yield (
            f"(the {MAX_ROWS} kinds of messages with the lowest coverage; "
            f"the report has all {len(coverage.rows)})"
        )
    yield "-" * LINE_WIDTH
    yield _table_line(coverage.total.name, _cells(coverage.total))


def _cells(row: MessageCoverage) -> tuple[int | str, ...]:
    flips, by_check, by_luck, failed, stored, unnoticed, hung, missed = row.shown_counts
    wrong = failed + stored + unnoticed
    return (flips, by_check, by_luck, wrong, hung, missed, row.percent_text)


def _table_line(name: str, cells: Sequence[int | str]) -> str:
    line = name.ljust(NAME_WIDTH)
    for heading, cell in zip(COLUMNS, cells, strict=True):
        line += str(cell).rjust(max(MIN_COLUMN_WIDTH, len(heading) + 1))
    return line


def _unprotected_values(coverage: Coverage) -> Iterator[str]:
    for verdict, words in VERDICT_WORDS.items():
        names = list(names_of(coverage, verdict))
        if not names:
            continue
        listed = "; ".join(names[:MAX_NAMED_MESSAGES])
        if len(names) > MAX_NAMED_MESSAGES:
            listed += f"; and {len(names) - MAX_NAMED_MESSAGES} more"
        yield from _wrap(f"{words.capitalize()}: {listed}.", indent="  ")


def _wrap(text: str, indent: str = "") -> list[str]:
    """Quote a paragraph, and break it into lines. A break must not split a secret from its name."""
    quoted = quote(" ".join(text.splitlines()))
    return textwrap.wrap(quoted, LINE_WIDTH, subsequent_indent=indent, break_on_hyphens=False)
