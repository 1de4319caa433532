"""Integrity coverage: the share of values that are protected, by kind of message; pure."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence

import msgspec

from straybit.capture.candidates import PlannedFlip
from straybit.capture.link_names import display_name
from straybit.check.judge import FlipResult
from straybit.check.result import Repetition, Result
from straybit.check.values import JudgedValue, Protection, judge_values
from straybit_faults.wire import Direction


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
    def counts(self) -> tuple[int, int, int, int, int, int, int]:
        """The number of flips, and of those with each ending,
        in the order of the tables in reports.
        """
        endings = Counter(one.ending for one in self.repetitions)
        by_check = sum(
            one.ending is FlipResult.NOTICED and one.evidence.by_check for one in self.repetitions
        )
        by_luck = endings[FlipResult.NOTICED] - by_check
        returned, stored = endings[FlipResult.RETURNED], endings[FlipResult.STORED]
        return (
            self.flips,
            by_check,
            by_luck,
            returned,
            stored,
            endings[FlipResult.HUNG],
            endings[FlipResult.PASSED],
        )

    def count(self, verdict: Protection) -> int:
        """Return the number of values with this verdict."""
        return sum(one.verdict is verdict for one in self.values)

    @property
    def share(self) -> float:
        """Integrity coverage, 0 to 1: the share of values that are protected."""
        return self.count(Protection.PROTECTED) / len(self.values) if self.values else 0.0

    @property
    def percent(self) -> int:
        """The share as a whole number, 100 only if every value is protected."""
        return 100 if self.share == 1 else min(99, round(100 * self.share))


class Coverage(msgspec.Struct, frozen=True):
    """One row for each kind of message, lowest coverage first, the total, and all values."""

    rows: tuple[MessageCoverage, ...]
    total: MessageCoverage
    values: tuple[JudgedValue, ...]


MEANING = {Protection.THROUGH: "let damage through", Protection.UNCLEAR: "unclear"}
"""The verdicts whose values are named in summaries, in words."""


def headline(result: Result, coverage: Coverage) -> str:
    """Return the result in one or two sentences."""
    controls = [one for one in result.repetitions if one.shot.control]
    if controls:
        effects = sum(one.evidence.has_effect for one in controls)
        return (
            f"No bit was changed in {len(controls)} repetitions, "
            f"and {effects} of them ended differently."
        )
    total = len(coverage.values)
    if not total:
        harmless = sum(one.evidence.is_harmless for one in result.repetitions)
        return (
            f"None of {harmless} flips changed the result." if harmless else "No value was flipped."
        )
    through, unclear = (
        coverage.total.count(Protection.THROUGH),
        coverage.total.count(Protection.UNCLEAR),
    )
    rest = [f"{through} {'lets' if through == 1 else 'let'} damage through"] if through else []
    rest += [f"{unclear} {'is' if unclear == 1 else 'are'} unclear"] if unclear else []
    values = "1 value is" if total == 1 else f"{total} values are"
    more = f" {', '.join(rest)}." if rest else ""
    return f"{coverage.total.count(Protection.PROTECTED)} of {values} protected.{more}"


def names_of(coverage: Coverage, verdict: Protection) -> Iterator[str]:
    """Yield the values with this verdict by message: `price, note in GET order:* (reply)`."""
    found: dict[str, dict[str, None]] = {}
    several = len({one.shot.link for one in coverage.values}) > 1
    for one in coverage.values:
        if one.verdict is verdict:
            by = f" (refused by {one.noticed_by})" if verdict is Protection.UNCLEAR else ""
            found.setdefault(f"{row_name(one.shot, several_links=several)}{by}", {})[one.name] = (
                None
            )
    yield from (f"{', '.join(names)} in {message}" for message, names in found.items())


def coverage_of(repetitions: Sequence[Repetition]) -> Coverage:
    """Count the delivered flips by their ending, and judge the values that they hit."""
    delivered = [one for one in repetitions if one.ending is not FlipResult.INVALID]
    values = judge_values(delivered)
    several = len({one.shot.link for one in delivered}) > 1
    kinds: dict[str, list[Repetition]] = defaultdict(list)
    for one in delivered:
        kinds[row_name(one.shot, several_links=several)].append(one)
    rows = [MessageCoverage(name, flips, judge_values(flips)) for name, flips in kinds.items()]
    rows.sort(key=lambda row: (row.share, -row.flips, row.name))
    return Coverage(tuple(rows), MessageCoverage("total", delivered, values), values)


def row_name(shot: PlannedFlip, *, several_links: bool = False) -> str:
    """Return the name of a kind of message in the report, such as `GET order:* (reply)`."""
    reply = " (reply)" if shot.direction is Direction.DOWN else ""
    place = (
        f" at {display_name(shot.link).removeprefix('127.0.0.1').strip()}" if several_links else ""
    )
    return f"{shot.kind}{reply}{place}"
