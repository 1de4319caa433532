"""The operations of the mixed workload, by store and by key."""

from __future__ import annotations

import math
from collections.abc import Iterable
from functools import cached_property

from straybit.chaos.checkers.register import ReadVerdict, Register
from straybit.chaos.history.operations import (
    DataModel,
    Get,
    List,
    Operation,
    Origin,
    PutIf,
    StoreLayout,
)
from straybit.chaos.history.records import TrialHistory


class KeyLog:
    """The recorded history of one hot key: its writes, its reads, and the listings of keys."""

    def __init__(self, key: str, *, expires_at: float = math.inf) -> None:
        self.key = key
        self.writes: list[Operation] = []
        self.gets: list[Operation] = []
        self.listings: list[Operation] = []
        self.unanswered: list[Operation] = []
        self.has_expired = False
        """Whether some read of the key came too late to count, since the key may have expired."""
        self._expires_at = expires_at

    def add(self, operation: Operation) -> None:
        """Add a read or a write to the recorded operations of one hot key.

        Operations must be added in the order in which they began.
        """
        request = operation.request
        if not isinstance(request, Get | List):
            self.writes.append(operation)
        elif operation.ended >= self._expires_at:
            self.has_expired = True
        elif isinstance(request, Get):
            (self.gets if operation.is_ok else self.unanswered).append(operation)
        elif operation.is_ok:
            self.listings.append(operation)

    def value_seen(self, operation: Operation) -> str | None:
        """Return the value that a read, a listing or a compare-and-set found under one hot key."""
        if isinstance(operation.request, PutIf):
            return operation.request.expected
        return operation.result if operation.listed is None else operation.listed.get(self.key)

    def is_fresh(self, read: Operation) -> bool:
        """Return whether a read is fresh: no write had replaced its value before the read began."""
        return self._allows(read, began=read.invoked)

    def was_written(self, read: Operation) -> bool:
        """Return whether a read returned nothing, or a value that its key may once have had."""
        return self._allows(read, began=0)

    def _allows(self, read: Operation, *, began: int) -> bool:
        verdict = self._register.judge(self.value_seen(read), began=began, ended=read.completed)
        return verdict is ReadVerdict.RIGHT

    @cached_property
    def _register(self) -> Register:
        return Register.of(self.writes)


class HotKeyLog:
    """The mixed workload's operations on one store, grouped by hot key.

    A listing of keys counts as one read of each key, and not as a snapshot.
    """

    def __init__(self, layout: StoreLayout, log: Iterable[Operation]) -> None:
        self.layout = layout
        self.keys: dict[str, KeyLog] = {}
        self.operations = [
            operation
            for operation in log
            if operation.origin is Origin.MIXED and operation.store == layout.name
        ]
        keeps_s = layout.keeps_data_s or math.inf
        for operation in self.operations:
            request = operation.request
            for key in (request.only or ()) if isinstance(request, List) else (request.key,):
                if key not in self.keys:
                    self.keys[key] = KeyLog(key, expires_at=operation.began + keeps_s)
                self.keys[key].add(operation)


def hot_key_logs(history: TrialHistory) -> list[HotKeyLog]:
    """Return the operations of the mixed workload on each store."""
    return [HotKeyLog(layout, history.log) for layout in history.layouts_of(DataModel.MIXED)]
