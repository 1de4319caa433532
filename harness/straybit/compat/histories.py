"""The histories of version 0.6, whose reads stored their verdicts, to and from today's log.

The log that is made from them has the requests and answers that lead to the same verdicts.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator
from functools import partial
from importlib import import_module
from pathlib import Path
from typing import Any

import msgspec

from straybit.chaos.checkers import findings, record
from straybit.chaos.checkers.ledger import store_logs
from straybit.chaos.checkers.objects import all_answers
from straybit.chaos.checkers.readings import Reading, StoreLog
from straybit.chaos.history import records
from straybit.chaos.history.operations import (
    List,
    Operation,
    Origin,
    Put,
    Status,
    StoreLayout,
    TrialStage,
)
from straybit.chaos.history.records import ClientAnswer
from straybit.compat.store_records import DataRead, DataWrite, StoreHistory, WriteResult

_RIGHT = "as written"
_CHANGED = "changed"


class TrialHistory(records.TrialHistory, kw_only=True):
    """A history of format 1."""

    schema: int = 1
    operations: list[ClientAnswer] = msgspec.field(default_factory=list)
    data: list[StoreHistory] = msgspec.field(default_factory=list)


class TrialFindings(findings.TrialFindings):
    """The answers of all checkers about a history of either format."""

    def __init__(self, history: records.TrialHistory) -> None:
        super().__init__(upgraded(history))


def judge_history(history: records.TrialHistory) -> Any:
    """Return the record of a history of either format."""
    return record.judge_history(upgraded(history))


def read_histories(path: str | Path) -> Iterator[TrialHistory]:
    """Yield the histories in a file, in format 1. Raises OSError and ValueError."""
    return map(as_released, import_module("straybit.chaos.history.file").read_as_stored(path))


def as_released(history: records.TrialHistory) -> TrialHistory:
    """Return a history in format 1."""
    if isinstance(history, TrialHistory):
        return history
    log = [one for one in history.log if one.origin in (Origin.PROBE, Origin.MIXED)]
    members = msgspec.structs.asdict(history) | {"schema": 1, "log": log, "answers": []}
    data = list(map(_as_store_history, store_logs(history)))
    return TrialHistory(**members, operations=all_answers(history), data=data)


def _as_store_history(store: StoreLog) -> StoreHistory:
    layout = store.layout
    older = [put for put in store.puts.values() if put.invoked < layout.first_event]
    return StoreHistory(
        **_shared_members(layout),
        older_writes=list(map(_as_write, older)),
        writes=list(map(_as_write, store.writes)),
        reads=list(map(_as_read, store.reads)),
        audit={node: _as_read(reading) for node, reading in store.audit.items()},
    )


def _shared_members(store: StoreLayout | StoreHistory) -> dict[str, Any]:
    names = set(StoreLayout.__struct_fields__) & set(StoreHistory.__struct_fields__)
    return {name: getattr(store, name) for name in names}


def _as_write(put: Operation) -> DataWrite:
    results = {Status.OK: WriteResult.ACKNOWLEDGED, Status.REFUSED: WriteResult.FAILED}
    result = results.get(put.status, WriteResult.UNKNOWN)
    return DataWrite(put.key, put.node, put.began, put.ended, result, put.error)


def _as_read(reading: Reading) -> DataRead:
    return msgspec.convert(reading, DataRead, from_attributes=True)


def upgraded(history: records.TrialHistory) -> records.TrialHistory:
    """Return a history in today's format."""
    if not isinstance(history, TrialHistory):
        return history
    members = {name: getattr(history, name) for name in records.TrialHistory.__struct_fields__}
    log = list(history.log)
    stores: list[StoreLayout] = []
    for store in history.data:
        layout = StoreLayout(**_shared_members(store))
        if any(other.name == layout.name for other in stores):
            layout.name += f" {len(stores) + 1}"
        stores.append(layout)
        log += _operations_of(store, layout)
    members.update(schema=records.SCHEMA, log=log, stores=stores, answers=history.operations)
    return records.TrialHistory(**members)


def _operations_of(store: StoreHistory, layout: StoreLayout) -> list[Operation]:
    """Return the log of a store, and set the events in its layout."""
    readings = itertools.count(1)
    log = list(map(_as_put, [*store.older_writes, *store.writes]))
    keys = [put.key for put in log if put.is_ok]
    layout.first_event = len(store.older_writes) + 1
    audit = [read for read in store.audit.values() if read.node not in store.left_down]
    audited = {(read.node, read.began, read.ended) for read in audit}
    for read in store.reads:
        if read.changed or (read.node, read.began, read.ended) not in audited:
            log += _as_lists(read, (), stage=TrialStage.FAULT, reading=next(readings))
    if store.audit:
        layout.last_audit = len(log) + 1
    for read in audit:
        log += _as_lists(read, keys, stage=TrialStage.RECOVERY, reading=next(readings))
    return [
        msgspec.structs.replace(operation, store=layout.name, invoked=event, completed=event)
        for event, operation in enumerate(log, 1)
    ]


def _as_put(write: DataWrite) -> Operation:
    return Operation(
        node=write.node,
        request=Put(write.key, _RIGHT),
        began=write.began,
        ended=write.ended,
        status=Status.OK if write.is_acknowledged else Status.UNKNOWN,
        error=write.error,
    )


def _as_lists(read: DataRead, keys: Iterable[str], **labels: Any) -> Iterator[Operation]:
    """Yield a List of the keys that were answered, and one of those that were not."""
    operation = partial(Operation, node=read.node, began=read.began, ended=read.ended, **labels)
    unread = set(read.unread)
    listed: dict[str, str | None] = {key: _RIGHT for key in keys if key not in unread}
    listed |= dict.fromkeys(read.missing) | dict.fromkeys(read.changed, _CHANGED)
    yield operation(request=List(tuple(listed)), listed=listed)
    if read.error:
        yield operation(request=List(read.unread), status=Status.UNKNOWN, error=read.error)
