"""Compare the output of a command line by line, either by line number or in any order.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import Counter

from straybit.trial.errors import TargetError

split_lines = re.compile(r"[^\n]*\n|[^\n]+").findall
"""Return the lines of a text with their ends.

`str.splitlines` also splits at characters that a flip may produce.
"""

_VARYING = r"(?:\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d(?:\.\d+)?|[0-9a-f-]{16,}|(?<![\d.])\d+(?![\d.])"
"""What may differ from run to run: a time, a random id, or a whole number."""


def number_lines(text: str) -> dict[str, str]:
    """Return each line as a fact that is named by its number."""
    return {
        f"line {number}": line.removesuffix("\n")
        for number, line in enumerate(split_lines(text), 1)
    }


class BaselineLines:
    """The lines that two baseline runs printed, in any order.

    Raises TargetError if the runs differ in more than ids and times.
    `is_reset` says whether the service is reset before each run.
    Without a reset, nothing may differ, because a growing sum would be mistaken for an id.
    `lines` counts the lines, with `*` for what is not compared.
    """

    def __init__(self, before: str, after: str, *, is_reset: bool) -> None:
        self._patterns: dict[str, str] = {}
        if is_reset:
            self._learn_patterns(before, after)
        self.lines = self.count(after)
        if self.count(before) != self.lines:
            advice = "leave out what varies" if is_reset else "add a `reset`"
            raise TargetError(f"`state` prints different output after each run; {advice}")

    def _learn_patterns(self, before: str, after: str) -> None:
        if self.count(before) == self.count(after):
            # At most the order differs, so lines at the same position do not belong together.
            before = after
        for line_before, line_after in zip(_bare_lines(before), _bare_lines(after), strict=False):
            general_line, pattern = _generalise(line_before, line_after)
            if "*" in general_line and re.search(r"\w", general_line):
                self._patterns[general_line] = pattern

    def count(self, text: str) -> Counter[str]:
        """Count the lines of another run in the same way."""
        return Counter(self._general_form(line) for line in _bare_lines(text) if line)

    def _general_form(self, line: str) -> str:
        for general_line, pattern in self._patterns.items():
            if re.fullmatch(pattern, line):
                return general_line
        return line

    def compare(self, found: Counter[str], *, is_exact: bool) -> dict[str, str]:
        """Return an example of each way in which counted lines differ from the baseline.

        Missing and repeated lines are reported only if `is_exact` is true and no line is wrong.
        """
        if wrong := found.keys() - self.lines.keys():
            return {"a wrong line": min(wrong)}
        examples = {}
        if is_exact:
            if repeated := found - self.lines:
                examples["a line too many"] = min(repeated)
            if missing := self.lines - found:
                examples["a line too few"] = min(missing)
        return examples


def _bare_lines(text: str) -> list[str]:
    return [line.rstrip("\r\n") for line in split_lines(text)]


def _generalise(before: str, after: str) -> tuple[str, str]:
    """Return a line with `*` for times and for ids that differ, and the pattern of such lines."""
    parts_before = re.split(f"({_VARYING})", before)
    parts_after = re.split(f"({_VARYING})", after)
    general_line = ""
    pattern = ""
    for index, (part, other_part) in enumerate(zip(parts_before, parts_after, strict=False)):
        may_vary = index % 2 == 1  # `re.split` puts the matches at the odd positions
        is_time = ":" in part  # two runs may have happened in the same second
        if may_vary and (part != other_part or is_time):
            general_line += "*"
            pattern += f"(?:{_VARYING})"
        else:
            general_line += part
            pattern += re.escape(part)
    return general_line, pattern
