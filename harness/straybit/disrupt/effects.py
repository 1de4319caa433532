"""What one order does to the state, and how often that has happened after a fault.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from enum import Enum, auto

from straybit.capture.generated import MAX_COUNTER_STEP, is_counter
from straybit.disrupt.changes import Measure, Shape, StateChange, Vocabulary
from straybit.quoting import gate
from straybit_faults.values.flips import to_decimal

MAX_EXAMPLE_LENGTH = 60
EXAMPLE_END_LENGTH = 16
MAX_DIFFERENCES = 2
MIN_DISTINCTIVE_LENGTH = 3
"""Shorter values of the test, such as a quantity of 1, are in many lines by chance."""

OrderData = Mapping[str, str]
"""The values that the test sent in one run, by their places."""

_LOG_NAME = re.compile(
    r"\W*(?:\w+\W+){0,2}?(?:\w+_)?(?:attempt|audit|log|retry|retrie|metric|trace)s?(?:\b|_)", re.I
)
"""A line whose first words say that it only records what was tried."""

_UNFINISHED = re.compile(
    r"pending|queued|enqueued|waiting|scheduled|new|created|received|accepted|submitted"
    r"|started|running|processing|in_?progress|open|unpaid|unprocessed|todo",
    re.IGNORECASE,
)
"""The status of work that an application still means to do."""
_FAILED = re.compile(r"fail|error|cancel|reject|declin|abort|refund|expired", re.IGNORECASE)


class Extent(Enum):
    """How much of an order's effect a state has."""

    LESS = auto()
    """Not even the effect of the later orders is there."""
    NOTHING = auto()
    PART = auto()
    ONCE = auto()
    TWICE = auto()
    WRONG = auto()
    DOUBTFUL = auto()
    """The order's data is there once, but other lines or numbers differ."""


@dataclass(frozen=True)
class Effect:
    """`differences` compares the state with that after one order. `strays` are unknown lines.

    `done` has an example of the lines that are there as usual.
    `is_unfinished` means that each stray only says that the order has yet to be done.
    """

    extent: Extent
    differences: tuple[str, ...] = ()
    strays: tuple[str, ...] = ()
    done: tuple[str, ...] = ()
    is_unfinished: bool = False

    def __str__(self) -> str:
        # A stray line often explains the differences, so there is always room for one.
        parts = (*self.differences[:1], *self.strays[:1], *self.differences[1:], *self.strays[1:])
        return "; ".join([*dict.fromkeys(parts)][:MAX_DIFFERENCES]) or "no difference"


@dataclass(frozen=True)
class OrderSample:
    """What a run without a fault changed, and what its test sent."""

    change: StateChange
    data: OrderData


@dataclass(frozen=True)
class _Stray:
    """A line of a shape that runs without a fault neither add nor remove."""

    service: str
    line: str
    is_new: bool

    def __str__(self) -> str:
        verb = "gained" if self.is_new else "lost"
        return f'{self.service} {verb} "{_shorten(self.line)}"'


@dataclass(frozen=True)
class _Rule:
    """One order changes a measure by `factor`, times the test's number at `place` if there is one.

    `is_data` means that the measure shows something that the test sent.
    """

    factor: Decimal
    place: str = ""
    is_data: bool = False

    def step_for(self, data: OrderData) -> Decimal:
        if not self.place:
            return self.factor
        return self.factor * (to_decimal(data.get(self.place, "")) or 0)


class EffectModel:
    """The measures that each of the `samples` changed in the same way.

    If `may_restart_ids` is true, each sample began with a reset, so ids may look constant.
    """

    def __init__(self, samples: Sequence[OrderSample], *, may_restart_ids: bool = False) -> None:
        self._vocabulary = Vocabulary([sample.change for sample in samples])
        self._examples: dict[Shape, str] = {}
        for sample in samples:
            for (service, line), count in sample.change.counts.items():
                shape = self._vocabulary.shape_of(service, line)
                if count > 0 or shape not in self._examples:
                    self._examples[shape] = line

        measured = [self._vocabulary.measure(sample.change) for sample in samples]
        self._rules: dict[Measure, _Rule] = {}
        for measure, last_step in measured[-1].items():
            steps = [measures.get(measure, Decimal(0)) for measures in measured]
            adds_lines = bool(measured[-1][Measure(measure.shape)])
            may_be_id = measure.position and adds_lines and _is_small(last_step)
            if not all(steps) or (may_restart_ids and may_be_id):
                continue
            rule = self._rule_for(measure, steps, samples)
            # Two tables can have the same ids, until a failed order uses up one of them.
            if rule and not (adds_lines and _follows_an_id(rule, samples)):
                self._rules[measure] = rule
        changing = {measure.shape for measures in measured for measure in _nonzero(measures)}
        lines = self._vocabulary.by_shape(samples[-1].change)
        # A number that varies in a new line is an id. In an edited line, it may be a sum.
        unknown_sums = {
            measure.shape
            for measure in _nonzero(measured[-1]).keys() - self._rules.keys()
            if lines[measure.shape][0]
        }
        self._uncompared = (changing - self.shapes) | unknown_sums

    @property
    def shapes(self) -> set[Shape]:
        """The shapes of the lines that are compared."""
        return {measure.shape for measure in self._rules}

    @property
    def uncompared(self) -> list[str]:
        """Examples of the lines that change differently in each run."""
        return sorted(map(self._describe_shape, self._uncompared))

    @property
    def logs(self) -> list[str]:
        """Examples of the lines that are not compared, because they seem to record attempts."""
        logs = set(filter(self._is_log, self.shapes))
        return [] if logs == self.shapes else sorted(map(self._describe_shape, logs))

    def _rule_for(
        self, measure: Measure, steps: Sequence[Decimal], samples: Sequence[OrderSample]
    ) -> _Rule | None:
        sent = [text for text in samples[-1].data.values() if len(text) >= MIN_DISTINCTIVE_LENGTH]
        if len(set(steps)) == 1:
            if measure.position is None:
                is_data = any(text in self._examples[measure.shape] for text in sent)
            else:
                numbers = filter(None, map(to_decimal, sent))
                is_data = any(_has_same_digits(number, steps[0]) for number in numbers)
            return _Rule(steps[0], is_data=is_data)
        for place in samples[-1].data if measure.position else ():
            amounts = [to_decimal(sample.data.get(place, "")) for sample in samples]
            factors = {
                step / amount if amount else None
                for step, amount in zip(steps, amounts, strict=True)
            }
            if len(factors) == 1 and (factor := factors.pop()):
                return _Rule(factor, place, is_data=True)
        return None

    def summarise(self, change: StateChange) -> dict[Measure, Decimal]:
        """Return the measures that have changed."""
        return _nonzero(self._vocabulary.measure(change))

    def compare(
        self, change: StateChange, order: OrderData, others: Sequence[OrderData] = ()
    ) -> Effect:
        """Return the effect of an `order`, given that each of the `others` has happened once."""
        measured = self._vocabulary.measure(change)
        counts: dict[Measure, tuple[Decimal, Decimal]] = {}
        for measure, rule in self._rules.items():
            # A test that ends early has not sent all of its numbers.
            if expected := rule.step_for(order):
                rest = sum(rule.step_for(other) for other in others)
                counts[measure] = (measured.get(measure, Decimal(0)) - rest, expected)
        # The sums of a shape say nothing more if the number of its lines is wrong.
        miscounted = {m.shape for m, (a, b) in counts.items() if m.position is None and a != b}
        counts = {m: c for m, c in counts.items() if not (m.position and m.shape in miscounted)}
        counts = {m: c for m, c in counts.items() if not self._is_log(m.shape)} or counts

        ratios = {measure: found / expected for measure, (found, expected) in counts.items()}
        differences = (self._describe(m, *counts[m]) for m in counts if ratios[m] != 1)
        strays = list(self._strays(change, measured))
        done = dict.fromkeys(self._describe_shape(m.shape) for m in counts if ratios[m] > 0)
        extent = self._extent(ratios, has_strays=bool(strays))
        return Effect(
            extent,
            tuple(differences),
            strays=tuple(map(str, strays)),
            done=tuple(done)[:1],
            is_unfinished=bool(strays) and all(map(self._is_unfinished, strays)),
        )

    def _extent(self, ratios: Mapping[Measure, Decimal], *, has_strays: bool) -> Extent:
        off = {measure: ratio for measure, ratio in ratios.items() if ratio != 1}
        if not off:
            return Extent.ONCE if ratios and not has_strays else Extent.DOUBTFUL
        if all(ratio <= 0 for ratio in ratios.values()):
            return Extent.LESS if any(ratios.values()) else Extent.NOTHING
        excess = [measure for measure, ratio in off.items() if ratio > 1]
        data = {measure for measure in ratios if self._rules[measure].is_data}
        if data and len(excess) == len(off) and data.isdisjoint(excess):
            return Extent.DOUBTFUL  # such as a count of attempts
        # Lines are counted one by one, but a number is only added as a whole.
        if any(measure.position is None or off[measure] % 1 == 0 for measure in excess):
            return Extent.TWICE
        if any(measure.position is not None and ratio % 1 for measure, ratio in off.items()):
            return Extent.WRONG
        return Extent.PART

    def _strays(self, change: StateChange, measured: Mapping[Measure, Decimal]) -> Iterator[_Stray]:
        for (service, line), count in change.counts.items():
            shape = self._vocabulary.shape_of(service, line)
            is_unknown = shape not in self._examples and not _LOG_NAME.match(line)
            if is_unknown and count * measured[Measure(shape)] > 0:
                yield _Stray(service, line, is_new=count > 0)

    def _is_unfinished(self, stray: _Stray) -> bool:
        """Return whether a new line has a status such as `pending`, and reports no error."""
        words = self._vocabulary.unknown_words(stray.line)
        has_status = any(map(_UNFINISHED.fullmatch, words))
        return stray.is_new and has_status and not any(map(_FAILED.search, words))

    def _is_log(self, shape: Shape) -> bool:
        return _LOG_NAME.match(self._examples[shape]) is not None

    def _describe(self, measure: Measure, found: Decimal, expected: Decimal) -> str:
        lines = self._describe_shape(measure.shape)
        if measure.position is not None:
            return f"a change of {found:f} instead of {expected:f}, in the line that was {lines}"
        verb = "new" if expected > 0 else "removed"
        count = found if expected > 0 else -found
        noun = "line" if count == 1 else "lines"
        return f"{count:f} {verb} {noun} instead of {abs(expected):f}, like {lines}"

    def _describe_shape(self, shape: Shape) -> str:
        return f'"{_shorten(self._examples[shape])}" in {shape.service}'


def _follows_an_id(rule: _Rule, samples: Sequence[OrderSample]) -> bool:
    return bool(rule.place) and is_counter([sample.data[rule.place] for sample in samples])


def _nonzero(measures: Mapping[Measure, Decimal]) -> dict[Measure, Decimal]:
    return {measure: step for measure, step in measures.items() if step}


def _is_small(number: Decimal) -> bool:
    return number % 1 == 0 and abs(number) <= MAX_COUNTER_STEP


def _has_same_digits(one: Decimal, other: Decimal) -> bool:
    """Return whether two numbers are equal, apart from their signs and units such as cents."""
    return one.normalize().as_tuple().digits == other.normalize().as_tuple().digits


def _shorten(line: str) -> str:
    """Leave out the middle of a long line. Its end often has the status."""
    line = " ".join(gate.mask(line).split())  # a part of a secret would not be recognised later
    if len(line) <= MAX_EXAMPLE_LENGTH:
        return line
    head = MAX_EXAMPLE_LENGTH - len("...") - EXAMPLE_END_LENGTH
    return f"{line[:head]}...{line[-EXAMPLE_END_LENGTH:]}"
