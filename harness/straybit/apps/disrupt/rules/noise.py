"""The data that looked predictable, until a later run without a fault differed in it.

Noise is kept as narrow as the evidence allows. A row that somebody else has added only shows that
the table is shared, and an update of another row only concerns that key.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.apps.disrupt.history import RunRecord, TrialRecord
from straybit.apps.disrupt.rules.differences import Deviation
from straybit.apps.disrupt.rules.evidence import StepEvidence
from straybit.apps.disrupt.rules.usual import UsualRun
from straybit.engine.state.effects import Column, Measure, has_token, row_id
from straybit.engine.state.rows import RowChange


class LaterNoise:
    """Learns from follow-up runs. `usual` ignores stray rows, and `unsteady` has all the rest."""

    def __init__(self, usual: UsualRun) -> None:
        self.usual = usual
        self.unsteady: set[Column] = set()
        self._strays: list[RowChange] = []
        self._varying_tables = {column.rows for column in usual.noise}
        self._first_seen: dict[RunRecord, list[Deviation]] = {}

    def learn(self, trials: Sequence[TrialRecord]) -> bool:
        """Add what the follow-up runs of some trials show. Return whether any was unusual."""
        unexplained = list(self._unexplained(trials))
        strays: list[RowChange] = []
        for trial, run, deviation in unexplained:
            strays += self._strays_in(run, deviation)
            if deviation.column.rows not in self._varying_tables:
                self._varying_tables.add(deviation.column.rows)
                self._first_seen.setdefault(trial.run, []).append(deviation)
        if strays:
            self._strays += strays
            self.usual = UsualRun(self.usual.history, self._strays)
        columns = {deviation.column for _, _, deviation in self._unexplained(trials)}
        is_new = bool(strays or columns - self.unsteady)
        self.unsteady |= columns
        return is_new

    def evidence_for(self, trial: TrialRecord) -> StepEvidence:
        """Return the facts about a trial, without the noise."""
        facts = StepEvidence(self.usual, trial, self.unsteady)
        facts.first_seen = self._first_seen.get(trial.run, [])
        return facts

    def _unexplained(
        self, trials: Sequence[TrialRecord]
    ) -> Iterator[tuple[TrialRecord, RunRecord, Deviation]]:
        for trial in trials:
            for run, deviation in StepEvidence(self.usual, trial).unexplained_deviations():
                yield trial, run, deviation

    def _strays_in(self, run: RunRecord, deviation: Deviation) -> Iterator[RowChange]:
        column = deviation.column
        for row in deviation.rows:
            if has_token(row, run.tokens):
                continue
            if row.before is not None and row.after is not None:
                before = {column.name: row.before.get(column.name, "")}
                after = {column.name: row.after.get(column.name, "")}
                yield RowChange(*row_id(row), before, after)
            elif deviation.quantity.measure is Measure.ROWS and column in self.usual.own_tables:
                yield row
