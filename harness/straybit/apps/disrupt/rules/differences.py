"""Compare what a run has stored with what its steps usually store."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from decimal import Decimal
from functools import lru_cache

from straybit.apps.disrupt.history import RunRecord
from straybit.apps.disrupt.rules.usual import UsualRun
from straybit.engine.state.derived import count_variants
from straybit.engine.state.effects import Column, Effect, Measure, Quantity
from straybit.engine.state.rows import RowChange
from straybit.engine.state.usual import Interval

MAX_REMEMBERED_COMPARISONS = 1024


@dataclass(frozen=True, kw_only=True)
class Deviation:
    """A quantity that was `actual` instead of `expected` at the end of a stage.

    It `is_excess` if it has gone too far, in the direction in which the test moves it.
    `other_values` are those that the column got instead, and `rows` make up `actual`.
    """

    quantity: Quantity
    stage: int
    expected: Decimal
    actual: Decimal
    is_excess: bool
    other_values: Sequence[str] = ()
    rows: Sequence[RowChange] = ()

    @property
    def column(self) -> Column:
        """The column or table that differs."""
        return self.quantity.column

    @property
    def is_count(self) -> bool:
        """Whether it shows how often work was done, rather than with which result."""
        return self.quantity.measure in (Measure.ROWS, Measure.AMOUNT)


def deviations_in(usual: UsualRun, run: RunRecord, *, done: int, tried: int) -> list[Deviation]:
    """Return how a run differs, of whose steps `done` reported success and `tried` were begun.

    Each quantity is compared at the end, and before each step that undoes it.
    """
    return list(_deviations_in(usual, run, done, tried, len(run.readings)))


@lru_cache(maxsize=MAX_REMEMBERED_COMPARISONS)
def _deviations_in(
    usual: UsualRun, run: RunRecord, done: int, tried: int, _reading_count: int
) -> list[Deviation]:
    """The judge asks after each look, but the answer only changes if the run gets a reading."""
    deviations = []
    for stage in range(1, tried):
        if undone := usual.undone_after[stage]:
            deviations += _compare(usual, usual.effect(run, stage), undone, done=stage, tried=stage)
    # The test may go on with steps that it usually lacks. They are part of its last one.
    last_stage = max(tried, len(run.steps)) if done == len(usual.steps) else tried
    known = {deviation.quantity for deviation in deviations}
    at_end = compare(usual, usual.effect(run, last_stage), done=done, tried=tried)
    return deviations + [deviation for deviation in at_end if deviation.quantity not in known]


def compare(usual: UsualRun, effect: Effect, *, done: int, tried: int) -> list[Deviation]:
    """Return the quantities that are not between the usual effects of `done` and `tried` steps."""
    quantities = (*usual.quantities, *_newly_filled(usual, effect, done))
    return _compare(usual, effect, quantities, done=done, tried=tried)


def _compare(
    usual: UsualRun, effect: Effect, quantities: Sequence[Quantity], *, done: int, tried: int
) -> list[Deviation]:
    deviations = []
    for quantity in quantities:
        allowed = _allowed(usual, quantity, effect, done, tried)
        actual = effect[quantity]
        if allowed is None or allowed.holds(actual):
            continue
        if allowed.holds(actual + count_variants(quantity, effect)):
            continue
        if usual.stages[tried].is_cursor(quantity, effect):
            continue
        direction = usual.direction(quantity, tried)
        if _is_early(usual, quantity, effect, tried):
            continue
        is_excess = (actual - allowed.middle) * direction >= 0
        target = usual.stages[tried if is_excess else done].expected(quantity, effect)
        deviation = Deviation(
            quantity=quantity,
            stage=tried,
            expected=target.middle,
            actual=actual,
            is_excess=is_excess,
            other_values=_other_values(usual, quantity.column, effect, tried),
            rows=effect.rows.get(quantity, ()),
        )
        deviations.append(deviation)
    return deviations


def essential(deviations: Collection[Deviation]) -> list[Deviation]:
    """Leave out those that follow from others, such as each value of a missing row."""
    counts = [deviation for deviation in deviations if deviation.is_count]
    explained = {deviation.column for deviation in counts}
    values = []
    for deviation in sorted(deviations, key=_clearest_first):
        if explained.isdisjoint({deviation.column, deviation.column.rows}):
            explained.add(deviation.column)
            values.append(deviation)
    return sorted(counts, key=_clearest_first) + values


def _clearest_first(deviation: Deviation) -> tuple[int, bool]:
    return deviation.quantity.measure.value, deviation.actual > deviation.expected


def _allowed(
    usual: UsualRun, quantity: Quantity, effect: Effect, done: int, tried: int
) -> Interval | None:
    """Return what a quantity may be, or None if that is unknown.

    If the baseline runs differ at a stage, work is under way. A later stage shows where it ends.
    """
    allowed = usual.stages[done].expected(quantity, effect)
    for stage in usual.stages[tried:]:
        allowed = allowed.joined(stage.expected(quantity, effect))
        if stage.is_steady(quantity):
            return allowed
    return None


def _is_early(usual: UsualRun, quantity: Quantity, effect: Effect, stage: int) -> bool:
    """Return whether a worker has done what it usually finishes during a later step."""
    related = [quantity]
    if quantity.measure is Measure.VALUE and usual.history.has_workers:
        related += effect.values_in(quantity.column)
    for candidate in related:
        if effect[candidate] and not usual.direction(candidate, stage):
            later = (one.expected(candidate, effect) for one in usual.stages[stage + 1 :])
            if any(abs(effect[candidate]) <= max(map(abs, allowed)) for allowed in later):
                return True
    return False


def _newly_filled(usual: UsualRun, effect: Effect, stage: int) -> Iterator[Quantity]:
    """Yield the columns of new rows that have a value, although they are always empty."""
    for quantity in effect:
        is_new = quantity.measure is Measure.FILLED and not any(usual.course(quantity))
        if is_new and usual.stages[stage].has_fixed_columns(quantity.column.rows):
            yield quantity


def _other_values(usual: UsualRun, column: Column, effect: Effect, stage: int) -> list[str]:
    baseline = usual.stages[stage].effects[-1]
    values = effect.values_in(column)
    return [quantity.value for quantity in values if effect[quantity] > baseline[quantity]]
