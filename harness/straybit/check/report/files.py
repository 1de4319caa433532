"""The files of a check: result.json, report.html, summary.md and junit.xml."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import msgspec

from straybit.check.judge import FlipResult, outcome_of
from straybit.check.report.coverage import (
    MEANING,
    MessageCoverage,
    coverage_of,
    headline,
    names_of,
    row_name,
)
from straybit.check.report.findings import is_finding, remedies, sentence, worst
from straybit.check.report.notes import notes
from straybit.check.report.page import check_html
from straybit.check.result import Repetition, Result
from straybit.journal.records import (
    Error,
    Expectation,
    JournalRecord,
    LogLine,
    RunStarted,
    Table,
    Trial,
)
from straybit.journal.result import RunResult, fold
from straybit.report.ci import junit_xml
from straybit.report.markdown import code, plain, table

COLUMNS = (
    "message",
    "flips",
    "by a check",
    "by luck",
    "returned wrong",
    "stored wrong",
    "hung",
    "pass",
    "coverage",
)


def remove_files(folder: Path) -> None:
    """Create `folder`, and delete an earlier report there, in case this run writes none.

    Raises OSError.
    """
    folder.mkdir(parents=True, exist_ok=True)
    for name in ("result.json", "report.html", "summary.md", "junit.xml"):
        (folder / name).unlink(missing_ok=True)


def write_files(
    result: Result,
    folder: Path,
    started: RunStarted,
    gates: tuple[Expectation, ...] = (),
    trouble: str = "",
) -> None:
    """Write all four files into `folder`. `trouble` is why there is no verdict. Raises OSError."""
    run = run_result(result, started, gates, trouble)
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "result.json").write_bytes(msgspec.json.format(msgspec.json.encode(run), indent=2))
    (folder / "report.html").write_text(
        check_html(result, command=started.command), encoding="utf-8"
    )
    (folder / "summary.md").write_text(
        "\n".join(_summary_lines(result, gates, trouble)) + "\n", encoding="utf-8"
    )
    (folder / "junit.xml").write_bytes(junit_xml(run))


def _summary_lines(result: Result, gates: tuple[Expectation, ...], trouble: str) -> Iterator[str]:
    """Yield the lines of the summary for a CI's web page."""
    coverage = coverage_of(result.repetitions)
    yield f"## {headline(result, coverage)}"
    yield ""
    if trouble:
        yield f"- No verdict: {plain(trouble)}"
    for verdict, meaning in MEANING.items():
        for name in names_of(coverage, verdict):
            yield f"- {meaning.capitalize()}: {plain(name)}"
    for gate in gates:
        yield (
            f"- {'✅' if gate.met else '❌'} "
            f"{plain(gate.text)}{f': {plain(gate.detail)}' if gate.detail else ''}"
        )
    found = worst(result.repetitions)
    if found:
        yield from ["", "### The worst findings", ""]
    for one in found:
        yield f"1. {plain(sentence(one))}  \n   {code(result.repeat_command(one.shot))}"
    for text in remedies(found):
        yield f"\nWhat helps: {plain(text)}."
    yield from table(COLUMNS, [_cells(row) for row in (*coverage.rows, coverage.total)])
    yield ""
    yield from (f"- {plain(text)}" for text in notes(result))


def _cells(row: MessageCoverage) -> tuple[str, ...]:
    return (row.name, *map(str, row.counts), f"{row.percent}%" if row.values else "-")


def run_result(
    result: Result,
    started: RunStarted,
    expectations: tuple[Expectation, ...] = (),
    trouble: str = "",
) -> RunResult:
    """Return a check with the records, outcomes and verdict of any other run.

    Undelivered flips become log lines.
    """
    return fold(
        [started, *_records(result), *expectations, *([Error(what=trouble)] if trouble else [])]
    )


def _records(result: Result) -> Iterator[JournalRecord]:
    for number, one in enumerate(result.repetitions, 1):
        if one.ending is FlipResult.INVALID:
            yield LogLine(
                at_s=0.0,
                service=one.shot.test,
                what="not delivered",
                fields={"flip": str(one.shot.flip)},
            )
        else:
            yield _trial(f"f{number}", one, result)
    for skipped in result.skipped:
        yield LogLine(
            at_s=0.0, service=skipped.subject, what="skipped", fields={"why": skipped.why}
        )
    coverage = coverage_of(result.repetitions)
    columns = (
        "message",
        "flips",
        "noticed by a check",
        "by luck",
        "returned",
        "stored",
        "hung",
        "pass",
    )
    rows = [(row.name, *row.counts) for row in (*coverage.rows, coverage.total)]
    yield Table(name="integrity coverage", columns=columns, rows=tuple(rows))
    values = [
        (row_name(one.shot), one.name, one.verdict.value, one.flips, one.noticed_by)
        for one in coverage.values
    ]
    yield Table(
        name="values",
        columns=("message", "value", "verdict", "flips", "noticed by"),
        rows=tuple(values),
    )
    if not coverage.total.flips:
        yield Error(what="no flip was delivered")


def _trial(name: str, one: Repetition, result: Result) -> Trial:
    evidence = one.evidence
    receipt = None if one.receipt is None else one.receipt.relative_to(result.began)
    outcome = outcome_of(evidence)
    return Trial(
        id=name,
        outcome=outcome,
        expected=outcome,  # findings fail a check only through the limits that the user sets
        title=one.shot.test,
        why=sentence(one)
        if is_finding(one)
        else ", ".join(evidence.noticed_by) or one.ending.value,
        flips=(str(one.shot.flip),),
        at_s=None if receipt is None else receipt.sent,
        receipts=() if receipt is None else (receipt,),
        detected_by=evidence.noticed_by,
        by_luck=one.ending is FlipResult.NOTICED and not evidence.by_check,
        replay=result.repeat_command(one.shot),
    )
