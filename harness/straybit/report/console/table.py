"""The table at the end of a run, with a row for each test that had a trial. No I/O."""

from __future__ import annotations

import io
from collections.abc import Sequence
from typing import NamedTuple

from rich.console import Console
from rich.table import Column, Table
from rich.text import Text

from straybit.journal.attempts import AttemptSummary
from straybit.journal.suite import ERROR, FAILED, INTERRUPTED, NOT_RUN, PASSED, RERUN
from straybit.quoting import gate
from straybit.report.facts import seconds
from straybit.report.suite.cells import UNKNOWN, summarize_attempt
from straybit.report.suite.rates import Tally
from straybit.report.suite.story import ReportedTest

MAX_CELL_WIDTH = 44

_COLOURS = {PASSED: "green", FAILED: "red"}
_COLOURS |= dict.fromkeys((ERROR, INTERRUPTED, NOT_RUN, RERUN), "yellow")


class Row(NamedTuple):
    """The cells of one test. Each has the worst of its trials, or rates over its runs."""

    result: str
    test: str
    fault: str
    data: str
    recovery: str
    longest_outage: str


def row_of_runs(tally: Tally) -> Row:
    """Return the row of all runs of a test."""
    name = tally.id.partition("::")[2] or tally.id
    faults = ", ".join(tally.faults) or UNKNOWN
    if tally.storm_gap:
        faults += f" ({tally.storm_gap})"
    outage_s = tally.longest_outage_s
    return Row(
        result=gate.quote(tally.status),
        test=gate.quote(name).removeprefix("test_").replace("_", " "),  # so that it can wrap
        fault=gate.quote(faults),
        data=gate.quote(tally.data),
        recovery=gate.quote(tally.recovery),
        longest_outage=UNKNOWN if outage_s is None else seconds(outage_s),
    )


def row_of(test: ReportedTest, status: str) -> Row:
    """Return the row of a single run with this status of pytest."""
    summary = summarize_attempt(test, status) or AttemptSummary(status=status)
    return row_of_runs(Tally(test.test, status, [summary]))


def draw_table(rows: Sequence[Row], *, width: int, has_colours: bool = False) -> list[str]:
    """Return the lines of the table. Cells wrap if it is wider than `width`."""
    titles = (name.replace("_", " ") for name in Row._fields)
    columns = (Column(title, overflow="fold", max_width=MAX_CELL_WIDTH) for title in titles)
    table = Table(*columns, box=None, pad_edge=False)
    for row in rows:
        table.add_row(Text(row.result, _COLOURS.get(row.result, "")), *map(Text, row[1:]))
    output = io.StringIO()
    Console(
        file=output,
        width=width,
        force_terminal=False,
        color_system="standard" if has_colours else None,
    ).print(table)
    return [line.rstrip() for line in output.getvalue().splitlines()]
