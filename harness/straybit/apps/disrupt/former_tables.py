"""The tables that version 0.4 did not compare, and for which its baselines promise nothing.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator

from straybit.apps.disrupt.history import DisruptHistory
from straybit.apps.disrupt.results import DisruptReport
from straybit.engine.state.effects import Column
from straybit.engine.state.readers.command import changes_in_output

# Version 0.4 stored what it left out only as sentences, with an example of each kind of line.
_NOT_COMPARED = "Not compared, because "
_EXAMPLE = re.compile(r'"(?P<line>.*?)" in (?P<store>[^\s;]+)(?:; |\.$)')


def tables_unseen_by(
    baseline: DisruptReport | None, history: DisruptHistory, printed_stores: Collection[str]
) -> set[Column]:
    """Return the tables of a run that a baseline of version 0.4 has not compared.

    That version read only the `printed_stores`, which have a `state` command, and needed one.
    If none is left, the user has removed it, and any store may have had it.
    """
    if baseline is None or not baseline.is_of_0_4:
        return set()
    unseen = set(_tables_left_out(baseline))
    if printed_stores:
        unseen |= {table for table in _changed_tables(history) if table.store not in printed_stores}
    return unseen


def _tables_left_out(baseline: DisruptReport) -> Iterator[Column]:
    sentences = [limit for limit in baseline.limits if limit.startswith(_NOT_COMPARED)]
    for sentence in sentences:
        for example in _EXAMPLE.finditer(sentence):
            for row in changes_in_output(example["store"], "", example["line"]):
                if row.table:  # lines without a name share their table with compared ones
                    yield Column(row.store, row.table)


def _changed_tables(history: DisruptHistory) -> Iterator[Column]:
    for run in (*history.baseline, *(trial.run for trial in history.trials)):
        for reading in run.readings:
            yield from (Column(row.store, row.table) for row in reading.changes)
