"""Compare the output of a command line by line, either by line number or in any order.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection
from copy import copy
from itertools import zip_longest
from typing import NamedTuple

from straybit.chaos.errors import TargetError
from straybit.engine.state.effects import changed_columns
from straybit.engine.state.pairing import pair_rows
from straybit.engine.state.rows import StoredRow

split_lines = re.compile(r"[^\n]*\n|[^\n]+").findall
"""Return the lines of a text with their ends.

`str.splitlines` also splits at characters that a flip may produce.
"""

WRONG_LINE = "a wrong line"
"""The name of the fact for a line that no baseline run printed."""

TIME = re.compile(r"(?:\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d(?:\.\d+)?")
_VARYING = TIME.pattern + r"|[0-9a-f-]{16,}|(?<![\d.])\d+(?![\d.])"
"""What may differ from run to run: a time, a random id, or a whole number."""


def number_lines(text: str) -> dict[str, str]:
    """Return each line as a fact that is named by its number."""
    return {
        f"line {number}": line.removesuffix("\n")
        for number, line in enumerate(split_lines(text), 1)
    }


class _Pattern(NamedTuple):
    """The fixed text of a line, as in `_row_of`, and its cells, with `*` for those that vary."""

    table: str
    cells: tuple[str, ...]

    def __str__(self) -> str:
        texts = self.table.split("\n")
        return "".join(text + cell for text, cell in zip_longest(texts, self.cells, fillvalue=""))


def _pattern_of(row: StoredRow, varying: Collection[str]) -> _Pattern:
    cells = ("*" if column in varying else cell for column, cell in row.cells.items())
    return _Pattern(row.table, tuple(cells))


class BaselineLines:
    """The lines that two baseline runs printed, in any order.

    Each line is a row, in which every number, id and time is a column. The text around them is
    compared exactly, since a flip may hit a separator.
    Raises TargetError if the runs differ in more than ids and times.
    `is_reset` says whether the service is reset before each run.
    Without a reset, nothing may differ, because a growing sum would be mistaken for an id.
    `lines` counts the lines, with `*` for what is not compared.
    """

    def __init__(self, before: str, after: str, *, is_reset: bool) -> None:
        self._patterns: dict[_Pattern, int] = {}
        """The patterns, each with its rank. A line takes the first one that matches."""
        self._varying_columns: dict[str, set[frozenset[str]]] = {}
        """For each fixed text, the sets of columns that its patterns leave out."""
        self._ignored: frozenset[str] = frozenset()
        if is_reset:
            self._learn_patterns(before, after)
        self.lines = self.count(after)
        if self.count(before) != self.lines:
            advice = "leave out what varies" if is_reset else "add a `reset`"
            raise TargetError(f"`state` prints different output after each run; {advice}")

    def _learn_patterns(self, before: str, after: str) -> None:
        old_lines, new_lines = Counter(_bare_lines(before)), Counter(_bare_lines(after))
        for line in old_lines & new_lines:
            self._add_pattern(_row_of(line), generated=())
        removed = map(_row_of, (old_lines - new_lines).elements())
        added = map(_row_of, (new_lines - old_lines).elements())
        for old, new in pair_rows(removed, added, lambda row: row.table):
            if old and new:
                self._add_pattern(old, generated=changed_columns(old.cells, new.cells))

    def _add_pattern(self, row: StoredRow, *, generated: Collection[str]) -> None:
        # Two runs may have happened in the same second.
        times = [column for column, cell in row.cells.items() if TIME.fullmatch(cell)]
        varying = frozenset([*generated, *times])
        pattern = _pattern_of(row, varying)
        if varying and re.search(r"\w", str(pattern)):
            self._patterns.setdefault(pattern, len(self._patterns))
            self._varying_columns.setdefault(row.table, set()).add(varying)

    def count(self, text: str) -> Counter[str]:
        """Count the lines of another run in the same way."""
        lines = (self._general_form(line) for line in _bare_lines(text) if line)
        return Counter(line for line in lines if line not in self._ignored)

    def tolerating(self, found: Counter[str]) -> BaselineLines:
        """Return a baseline in which the lines that differ now may come and go."""
        differing = {*(found - self.lines), *(self.lines - found)}
        tolerant = copy(self)
        tolerant._ignored = self._ignored | differing
        tolerant.lines = Counter(line for line in self.lines.elements() if line not in differing)
        return tolerant

    def _general_form(self, line: str) -> str:
        if not self._patterns:
            return line
        row = _row_of(line)
        column_sets = self._varying_columns.get(row.table, ())
        candidates = [_pattern_of(row, varying) for varying in column_sets]
        matches = [pattern for pattern in candidates if pattern in self._patterns]
        if not matches:
            return line
        return str(min(matches, key=self._patterns.__getitem__))

    def compare(self, found: Counter[str], *, is_exact: bool) -> dict[str, str]:
        """Return an example of each way in which counted lines differ from the baseline.

        Missing and repeated lines are reported only if `is_exact` is true and no line is wrong.
        """
        if wrong := found.keys() - self.lines.keys():
            return {WRONG_LINE: min(wrong)}
        examples = {}
        if is_exact:
            if repeated := found - self.lines:
                examples["a line too many"] = min(repeated)
            if missing := self.lines - found:
                examples["a line too few"] = min(missing)
        return examples


def _bare_lines(text: str) -> list[str]:
    return [line.rstrip("\r\n") for line in split_lines(text)]


def _row_of(line: str) -> StoredRow:
    """Return a line as a row. Its table is the fixed text, with a line feed for each cell."""
    cells = {str(number): cell for number, cell in enumerate(re.findall(_VARYING, line), 1)}
    return StoredRow(re.sub(_VARYING, "\n", line), "", cells)
