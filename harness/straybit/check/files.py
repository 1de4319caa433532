"""The files of a check: result.json, report.html, summary.md and junit.xml."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import msgspec

from straybit.check.coverage import MEANING, MessageCoverage, coverage_of, headline, names_of
from straybit.check.findings import remedies, sentence, worst
from straybit.check.notes import notes
from straybit.check.page import check_html
from straybit.check.result import Result
from straybit.check.run_result import repeat_command, run_result
from straybit.check.values import Protection
from straybit.journal.records import Expectation, RunStarted
from straybit.report.junit import junit_xml
from straybit.report.markdown import code, plain, table

COLUMNS = ("message", "flips", "by a check", "by luck", "returned wrong", "stored wrong", "hung", "pass", "coverage")


def remove_files(folder: Path) -> None:
    """Create `folder`, and delete an earlier report there, in case this run writes none. Raises OSError."""
    folder.mkdir(parents=True, exist_ok=True)
    for name in ("result.json", "report.html", "summary.md", "junit.xml"):
        (folder / name).unlink(missing_ok=True)


def write_files(
    result: Result, folder: Path, started: RunStarted, gates: tuple[Expectation, ...] = (), trouble: str = ""
) -> None:
    """Write all four files into `folder`. `trouble` is why there is no verdict. Raises OSError."""
    run = run_result(result, started, gates, trouble)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "result.json").write_bytes(msgspec.json.format(msgspec.json.encode(run), indent=2))
    (folder / "report.html").write_text(check_html(result, command=started.command), encoding="utf-8")
    (folder / "summary.md").write_text("\n".join(_summary_lines(result, gates, trouble)) + "\n", encoding="utf-8")
    (folder / "junit.xml").write_bytes(junit_xml(run))


def _summary_lines(result: Result, gates: tuple[Expectation, ...], trouble: str) -> Iterator[str]:
    """Yield the lines of the summary for a CI's web page."""
    coverage = coverage_of(result.repetitions)
    yield f"## {headline(result, coverage)}"
    yield ""
    if trouble:
        yield f"- No verdict: {plain(trouble)}"
    for verdict in (Protection.THROUGH, Protection.UNCLEAR):
        for name in names_of(coverage, verdict):
            yield f"- {MEANING[verdict].capitalize()}: {plain(name)}"
    for gate in gates:
        yield f"- {'✅' if gate.met else '❌'} {plain(gate.text)}{f': {plain(gate.detail)}' if gate.detail else ''}"
    found = worst(result.repetitions)
    if found:
        yield from ["", "### The worst findings", ""]
    for one in found:
        yield f"1. {plain(sentence(one))}  \n   {code(repeat_command(result, one.shot))}"
    for text in remedies(found):
        yield f"\nWhat helps: {plain(text)}."
    yield from table(COLUMNS, [_cells(row) for row in (*coverage.rows, coverage.total)])
    yield ""
    yield from (f"- {plain(text)}" for text in notes(result))


def _cells(row: MessageCoverage) -> tuple[str, ...]:
    return (row.name, *map(str, row.counts), f"{row.percent}%" if row.values else "-")
