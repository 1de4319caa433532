"""What the wire adds to the rows: which writes were repeated or left out, and what hides them."""

from __future__ import annotations

import operator
from collections.abc import Collection
from functools import reduce

from straybit.apps.disrupt.history import RunRecord, TrialRecord, WriteKind
from straybit.apps.disrupt.rules.usual import UsualRun, count_writes, end_of_stage
from straybit.engine.state.effects import Column


def repeated_writes(usual: UsualRun, trial: TrialRecord, stage: int) -> list[WriteKind]:
    """Return the writes that were executed before the fault's end and after it, and too often."""
    counts = (count_writes(run, end_of_stage(run, stage)) for run in usual.runs)
    most = reduce(operator.or_, counts)
    run = trial.run
    last_stage = len(run.steps) if stage == len(usual.steps) else stage
    surplus = count_writes(run, end_of_stage(run, last_stage)) - most
    earlier = count_writes(run, trial.ended)
    later = {write.kind for write in run.writes if write.at > trial.began}
    again = [kind for kind in surplus if most[kind] and kind in earlier and kind in later]
    # If the number of some writes varies anyway, a surplus only counts for the one that was hit.
    hit = {write.kind for write in run.writes if trial.called_at <= write.at <= trial.began}
    return [kind for kind in again if kind in hit or usual.has_fixed_count(kind)]


def omitted_writes(usual: UsualRun, run: RunRecord, stage: int) -> list[WriteKind]:
    """Return the writes that every baseline run has executed more often by the end of a stage."""
    counts = (count_writes(baseline, end_of_stage(baseline, stage)) for baseline in usual.runs)
    return list(reduce(operator.and_, counts) - count_writes(run))


def why_uncompared(usual: UsualRun, write: WriteKind, noise: Collection[Column]) -> str:
    """Return why the rows may not show what a write did, and what helps; or an empty string."""
    history = usual.history
    store = write.callee
    if store in history.unread:
        return history.unread[store]
    if (store, write.table) in history.unprinted:
        return (
            f"the `state` of {store} does not name {write.table}. "
            "Print it too, or remove that `state`, so that straybit reads the store itself"
        )
    if not _is_final(usual, write):
        return ""

    # A `state` for --through may have any name.
    columns = [column for column in noise if store == column.store or store not in history.stores]
    if write.table and _is_known_table(usual, store, write.table, noise):
        columns = [column for column in columns if column.is_in(write.table)]
    elif write.table:
        columns = [column for column in columns if not column.table]
    if columns:
        return (
            f"{min(columns)} changes differently in each run. "
            "Look at it yourself, then let the test use fixed data, or --exclude that table"
        )
    return ""


def _is_final(usual: UsualRun, write: WriteKind) -> bool:
    """Return whether the receiver of a write may keep it, rather than pass it on."""
    return write.callee in usual.history.stores or usual.history.is_command_judged


def _is_known_table(usual: UsualRun, store: str, table: str, noise: Collection[Column]) -> bool:
    columns = {*noise, *(quantity.column for quantity in usual.quantities)}
    return any(column.store == store and column.is_in(table) for column in columns)
