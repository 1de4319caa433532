"""The lines that the `state` command of a service prints without a fault; pure."""

from __future__ import annotations

import re
from collections import Counter

from straybit.trial.errors import TargetError

_VARYING = r"(?:\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d(?:\.\d+)?|[0-9a-f-]{16,}|(?<![\d.])\d+(?![\d.])"
"""What may differ from run to run: a time, a random id, or a whole number."""


class UsualLines:
    """What two runs without a fault have printed. Raises TargetError if they differ in more than ids and times.

    Unless the service `is_reset` before each run, nothing may differ: a growing sum would look like an id.
    `lines` counts the lines, with `*` for what is not compared.
    """

    def __init__(self, before: str, after: str, *, is_reset: bool) -> None:
        self._patterns: dict[str, str] = {}
        if is_reset:
            first = after if self.count(before) == self.count(after) else before  # only the order may differ
            pairs = map(_mask, first.splitlines(), after.splitlines())
            self._patterns = {shown: pattern for shown, pattern in pairs if "*" in shown and re.search(r"\w", shown)}
        self.lines = self.count(after)
        if self.count(before) != self.lines:
            advice = "leave out what varies" if is_reset else "add a `reset`"
            raise TargetError(f"`state` prints something else after each run; {advice}")

    def count(self, text: str) -> Counter[str]:
        """Count the lines of another run in the same way."""
        return Counter(
            next((shown for shown, pattern in self._patterns.items() if re.fullmatch(pattern, line)), line)
            for line in filter(None, text.splitlines())
        )


def _mask(before: str, after: str) -> tuple[str, str]:
    """Return a line with `*` for each time and each id that differs, and the pattern of such lines."""
    pairs = enumerate(zip(*(re.split(f"({_VARYING})", line) for line in (before, after)), strict=False))
    parts = [None if place % 2 and (one != other or ":" in one) else one for place, (one, other) in pairs]
    pattern = "".join(f"(?:{_VARYING})" if part is None else re.escape(part) for part in parts)
    return "".join("*" if part is None else part for part in parts), pattern
