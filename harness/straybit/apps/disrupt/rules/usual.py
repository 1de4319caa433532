"""What the test does without a fault, step by step.

Stage `k` of a run lasts until step `k + 1` begins, so its effect is that of the first `k` steps.
Sums are compared, rather than single steps, because a worker's writes cross these boundaries.
"""

from __future__ import annotations

import math
import operator
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal
from functools import reduce

from straybit.apps.disrupt.history import DisruptHistory, RunRecord, StepRecord, WriteKind
from straybit.engine.state.effects import (
    Column,
    Effect,
    Quantity,
    RowId,
    has_token,
    net_changes,
    row_id,
)
from straybit.engine.state.rows import Cells, RowChange
from straybit.engine.state.usual import IdleNoise, UsualEffect

PROMPT_S = 0.5
"""Work that comes within this time of the test's end is always awaited."""


def end_of_stage(run: RunRecord, stage: int) -> float:
    """Return when a stage ended. The last one never does."""
    return run.steps[stage].began if stage < len(run.steps) else math.inf


def count_writes(run: RunRecord, until: float = math.inf) -> Counter[WriteKind]:
    """Count the writes of a run before a time."""
    return Counter(write.kind for write in run.writes if write.at < until)


class UsualRun:
    """What the baseline runs of a history have in common.

    `strays` are changes that no run has made. Like those of the idle application, they are noise.
    """

    def __init__(self, history: DisruptHistory, strays: Sequence[RowChange] = ()) -> None:
        self.history = history
        self.runs = history.baseline
        self.steps = self.runs[-1].steps
        self.idle = IdleNoise(history.idle)
        self.own_tables = set.intersection(*map(self._tables_with_tokens, self.runs))
        """The tables to which each run adds rows with its own data."""
        self.idle = IdleNoise([*history.idle, *strays, *self._baseline_strays()])
        self._regular_rows = set.intersection(*map(self._updated_rows, self.runs))

        numbers = range(len(self.steps) + 1)
        self.stages = [UsualEffect([self.effect(run, k) for run in self.runs]) for k in numbers]
        self.single_steps = [
            UsualEffect([self.effect_of_step(run, k) for run in self.runs]) for k in numbers
        ]
        steady = (quantity for stage in self.stages for quantity in stage.quantities)
        self.quantities = list(dict.fromkeys(steady))
        """Everything that can be predicted at some stage."""
        self.undone_after = [list(self._undone_after(stage)) for stage in range(len(self.steps))]
        """For each stage, the quantities whose evidence the next step removes or overwrites."""
        self.noise = self.stages[-1].noise() | self.idle.columns
        self.least_writes = reduce(operator.and_, map(count_writes, self.runs))
        self.most_writes = reduce(operator.or_, map(count_writes, self.runs))
        self.untraceable = {quantity for quantity in self.quantities if not self._traces(quantity)}
        self.cursors = {
            quantity
            for stage in self.stages
            for quantity in stage.quantities
            if stage.is_cursor(quantity, stage.effects[-1])
        }
        """The numbers that follow the id of the latest row."""
        self.deferred = set(self._deferred())
        """What a timer flushes long after the test. It is judged, but no run waits for it."""

    def changes(
        self, run: RunRecord, *, since: float = -math.inf, until: float = math.inf
    ) -> Iterator[RowChange]:
        """Yield the changes that were seen between two times, without noise and queues."""
        for reading in run.readings:
            if since <= reading.at < until:
                results = filter(None, map(self._without_bookkeeping, reading.changes))
                quiet = (self.idle.remove_from(change, run.tokens) for change in results)
                yield from filter(None, quiet)

    def measure(self, run: RunRecord, changes: Iterable[RowChange]) -> Effect:
        """Return the effect of some changes that belong to a run."""
        return Effect(
            changes,
            run.tokens,
            assigned=run.assigned,
            sent=run.sent,
            regular_rows=self._regular_rows,
        )

    def effect(self, run: RunRecord, stage: int) -> Effect:
        """Return what a run had done by the end of a stage."""
        return self.measure(run, self.changes(run, until=end_of_stage(run, stage)))

    def effect_of_step(self, run: RunRecord, stage: int) -> Effect:
        """Return what a run did during one stage."""
        since = end_of_stage(run, stage - 1) if stage else -math.inf
        return self.measure(run, self.changes(run, since=since, until=end_of_stage(run, stage)))

    def course(self, quantity: Quantity) -> list[Decimal]:
        """Return a quantity at each stage of the last baseline run."""
        return [stage.effects[-1][quantity] for stage in self.stages]

    def direction(self, quantity: Quantity, stage: int) -> int:
        """Return the sign of a quantity's latest movement up to a stage; 0 if it has not moved."""
        *earlier, current = Decimal(0), *self.course(quantity)[: stage + 1]
        movements = (int(current.compare(number)) for number in reversed(earlier))
        return next(filter(None, movements), 0)

    def has_fixed_count(self, write: WriteKind) -> bool:
        """Return whether each baseline run has executed a write equally often."""
        return self.least_writes[write] == self.most_writes[write]

    def has_only_cursors(self, table: str) -> bool:
        """Return whether all that the test changes in a table is a position."""
        quantities = {quantity for quantity in self.quantities if quantity.column.is_in(table)}
        return bool(table and quantities) and quantities <= self.cursors

    def count_successes(self, run: RunRecord) -> int:
        """Return how many steps in a row have reported success."""
        for index, step in enumerate(run.steps[: len(self.steps)]):
            if not self.is_success(index, step):
                return index
        return min(len(run.steps), len(self.steps))

    def is_success(self, index: int, step: StepRecord) -> bool:
        """Return whether a step got the status and the stable fields of the baseline runs."""
        return self.has_usual_status(index, step) and not self.unusual_fields(index, step)

    def has_usual_status(self, index: int, step: StepRecord) -> bool:
        """Return whether a step is the usual request at its place, with a usual status."""
        statuses = {run.steps[index].status for run in self.runs}
        return step.name == self.steps[index].name and step.status in statuses

    def unusual_fields(self, index: int, step: StepRecord) -> list[str]:
        """Return the fields of a reply that are missing, or that differ although they never do."""
        replies = [run.steps[index].fields for run in self.runs]
        if not _unusual_fields(step, replies):
            return []
        # A field may be equal in a few runs by chance, so later runs count as well.
        later = (run for trial in self.history.trials for run in trial.follow_ups)
        replies += [run.steps[index].fields for run in later if self.has_usual_calls(run)]
        return _unusual_fields(step, replies)

    def has_usual_calls(self, run: RunRecord) -> bool:
        """Return whether a run passed, with the usual steps and at least the usual writes."""
        if run.failure or len(run.steps) != len(self.steps):
            return False
        if not all(self.has_usual_status(index, step) for index, step in enumerate(run.steps)):
            return False
        return count_writes(run).keys() >= self.least_writes.keys()

    def _without_bookkeeping(self, change: RowChange) -> RowChange | None:
        table = Column(change.store, change.table)
        names = {column.name for column in self.history.bookkeeping if column.rows == table}
        if not names:
            return change
        if table in self.history.bookkeeping:
            return None
        before, after = _without(names, change.before), _without(names, change.after)
        return RowChange(*row_id(change), before, after)

    def _tables_with_tokens(self, run: RunRecord) -> set[Column]:
        added = (change for change in self.changes(run) if change.before is None)
        return {Column(row.store, row.table) for row in added if has_token(row, run.tokens)}

    def _baseline_strays(self) -> Iterator[RowChange]:
        """Yield the rows without a token in the `own_tables`, if their number varies."""
        changes = [(run, net_changes(self.changes(run))) for run in self.runs]
        for table in self.own_tables:
            foreign = [list(_foreign_rows(table, run, of_run)) for run, of_run in changes]
            if len(set(map(len, foreign))) > 1:
                yield from max(foreign, key=len)

    def _undone_after(self, stage: int) -> Iterator[Quantity]:
        for quantity in filter(self.stages[stage].is_steady, self.quantities):
            turns = self.direction(quantity, stage) * self.direction(quantity, stage + 1) < 0
            if turns or not self.stages[stage + 1].is_steady(quantity):
                yield quantity

    def _updated_rows(self, run: RunRecord) -> set[RowId]:
        changes = net_changes(self.changes(run))
        return {row_id(change) for change in changes if change.before and change.after}

    def _traces(self, quantity: Quantity) -> bool:
        effects = (effect for stage in self.stages for effect in stage.effects)
        return all(effect.is_traceable(quantity) for effect in effects)

    def _deferred(self) -> Iterator[Quantity]:
        if self.history.has_workers:
            return
        for run, final in zip(self.runs, self.stages[-1].effects, strict=True):
            until = max(run.ended, run.read_at) + PROMPT_S
            prompt = self.measure(run, self.changes(run, until=until))
            for quantity in set(self.quantities) - self.untraceable:
                if prompt[quantity] != final[quantity]:
                    yield quantity


def _without(names: set[str], cells: Cells | None) -> Cells | None:
    if cells is None:
        return None
    return {name: value for name, value in cells.items() if name not in names}


def _foreign_rows(table: Column, run: RunRecord, rows: Iterable[RowChange]) -> Iterator[RowChange]:
    for row in rows:
        is_update = row.before is not None and row.after is not None
        if Column(row.store, row.table) == table and not (is_update or has_token(row, run.tokens)):
            yield row


def _unusual_fields(step: StepRecord, replies: Sequence[dict[str, str]]) -> list[str]:
    unusual = []
    for name in replies[0]:
        values = {reply.get(name) for reply in replies}
        if None in values:
            continue
        if name not in step.fields or (len(values) == 1 and step.fields[name] not in values):
            unusual.append(name)
    return unusual
