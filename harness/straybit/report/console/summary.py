"""straybit's section at the end of a pytest run. No I/O."""

from __future__ import annotations

import textwrap
from collections.abc import Iterable, Iterator

from straybit.journal.data_checks import DataCheck
from straybit.quoting import gate
from straybit.report.console.lines import describe_test
from straybit.report.console.table import Row, draw_table, row_of
from straybit.report.ids import notes_on_ids
from straybit.report.storm.summary import checks_of
from straybit.report.suite.lanes import notes_on_own_data
from straybit.report.suite.story import ReportedTest

LOG_WIDTH = 160
"""The width of the table where no terminal limits it."""
_LEGEND = (
    "Recovery counts from the end of the fault. An outage is a gap between successful writes. "
    "A dash means not measured."
)


class RunSummary:
    """Collects the lines and the row of each test, and the notes that tests share."""

    def __init__(self, verbosity: int) -> None:
        self._verbosity = verbosity
        self._lines: list[str] = []
        self._rows: list[Row] = []
        self._notes: list[str] = []
        self._checks: list[DataCheck] = []

    def add(self, test: ReportedTest, status: str, *, failure: str = "") -> None:
        """Add a test. `failure` is what pytest prints about it."""
        lines = describe_test(test, status, verbosity=self._verbosity, failure=failure)
        self._lines += lines
        if test.accounts or test.storms:
            self._rows.append(row_of(test, status))
        self._checks += [*test.data, *checks_of(test.storms)]
        self._notes += notes_on_ids("\n".join([failure, *lines]))

    def render(self, *, width: int | None, has_colours: bool = False) -> Iterator[str]:
        """Yield the lines of the section. A log has no `width`, so that it is easy to search."""
        yield from _wrap(self._lines, width)
        if self._rows:
            yield ""
            yield from draw_table(self._rows, width=width or LOG_WIDTH, has_colours=has_colours)
            yield ""
            yield from _wrap([_LEGEND], width)
        own_data = [gate.quote(f"Note: {note}.") for note in notes_on_own_data(self._checks)]
        yield from _wrap(dict.fromkeys([*own_data, *self._notes]), width)


def _wrap(lines: Iterable[str], width: int | None) -> Iterator[str]:
    for line in lines:
        if width is None:
            yield line
            continue
        indent = line.removesuffix(line.lstrip())
        yield from textwrap.wrap(
            line, width, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False
        )
