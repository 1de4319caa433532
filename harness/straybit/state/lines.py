"""The output of a command as lines, which are compared by their number or in any order; pure."""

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


class UsualLines:
    """The lines that two runs without a fault have printed, in any order.

    Raises TargetError if they differ in more than ids and times.
    Unless the service `is_reset` before each run, nothing may differ:
    a growing sum would look like an id.
    `lines` counts the lines, with `*` for what is not compared.
    """

    def __init__(self, before: str, after: str, *, is_reset: bool) -> None:
        self._patterns: dict[str, str] = {}
        if is_reset:
            first = (
                after if self.count(before) == self.count(after) else before
            )  # only the order may differ
            pairs = map(_mask, _bare_lines(first), _bare_lines(after))
            self._patterns = {
                shown: pattern
                for shown, pattern in pairs
                if "*" in shown and re.search(r"\w", shown)
            }
        self.lines = self.count(after)
        if self.count(before) != self.lines:
            advice = "leave out what varies" if is_reset else "add a `reset`"
            raise TargetError(f"`state` prints different output after each run; {advice}")

    def count(self, text: str) -> Counter[str]:
        """Count the lines of another run in the same way."""
        return Counter(
            next(
                (shown for shown, pattern in self._patterns.items() if re.fullmatch(pattern, line)),
                line,
            )
            for line in filter(None, _bare_lines(text))
        )

    def compare(self, found: Counter[str], *, is_exact: bool) -> dict[str, str]:
        """Return an example of each way in which counted lines differ from the usual ones.

        Missing and repeated lines only count with `is_exact`, and if no line is wrong.
        """
        if new := found.keys() - self.lines.keys():
            return {"a wrong line": min(new)}
        counts = (
            {"a line too many": found - self.lines, "a line too few": self.lines - found}
            if is_exact
            else {}
        )
        return {fact: min(lines) for fact, lines in counts.items() if lines}


def _bare_lines(text: str) -> list[str]:
    return [line.rstrip("\r\n") for line in split_lines(text)]


def _mask(before: str, after: str) -> tuple[str, str]:
    """Return a line with `*` for each time and each id that differs,
    and the pattern of such lines.
    """
    pairs = enumerate(
        zip(*(re.split(f"({_VARYING})", line) for line in (before, after)), strict=False)
    )
    parts = [
        None if place % 2 and (one != other or ":" in one) else one for place, (one, other) in pairs
    ]
    pattern = "".join(f"(?:{_VARYING})" if part is None else re.escape(part) for part in parts)
    return "".join("*" if part is None else part for part in parts), pattern
