"""The histories of version 0.6, whose reads stored their verdicts.

The log that is made from them has the requests and answers that lead to the same verdicts.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator
from functools import partial
from typing import Any

import msgspec

from straybit.chaos.history import records
from straybit.chaos.history.operations import (
    DataModel,
    List,
    Operation,
    Put,
    Status,
    StoreLayout,
    TrialStage,
)
from straybit.chaos.history.records import ClientAnswer
from straybit.old_files.store_records import DataRead, DataWrite, StoreHistory

_RIGHT = "as written"
_CHANGED = "changed"


class TrialHistory(records.TrialHistory, kw_only=True):
    """A history of format 1."""

    schema: int = 1
    operations: list[ClientAnswer] = msgspec.field(default_factory=list)
    data: list[StoreHistory] = msgspec.field(default_factory=list)


def _shared_members(store: StoreHistory) -> dict[str, Any]:
    """Return the members that both formats of a store have."""
    names = set(StoreLayout.__struct_fields__) & set(StoreHistory.__struct_fields__)
    return {name: getattr(store, name) for name in names}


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
    others = [layout for layout in history.workloads if layout.model is not DataModel.ONCE]
    members.update(
        schema=records.SCHEMA, log=log, workloads=[*stores, *others], answers=history.operations
    )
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


def _as_lists(read: DataRead, keys: Iterable[str], **labels: Any) -> Iterator[Operation]:  # noqa: ANN401 - members of an Operation
    """Yield a List of the keys that were answered, and one of those that were not."""
    operation = partial(Operation, node=read.node, began=read.began, ended=read.ended, **labels)
    unread = set(read.unread)
    listed: dict[str, str | None] = {key: _RIGHT for key in keys if key not in unread}
    listed |= dict.fromkeys(read.missing) | dict.fromkeys(read.changed, _CHANGED)
    yield operation(request=List(tuple(listed)), listed=listed)
    if read.error:
        yield operation(request=List(read.unread), status=Status.UNKNOWN, error=read.error)
