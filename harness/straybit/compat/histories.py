"""The histories that programs for version 0.6 read and judge, made from today's log."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec

from straybit.chaos.checkers import findings, record
from straybit.chaos.checkers.ledger import store_logs
from straybit.chaos.checkers.objects import all_answers
from straybit.chaos.checkers.readings import Reading, StoreLog
from straybit.chaos.history import records
from straybit.chaos.history.file import read_as_stored
from straybit.chaos.history.operations import DataModel, Operation, Origin, Status
from straybit.old_files.histories import TrialHistory, shared_members, upgraded
from straybit.old_files.store_records import DataRead, DataWrite, StoreHistory, WriteResult


class _Converted(TrialHistory, kw_only=True):
    """A history in format 1, and the `original` in today's format, which says more."""

    original: records.TrialHistory


class TrialFindings(findings.TrialFindings):
    """The answers of all checkers about a history of either format."""

    def __init__(self, history: records.TrialHistory) -> None:
        super().__init__(_as_current(history))


def judge_history(history: records.TrialHistory) -> Any:
    """Return the record of a history of either format."""
    return record.judge_history(_as_current(history))


def read_histories(path: str | Path) -> Iterator[TrialHistory]:
    """Yield the histories in a file, in format 1. Raises OSError and ValueError."""
    return map(as_released, read_as_stored(path))


def as_released(history: records.TrialHistory) -> TrialHistory:
    """Return a history in format 1."""
    if isinstance(history, TrialHistory):
        return history
    log = _other_requests(history)
    members = msgspec.structs.asdict(history) | {"schema": 1, "log": log, "answers": []}
    data = list(map(_as_store_history, store_logs(history)))
    return _Converted(**members, operations=all_answers(history), data=data, original=history)


def _other_requests(history: records.TrialHistory) -> list[Operation]:
    """Return the requests that neither `data` nor `operations` can stand for."""
    topics = {topic.name for topic in history.layouts_of(DataModel.MESSAGES)}
    return [
        operation
        for operation in history.log
        if operation.origin in (Origin.PROBE, Origin.MIXED)
        or (operation.origin.is_workload and operation.store in topics)
    ]


def _as_current(history: records.TrialHistory) -> records.TrialHistory:
    """Return a history in today's format, with the original log unless a program has edited it."""
    current = upgraded(history)
    if not isinstance(history, _Converted) or _has_edited_requests(history):
        return current
    original = history.original
    return msgspec.structs.replace(
        current, log=original.log, workloads=original.workloads, answers=original.answers
    )


def _has_edited_requests(history: _Converted) -> bool:
    unedited = as_released(history.original)
    names = ("log", "data", "operations")
    return any(getattr(history, name) != getattr(unedited, name) for name in names)


def _as_store_history(store: StoreLog) -> StoreHistory:
    layout = store.layout
    older = [put for put in store.puts.values() if put.invoked < layout.first_event]
    return StoreHistory(
        **shared_members(layout),
        older_writes=list(map(_as_write, older)),
        writes=list(map(_as_write, store.writes)),
        reads=list(map(_as_read, store.reads)),
        audit={node: _as_read(reading) for node, reading in store.audit.items()},
    )


def _as_write(put: Operation) -> DataWrite:
    results = {Status.OK: WriteResult.ACKNOWLEDGED, Status.REFUSED: WriteResult.FAILED}
    result = results.get(put.status, WriteResult.UNKNOWN)
    return DataWrite(put.key, put.node, put.began, put.ended, result, put.error)


def _as_read(reading: Reading) -> DataRead:
    return msgspec.convert(reading, DataRead, from_attributes=True)
