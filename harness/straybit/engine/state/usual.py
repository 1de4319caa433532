"""Learn from baseline runs which quantities of an effect can be predicted.

| a column is | if, in the baseline runs,                              | what is compared    |
|-------------|--------------------------------------------------------|---------------------|
| constant    | it gets the same values, apart from tokens and times   | the values          |
| additive    | it moves by a constant, or in step with a sent number  | the amount          |
| generated   | it gets other text in each new row, or counts the rows | that it has a value |
| noise       | it does anything else, or changes while no test runs   | nothing             |

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from decimal import Decimal
from itertools import pairwise
from typing import NamedTuple

from straybit.engine.state.effects import (
    Column,
    Effect,
    Measure,
    Quantity,
    changed_columns,
    has_token,
    row_id,
)
from straybit.engine.state.rows import RowChange

RATIO_TOLERANCE = Decimal("0.002")
"""How far an amount may be from a multiple of a sent number, because of rounding."""
FLOAT_TOLERANCE = Decimal("1e-6")
"""The relative error that sums of floating-point numbers may have."""
MAX_ID_GAP = 8
"""How many ids a sequence may skip for each new row."""

_SUMS = (Measure.AMOUNT, Measure.TOTAL)


class Interval(NamedTuple):
    """The numbers from `low` to `high`."""

    low: Decimal
    high: Decimal

    def holds(self, number: Decimal) -> bool:
        """Return whether the number is inside."""
        return self.low <= number <= self.high

    def joined(self, other: Interval) -> Interval:
        """Return the smallest interval that covers both."""
        return Interval(min(self.low, other.low), max(self.high, other.high))

    @property
    def middle(self) -> Decimal:
        """The number halfway between the ends."""
        return (self.low + self.high) / 2


class _Multiple(NamedTuple):
    sent_as: str
    factor: Decimal


class UsualEffect:
    """What the `effects` of the same work in several baseline runs have in common."""

    def __init__(self, effects: Sequence[Effect]) -> None:
        self.effects = effects
        self._multiples: dict[Quantity, _Multiple] = {}
        self._varying: set[Quantity] = set()
        self.quantities: list[Quantity] = []
        """Those that can be predicted, and are not zero."""
        for quantity in dict.fromkeys(quantity for effect in effects for quantity in effect):
            if self._is_constant(quantity):
                self.quantities.append(quantity)
            elif multiple := self._find_multiple(quantity):
                self._multiples[quantity] = multiple
                self.quantities.append(quantity)
            else:
                self._varying.add(quantity)

    def is_steady(self, quantity: Quantity) -> bool:
        """Return whether a quantity can be predicted, be it as zero."""
        return quantity not in self._varying

    def expected(self, quantity: Quantity, effect: Effect) -> Interval:
        """Return what a quantity should be in the run that had this effect."""
        if multiple := self._multiples.get(quantity):
            amount = multiple.factor * effect.sent.get(multiple.sent_as, 0)
            return _around(amount, 5 * RATIO_TOLERANCE)
        numbers = [baseline[quantity] for baseline in self.effects]
        if self.is_steady(quantity) and any(map(_is_inexact, numbers)):
            return _around(numbers[0], 5 * FLOAT_TOLERANCE)
        return Interval(min(numbers), max(numbers))

    def predicts(self, effect: Effect) -> bool:
        """Return whether another run has each of the `quantities` as expected."""
        return all(
            self.expected(quantity, effect).holds(effect[quantity]) for quantity in self.quantities
        )

    def noise(self) -> set[Column]:
        """Return the columns in which a doubled or lost write would not show."""
        return {quantity.column for quantity in self._varying if not self._is_generated(quantity)}

    def has_fixed_columns(self, table: Column) -> bool:
        """Return whether each run adds the same number of rows, and fills the same columns."""
        filled = (quantity for quantity in self._varying if quantity.measure is Measure.FILLED)
        if any(quantity.column.rows == table for quantity in filled):
            return False
        return Quantity(Measure.ROWS, table) in self.quantities

    def is_cursor(self, quantity: Quantity, effect: Effect) -> bool:
        """Return whether an amount only points at the id of a new row, here and in each baseline.

        Such a number moves further than usual when a rollback has left a gap in a sequence.
        """
        if quantity.measure is not Measure.AMOUNT:
            return False
        everywhere = (_columns_pointed_at(quantity, one) for one in (*self.effects, effect))
        return any(map(self._counts_rows, set.intersection(*everywhere)))

    def _is_constant(self, quantity: Quantity) -> bool:
        numbers = [effect[quantity] for effect in self.effects]
        tolerance = FLOAT_TOLERANCE if any(map(_is_inexact, numbers)) else Decimal(0)
        return all(map(_around(numbers[0], tolerance).holds, numbers))

    def _find_multiple(self, quantity: Quantity) -> _Multiple | None:
        if quantity.measure not in _SUMS or self._is_generated(quantity):
            return None
        for name in self.effects[0].sent:
            sent = [effect.sent.get(name, Decimal(0)) for effect in self.effects]
            # Two numbers that hardly change are always nearly in proportion.
            if not all(sent) or all(map(_around(sent[0], 20 * RATIO_TOLERANCE).holds, sent)):
                continue
            factors = [effect[quantity] / effect.sent[name] for effect in self.effects]
            if all(map(_around(factors[0], RATIO_TOLERANCE).holds, factors)):
                return _Multiple(name, factors[0])
        return None

    def _is_generated(self, quantity: Quantity) -> bool:
        if quantity.measure is Measure.TOTAL:
            return self._counts_rows(quantity.column)
        if quantity.measure in (Measure.ROWS, Measure.AMOUNT):
            return False
        rows = (row for effect in self.effects for row in effect.rows.get(quantity, ()))
        return all(row.before is None for row in rows)

    def _counts_rows(self, column: Column) -> bool:
        """Return whether the new rows of a column have ids from a sequence."""
        count = self.effects[0][Quantity(Measure.FILLED, column)]
        totals = [effect[Quantity(Measure.TOTAL, column)] for effect in self.effects]
        growths = [later - earlier for earlier, later in pairwise(totals)]
        is_whole = all(total == total.to_integral_value() for total in totals)
        return is_whole and all(0 < growth <= MAX_ID_GAP * count**2 for growth in growths)


class IdleNoise:
    """What changed while no test ran, such as heartbeats and statistics."""

    def __init__(self, changes: Iterable[RowChange]) -> None:
        self._cells: set[tuple[Column, str]] = set()
        self.columns: set[Column] = set()
        for change in changes:
            if change.before is None or change.after is None:
                self.columns.add(Column(change.store, change.table))
                continue
            for name in changed_columns(change.before, change.after):
                column = Column(change.store, change.table, name)
                self.columns.add(column)
                self._cells.add((column, change.key))

    def remove_from(self, change: RowChange, tokens: Collection[str]) -> RowChange | None:
        """Return a change without its noise. A new row with one of the run's tokens is none."""
        table = Column(change.store, change.table)
        if change.before is None or change.after is None:
            is_noise = table in self.columns and not has_token(change, tokens)
            return None if is_noise else change
        before, after = dict(change.before), dict(change.after)
        for name in changed_columns(before, after):
            if (table._replace(name=name), change.key) in self._cells:
                before.pop(name, None)
                after.pop(name, None)
        return None if before == after else RowChange(*row_id(change), before, after)


def _columns_pointed_at(amount: Quantity, effect: Effect) -> set[Column]:
    """Return the columns of new rows that have the value to which an amount has moved."""
    ends = {row.after.get(amount.column.name) for row in effect.rows.get(amount, ()) if row.after}
    values = (quantity for quantity in effect if quantity.measure is Measure.VALUE)
    return {quantity.column for quantity in values if quantity.value in ends}


def _is_inexact(number: Decimal) -> bool:
    return number != number.to_integral_value()


def _around(number: Decimal, tolerance: Decimal) -> Interval:
    margin = abs(number) * tolerance
    return Interval(number - margin, number + margin)
