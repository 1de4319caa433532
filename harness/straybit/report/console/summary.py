"""straybit's section at the end of a pytest run. No I/O."""

from __future__ import annotations

import textwrap
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from straybit.journal.records import SuiteTest, Trial
from straybit.quoting import gate
from straybit.report.console.lines import describe_test
from straybit.report.console.table import draw_table, row_of_runs
from straybit.report.ids import notes_on_ids
from straybit.report.storm.summary import checks_of
from straybit.report.suite.lanes import notes_on_data
from straybit.report.suite.rates import tally_tests
from straybit.report.suite.story import ReportedTest

LOG_WIDTH = 160
"""The width of the table where no terminal limits it."""
_LEGEND = (
    "Recovery counts from the end of the fault. An outage is a gap between successful writes. "
    "A dash means not measured."
)


class RunSummary:
    """Collects the lines of each test, and the notes that tests share."""

    def __init__(self, verbosity: int) -> None:
        self._verbosity = verbosity
        self._lines: dict[str, list[str]] = defaultdict(list)
        """By test. Workers end their tests in any order."""
        self._notes: list[str] = []

    def add(self, test: ReportedTest, status: str, *, failure: str = "") -> None:
        """Add a test. `failure` is what pytest prints about it."""
        lines = describe_test(test, status, verbosity=self._verbosity, failure=failure)
        self._lines[test.test] += lines
        self._notes += notes_on_ids("\n".join([failure, *lines]))

    def render(
        self, tests: Sequence[SuiteTest] = (), *, width: int | None, has_colours: bool = False
    ) -> Iterator[str]:
        """Yield the lines of the section, with the table of the journal's `tests`.

        A log has no `width`, so that it is easy to search.
        """
        for id_ in dict.fromkeys([*(test.id for test in tests), *self._lines]):
            yield from _wrap(self._lines.get(id_, ()), width)
        yield from render_table(tests, width=width, has_colours=has_colours)
        yield from _wrap(dict.fromkeys(self._notes), width)


def render_table(
    tests: Sequence[SuiteTest],
    trials: Sequence[Trial] = (),
    *,
    width: int | None,
    has_colours: bool = False,
) -> Iterator[str]:
    """Yield the table, its legend, and the notes on the user's own data."""
    if rows := [row_of_runs(tally) for tally in tally_tests(tests, trials) if tally.has_trials]:
        yield ""
        yield from draw_table(rows, width=width or LOG_WIDTH, has_colours=has_colours)
        yield ""
        yield from _wrap([_LEGEND], width)
    checks = [check for test in tests for check in (*test.data, *checks_of(test.storms))]
    notes = [gate.quote(f"Note: {note}.") for note in notes_on_data(checks)]
    yield from _wrap(dict.fromkeys(notes), width)


def _wrap(lines: Iterable[str], width: int | None) -> Iterator[str]:
    for line in lines:
        if width is None:
            yield line
            continue
        indent = line.removesuffix(line.lstrip())
        yield from textwrap.wrap(
            line, width, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False
        )
