"""Integrity coverage: the share of values that are protected, by kind of message.

This module does no I/O.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import msgspec

from straybit.apps.scan.judge import FlipResult
from straybit.apps.scan.report.findings import is_boilerplate, is_finding
from straybit.apps.scan.result import Repetition
from straybit.apps.scan.values import JudgedValue, Protection, is_telling, judge_values
from straybit.engine.capture.candidates import ENCRYPTED, PlannedFlip
from straybit.engine.capture.link_names import display_name
from straybit_faults.wire import Direction

VERDICT_WORDS = {Protection.THROUGH: "let damage through", Protection.UNCLEAR: "unclear"}
"""The verdicts whose values are named in summaries."""

COLUMN_NAMES = (
    "flips",
    "detected by a check",
    "by luck",
    "wrong result",
    "stored wrong",
    "wrong but passed",
    "hung",
    "missed",
)
"""The headings of `MessageCoverage.shown_counts`."""


class FlipCounts(NamedTuple):
    """The number of flips, and of those with each result, as result.json has them."""

    flips: int
    by_check: int
    by_luck: int
    returned: int
    stored: int
    hung: int
    passed: int


class MessageCoverage(msgspec.Struct, frozen=True):
    """The delivered flips in one kind of message, and the values that they hit."""

    name: str
    repetitions: Sequence[Repetition]
    values: tuple[JudgedValue, ...]

    @property
    def flips(self) -> int:
        """The number of flips."""
        return len(self.repetitions)

    @property
    def counts(self) -> FlipCounts:
        """The number of flips with each result."""
        results = Counter(repetition.ending for repetition in self.repetitions)
        by_check = sum(flip.evidence.by_check for flip in self._with_result(FlipResult.NOTICED))
        return FlipCounts(
            flips=self.flips,
            by_check=by_check,
            by_luck=results[FlipResult.NOTICED] - by_check,
            returned=results[FlipResult.RETURNED],
            stored=results[FlipResult.STORED],
            hung=results[FlipResult.HUNG],
            passed=results[FlipResult.PASSED],
        )

    @property
    def shown_counts(self) -> tuple[int, int, int, int, int, int, int, int]:
        """The counts for human-readable tables. A pass with a wrong value counts as wrong."""
        counts = self.counts
        wrong_but_passed = sum(map(is_finding, self._with_result(FlipResult.PASSED)))
        return (
            counts.flips,
            counts.by_check,
            counts.by_luck,
            counts.returned,
            counts.stored,
            wrong_but_passed,
            counts.hung,
            counts.passed - wrong_but_passed,
        )

    def count(self, verdict: Protection) -> int:
        """Return the number of values with this verdict."""
        return sum(value.verdict is verdict for value in self.values)

    @property
    def share(self) -> float:
        """Integrity coverage, 0 to 1: the share of values that are protected."""
        return self.count(Protection.PROTECTED) / len(self.values) if self.values else 0.0

    @property
    def percent(self) -> int:
        """The share as a whole number, 100 only if every value is protected."""
        return 100 if self.share == 1 else min(99, round(100 * self.share))

    @property
    def percent_text(self) -> str:
        """The share for a table, or a dash if no value was judged."""
        return f"{self.percent}%" if self.values else "-"

    def _with_result(self, result: FlipResult) -> list[Repetition]:
        return [repetition for repetition in self.repetitions if repetition.ending is result]


class Coverage(msgspec.Struct, frozen=True):
    """One row for each kind of message, lowest coverage first, the total, and all values."""

    rows: tuple[MessageCoverage, ...]
    total: MessageCoverage
    values: tuple[JudgedValue, ...]


def coverage_of(repetitions: Sequence[Repetition]) -> Coverage:
    """Count the delivered flips by their result, and judge the values that they hit."""
    delivered = [flip for flip in repetitions if flip.ending is not FlipResult.INVALID]
    several_links = len({repetition.planned.link for repetition in delivered}) > 1
    by_row: dict[str, list[Repetition]] = defaultdict(list)
    for repetition in delivered:
        by_row[row_name(repetition.planned, several_links=several_links)].append(repetition)

    rows = [MessageCoverage(name, flips, judge_values(flips)) for name, flips in by_row.items()]
    rows.sort(key=lambda row: (row.share, -row.flips, row.name))
    values = judge_values(delivered)
    return Coverage(tuple(rows), MessageCoverage("total", delivered, values), values)


def headline(repetitions: Sequence[Repetition], coverage: Coverage) -> str:
    """Return the result in up to three short sentences."""
    controls = [repetition for repetition in repetitions if repetition.planned.control]
    if controls:
        effects = sum(control.evidence.has_effect for control in controls)
        return (
            f"No bit was changed in {len(controls)} repetitions, "
            f"and {effects} of them ended differently."
        )
    if coverage.values:
        return " ".join(_describe_values(coverage))
    if any(repetition.evidence.is_inconclusive for repetition in repetitions):
        return "No value could be judged."
    harmless = sum(repetition.evidence.is_harmless for repetition in repetitions)
    if harmless:
        return f"None of {harmless} flips changed the result."
    return "No value was flipped."


def _describe_values(coverage: Coverage) -> Iterator[str]:
    """Yield the verdicts. Nobody can count the values in encrypted data, so count its flips."""
    readable = [value for value in coverage.values if value.name != ENCRYPTED]
    yield _describe_verdicts(readable) if readable else "No value could be read."
    encrypted = [
        flip
        for flip in coverage.total.repetitions
        if flip.planned.value == ENCRYPTED and is_telling(flip)
    ]
    if encrypted:
        detected = sum(
            flip.ending is FlipResult.NOTICED or flip.evidence.by_check for flip in encrypted
        )
        flips = _with_count(
            len(encrypted), "flip in encrypted data was", "flips in encrypted data were"
        )
        yield f"{detected} of {flips} detected."


def _describe_verdicts(judged: Sequence[JudgedValue]) -> str:
    counts = Counter(value.verdict for value in judged)
    values = _with_count(len(judged), "value is", "values are")
    first_sentence = f"{counts[Protection.PROTECTED]} of {values} protected."
    others = []
    if through := counts[Protection.THROUGH]:
        others.append(_with_count(through, "lets damage through", "let damage through"))
    if unclear := counts[Protection.UNCLEAR]:
        others.append(_with_count(unclear, "is unclear", "are unclear"))
    if not others:
        return first_sentence
    return f"{first_sentence} {', '.join(others)}."


def _with_count(count: int, singular: str, plural: str) -> str:
    return f"{count} {singular if count == 1 else plural}"


def names_of(coverage: Coverage, verdict: Protection) -> Iterator[str]:
    """Yield the values with this verdict by message: `price, note in GET order:* (reply)`."""
    several_links = len({value.planned.link for value in coverage.values}) > 1
    by_message: dict[str, list[str]] = defaultdict(list)
    for value in sorted(coverage.values, key=lambda value: is_boilerplate(value.example)):
        if value.verdict is not verdict:
            continue
        message = row_name(value.planned, several_links=several_links)
        if verdict is Protection.UNCLEAR:
            message += f" (refused by {value.noticed_by})"
        by_message[message].append(value.name)
    for message, names in by_message.items():
        yield f"{', '.join(dict.fromkeys(names))} in {message}"


def row_name(flip: PlannedFlip, *, several_links: bool = False) -> str:
    """Return the name of a kind of message in the report, such as `GET order:* (reply)`."""
    name = flip.kind
    if flip.direction is Direction.DOWN:
        name += " (reply)"
    if several_links:
        server = display_name(flip.link).removeprefix("127.0.0.1").strip()
        name += f" at {server}"
    return name
