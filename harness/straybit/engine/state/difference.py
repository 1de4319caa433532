"""A fact that differs from the baseline runs, and its description without secrets."""

from __future__ import annotations

import msgspec

from straybit.engine.state.large import (
    prefix_length,
)
from straybit.engine.state.lines import split_lines
from straybit.engine.state.templates import common_length
from straybit.quoting import gate
from straybit.quoting.patterns import MASK, is_secret_name

MAX_EXCERPT_LENGTH = 40
"""Number of characters of a value that are shown."""

MASK_MARGIN = 500
"""Number of characters on each side of an excerpt to search for overlapping secrets."""


class Difference(msgspec.Struct, frozen=True):
    """A fact that differs from all baseline runs; None stands for a missing fact.

    Of large content, `right` and `found` have only the first piece that differs.
    `line` is then its number in a text, and `has_more` says whether later pieces differ too.
    """

    name: str
    right: str | bytes | None
    found: str | bytes | None
    line: int = 0
    has_more: bool = False

    def __str__(self) -> str:
        """Describe the difference, with secrets masked."""
        name = self.name
        found, right = self.found, self.right
        if found is None:
            return f"{name} is missing"
        is_secret = is_secret_name(name)
        if right is None:
            excerpt, _ = near(found, found)
            return f"{name} is new: {MASK if is_secret else excerpt}"
        if is_secret:
            return f"{name} has changed"
        if isinstance(found, str) and isinstance(right, str) and (self.line or "\n" in right):
            number, found, right = _first_different_line(found, right)
            name = f"{name}:{self.line or number}"
        found_excerpt, right_excerpt = near(found, right)
        return f"{name} is {found_excerpt} instead of {right_excerpt}"


def _first_different_line(found: str, right: str) -> tuple[int, str, str]:
    """Return the number of the first line that differs, and that line in both texts."""
    found_lines = [*split_lines(found), ""]
    right_lines = [*split_lines(right), ""]
    index = min(
        common_length([found_lines, right_lines]), len(found_lines) - 1, len(right_lines) - 1
    )
    found_line, right_line = found_lines[index], right_lines[index]
    if found_line.endswith("\n") and right_line.endswith("\n"):
        return index + 1, found_line[:-1], right_line[:-1]
    return index + 1, found_line, right_line


def near(first: str | bytes, second: str | bytes) -> tuple[str, str]:
    """Return excerpts of two values around their first difference, with secrets masked."""
    position = 0 if first == second else prefix_length(first, second)
    # Mask before cutting, since half a secret is not recognised. Values may have megabytes.
    skipped = max(0, position - MASK_MARGIN)
    first = gate.mask_data(first[skipped : position + MASK_MARGIN])
    second = gate.mask_data(second[skipped : position + MASK_MARGIN])

    position = position - skipped if first == second else common_length((first, second))
    start = max(0, min(position, len(first)) - MAX_EXCERPT_LENGTH // 2)
    ellipsis = "..." if skipped or start else ""
    return ellipsis + _excerpt(first, start), ellipsis + _excerpt(second, start)


def _excerpt(value: str | bytes, start: int) -> str:
    return repr(value[start : start + MAX_EXCERPT_LENGTH]).removeprefix("b")
