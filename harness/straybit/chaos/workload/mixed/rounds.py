"""Carry the hot keys from each round of a storm to the next.

The clients go on with new keys while the audit reads the old ones. So a round shows only its own
keys, and the others belong to the next. A key that is written during its audit is in both.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence

import msgspec

from straybit.chaos.checkers.keys.logs import HotKeyLog, KeyLog
from straybit.chaos.checkers.register import may_have_effect
from straybit.chaos.history.operations import (
    Get,
    List,
    Operation,
    Put,
    PutIf,
    StoreLayout,
    TrialStage,
)
from straybit.chaos.workload.archive import Archive, writes_of
from straybit.chaos.workload.mixed.keys import HotKey
from straybit.chaos.workload.mixed.requests import KeyRequests, LoggedKeys
from straybit.chaos.workload.protocol import NextRound

SAMPLE_SIZE = 4


class HotKeyRounds:
    """Tracks which hot keys each round of a storm must check. A single trial is one round."""

    def __init__(self, keys: LoggedKeys) -> None:
        self.archive = Archive(SAMPLE_SIZE)
        self._keys = keys
        self._pool = keys.pool
        self._carried: list[HotKey] = []
        self._first_new = 0
        self._audited: list[HotKey] | None = None
        self._first_unaudited = 0
        self._older: set[str] = set()
        self._suspects: list[Operation] = []

    def own_keys(self) -> list[HotKey]:
        """Return the hot keys that the current trial or storm round may have written."""
        if self._audited is not None:
            return self._audited
        return [*self._carried, *self._pool.all[self._first_new :]]

    def operations(self) -> list[Operation]:
        """Return the mixed workload's logged requests for the current trial or storm round."""
        operations = self._keys.log.operations()
        if self._audited is None and not self._first_new:
            return operations
        names = self._older.union(key.name for key in self.own_keys())
        return list(filter(None, (_restrict(operation, names) for operation in operations)))

    def close(self) -> None:
        """Decide which hot keys the current storm round checks; later keys go to the next round."""
        self._first_unaudited = self._pool.retire_hot()
        written = {write.key for write in filter(_is_write, self._keys.log.operations())}
        candidates = [*self._carried, *self._pool.all[self._first_new : self._first_unaudited]]
        self._audited = [key for key in candidates if key.name in written]

    def begin(self, round_: NextRound, layout: StoreLayout) -> None:
        """Begin a storm's next round: archive finished hot keys, and pick some to recheck.

        In the last round, no write may be in progress.
        """
        if self._audited is None:
            self.close()
        self._archive_settled(round_, since=layout.first_event)
        if round_.is_last:
            self._suspects += self.archive.sweep(lambda part: self._find_suspects(part, layout))
        for write in self._suspects if round_.is_last else self.archive.sample(round_.dice):
            self._older.add(self._keys.log.add(write).key)

    def _archive_settled(self, round_: NextRound, *, since: int) -> None:
        log = self._keys.log
        unsettled = self._pool.names_in_use()  # first, so that the log has all writes of the others
        writes = list(filter(_is_write, log.operations()))
        unsettled.update(write.key for write in writes if not 0 < write.completed < since)
        candidates = [*self._carried, *self._pool.all[self._first_new : self._first_unaudited]]
        settled = {key.name for key in candidates} - unsettled
        effects = filter(may_have_effect, writes_of(settled, writes))
        self.archive.add(list(map(_as_plain_write, effects)), round_.dice)

        def is_needed(operation: Operation) -> bool:
            if _is_write(operation):
                return operation.key not in settled and operation.key not in self._older
            return operation.stage is TrialStage.FAULT and not 0 < operation.completed < since

        log.retain(is_needed)
        self._carried = [key for key in candidates if key.name in unsettled]
        self._first_new = self._first_unaudited
        self._audited = None
        self._older = set()

    def _find_suspects(self, writes: Sequence[Operation], layout: StoreLayout) -> set[str]:
        scratch = LoggedKeys(self._keys.store, layout.name, self._keys.clock)
        names = list(dict.fromkeys(write.key for write in writes))

        def read(requests: KeyRequests, name: str) -> None:
            for _ in range(layout.server_count):
                requests.get(self._pool.named(name))

        scratch.read_back(dict.fromkeys(layout.readers, names), read)
        logs = HotKeyLog(layout, [*writes, *scratch.log.operations()]).keys.values()
        lasting = [log for log in logs if not log.has_expired]
        suspects = {log.key for log in lasting if not _is_intact(log, layout)}
        layout.swept += len(lasting) - len(suspects)
        return suspects


def _is_intact(log: KeyLog, layout: StoreLayout) -> bool:
    is_answered = len(log.gets) == len(layout.readers) * layout.server_count
    do_agree = len({read.result for read in log.gets}) == 1
    return is_answered and do_agree and all(map(log.is_fresh, log.gets))


def _is_write(operation: Operation) -> bool:
    return not isinstance(operation.request, Get | List)


def _restrict(operation: Operation, names: Collection[str]) -> Operation | None:
    """Filter a logged request by hot key: return None unless it used one of the given keys.

    A request that listed several keys is returned with only the given ones.
    Any other request is returned unchanged.
    """
    request = operation.request
    if not isinstance(request, List):
        return operation if request.key in names else None
    only = tuple(name for name in request.only or () if name in names)
    listed = operation.listed and {key: one for key, one in operation.listed.items() if key in only}
    return msgspec.structs.replace(operation, request=List(only), listed=listed) if only else None


def _as_plain_write(write: Operation) -> Operation:
    """Convert a logged compare-and-set into a plain write, for a storm's later rounds to check.

    The round that sent it has checked its condition, so only the written value still matters.
    """
    request = write.request
    if isinstance(request, PutIf):
        request = Put(request.key, request.value)
    return msgspec.structs.replace(write, request=request, stage=TrialStage.BASELINE)
