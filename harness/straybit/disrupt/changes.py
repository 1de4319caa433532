"""What a run changed in the output of `state`, as numbers that can be added and compared.

Theory of operation.
Lines that differ only in generated data have the same *shape*. For each shape, a run changes the
number of lines, and the numbers in them. Increases and decreases are added up apart, so that the
two halves of a transfer do not cancel each other. These sums are the shape's *measures*:

    + invoice|7|19.99                     lines of invoice|*|*   +1
    - revenue 100   + revenue 119.99      last number of revenue *   +19.99

So rows and counters are treated alike, and the data of earlier runs does not matter.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from typing import NamedTuple

MAX_NUMBER = 10**9
"""Larger numbers are times."""
MAX_NEW_NUMBER = 10**8
"""Larger numbers in a new line are ids."""
MAX_EDITED_LINES = 200
"""Number of lines of one shape whose old and new versions are matched with each other."""

State = Mapping[str, str]
"""The output of each service's `state` command."""

_GENERATED = re.compile(
    r"\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d(?::?\d\d)?)?)?"
    r"|\d\d:\d\d:\d\d(?:\.\d+)?"
    r"|[0-9a-fA-F]{8}(?:-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}"
    r"|(?<![\w+/$-])(?=[\w+/$-]*[A-Z])(?=[\w+/$-]*[a-z])(?=[\w+/$-]*\d)[\w+/$-]{20,}"
)
"""Times, UUIDs and tokens. Their parts are neither words nor numbers."""
_VARIABLE = "\0"
_NUMBER = re.compile(r"(?<![\w.])-?\d+(?:\.\d+)?(?![\w.])")
_WORD = re.compile(r"\w+")
_COLUMN_SEPARATOR = re.compile(r"[|\t]")
_VARIABLE_PART = re.compile(r"\W*\0\W*")


class Shape(NamedTuple):
    """Lines of a service's state, with `*` for their numbers and their generated words."""

    service: str
    text: str


Position = tuple[int, int]
"""The place of a number in a line: a column, and an index from the column's end."""


class Measure(NamedTuple):
    """The lines of a shape, or else the increases or decreases of the number at a `position`."""

    shape: Shape
    position: Position | None = None
    is_decrease: bool = False


class StateChange:
    """The lines that were added to a state, or removed from it."""

    def __init__(self, before: State, after: State) -> None:
        self.counts: dict[tuple[str, str], int] = {}
        """By service and line; negative for a line that was removed."""
        for service, text in after.items():
            lines = Counter(text.splitlines())
            lines.subtract(before.get(service, "").splitlines())
            for line, count in lines.items():
                if count and line.strip():
                    self.counts[service, line] = count

    def words(self) -> set[str]:
        """Return the words in the lines, without numbers."""
        texts = (_NUMBER.sub(" ", _GENERATED.sub(" ", line)) for _, line in self.counts)
        return {word for text in texts for word in _WORD.findall(text)}


class Vocabulary:
    """The words that each baseline run writes. All others are generated."""

    def __init__(self, changes: Sequence[StateChange]) -> None:
        self._words = set.intersection(*(change.words() for change in changes))

    def shape_of(self, service: str, line: str) -> Shape:
        """Return the shape of a line."""
        columns = []
        for column in _COLUMN_SEPARATOR.split(_GENERATED.sub(_VARIABLE, line)):
            masked = _WORD.sub(self._mask, _NUMBER.sub(_VARIABLE, column))
            columns.append(_VARIABLE_PART.sub(" * ", masked).strip())
        return Shape(service, "|".join(columns))

    def unknown_words(self, line: str) -> set[str]:
        """Return the words of a line that not every baseline run writes."""
        return set(_WORD.findall(line)) - self._words

    def _mask(self, word: re.Match[str]) -> str:
        return word[0] if word[0] in self._words else _VARIABLE

    def measure(self, change: StateChange) -> dict[Measure, Decimal]:
        """Return by how much each measure has changed. It is 0 for the lines of a counter."""
        measures: dict[Measure, Decimal] = defaultdict(Decimal)
        for shape, (old_lines, new_lines) in self.by_shape(change).items():
            measures[Measure(shape)] += len(new_lines) - len(old_lines)
            for position, step in _steps_between(old_lines, new_lines):
                measures[Measure(shape, position, step < 0)] += step
        return dict(measures)

    def by_shape(self, change: StateChange) -> dict[Shape, tuple[list[str], list[str]]]:
        """Return the lines of each shape that were removed, and those that were added."""
        lines: dict[Shape, tuple[list[str], list[str]]] = defaultdict(lambda: ([], []))
        for (service, line), count in change.counts.items():
            lines[self.shape_of(service, line)][count > 0].extend([line] * abs(count))
        return lines


def _steps_between(
    old_lines: Sequence[str], new_lines: Sequence[str]
) -> Iterator[tuple[Position, Decimal]]:
    """Yield how the numbers of edited lines have changed, and the numbers of all other lines."""
    unmatched = [(set(_WORD.findall(line)), _numbers_in(line)) for line in new_lines]
    for count, line in enumerate(old_lines):
        words, old = set(_WORD.findall(line)), _numbers_in(line)
        if not unmatched or count >= MAX_EDITED_LINES:
            yield from ((position, -number) for position, number in _without_ids(old))
            continue
        # The new version has most words and numbers in common, such as the row's id.
        ranks = [(-len(words & other), _distance(old, new)) for other, new in unmatched]
        _, new = unmatched.pop(ranks.index(min(ranks)))
        for position in old.keys() | new.keys():
            if step := new.get(position, Decimal(0)) - old.get(position, Decimal(0)):
                yield position, step
    for _, new in unmatched:
        yield from _without_ids(new)


def _distance(old: Mapping[Position, Decimal], new: Mapping[Position, Decimal]) -> Decimal:
    return sum((abs(new.get(position, 0) - old[position]) for position in old), Decimal(0))


def _without_ids(numbers: Mapping[Position, Decimal]) -> Iterator[tuple[Position, Decimal]]:
    return (entry for entry in numbers.items() if 0 < abs(entry[1]) < MAX_NEW_NUMBER)


def _numbers_in(line: str) -> dict[Position, Decimal]:
    numbers = {}
    for column, text in enumerate(_COLUMN_SEPARATOR.split(_GENERATED.sub(_VARIABLE, line))):
        for index, number in enumerate(map(Decimal, reversed(_NUMBER.findall(text)))):
            if abs(number) < MAX_NUMBER:
                numbers[column, index] = number
    return numbers
