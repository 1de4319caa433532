"""Which of the workload's writes each node of a store has returned when it was read.

The workload writes each key once. So `Register` would allow only the value of that write, and a
plain comparison replaces it.
"""

from __future__ import annotations

import itertools
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cached_property
from operator import attrgetter

import msgspec

from straybit.chaos.history.operations import (
    List,
    Operation,
    Origin,
    Put,
    Send,
    StoreLayout,
    TrialStage,
)

MAX_EXAMPLES = 10
USUAL_LAG_S = 2.0
"""If a write is older than this when it reaches a node, that node is catching up.

Some younger writes are always on their way.
"""


class Reading(msgspec.Struct, frozen=True):
    """The result of reading the workload's written keys back once, through one node of a store.

    It lists the keys that were missing or changed.
    `error` says why the `unread` keys could not be read.
    """

    node: str
    began: float
    ended: float
    missing: tuple[str, ...] = ()
    changed: tuple[str, ...] = ()
    unread: tuple[str, ...] = ()
    error: str = ""
    expired: tuple[str, ...] = ()
    """The keys that were gone, and too old to be expected."""

    @property
    def is_complete(self) -> bool:
        """Whether a node returned every key that it must have, each with the right value."""
        return not (self.missing or self.changed or self.unread)


class StoreLog:
    """The default workload's finished reads and writes on one store."""

    def __init__(self, layout: StoreLayout, log: Iterable[Operation]) -> None:
        self.layout = layout
        self.puts: dict[str, Operation] = {}
        """The last attempt to write each key, in the order of their ends."""
        self._reads: dict[str, dict[int, list[Operation]]] = defaultdict(dict)
        for operation in sorted(filter(self._is_own, log), key=attrgetter("completed")):
            if operation.reading:
                self._reads[operation.node].setdefault(operation.reading, []).append(operation)
            elif isinstance(operation.request, Put | Send) and operation.key:
                self.puts[operation.key] = operation

    def _is_own(self, operation: Operation) -> bool:
        is_on_store = operation.origin is Origin.WORKLOAD and operation.store == self.layout.name
        return is_on_store and operation.completed > 0

    @cached_property
    def writes(self) -> list[Operation]:
        """The workload's writes in this trial, without those from earlier trials."""
        return [put for put in self.puts.values() if put.invoked >= self.layout.first_event]

    @cached_property
    def due(self) -> dict[str, Operation]:
        """The workload's writes that must be verified after the recovery, by their keys.

        In a storm, writes that ended too late for the current round are left out.
        """
        if (until := self.layout.owed_until) is None:
            return self.puts
        return {key: put for key, put in self.puts.items() if put.completed < until}

    @cached_property
    def promised(self) -> dict[str, Operation]:
        """The acknowledged writes that the store must have, including those of earlier trials."""
        excused = {*self.layout.deleted, *self.after_backup}
        if (backup := self.layout.backup) is not None:
            excused.update(backup.forgiven)
        if self.restored == set() and not self.layout.is_application:
            excused.update(self.before_restore)  # the backup may have only the user's own data
        return {key: put for key, put in self.due.items() if put.is_ok and key not in excused}

    @cached_property
    def before_restore(self) -> dict[str, Operation]:
        """The writes that a store acknowledged before it was restored from a backup, by key.

        There are none until the restore has happened.
        """
        if (backup := self.layout.backup) is None:
            return {}
        gone = {*self.layout.deleted, *backup.forgiven}
        earlier = (put for put in self.puts.values() if put.invoked < backup.restored_event)
        return {put.key: put for put in earlier if put.is_ok and put.key not in gone}

    @property
    def after_backup(self) -> list[str]:
        """The keys that a backup may lack, because their writes ended after it began."""
        first_event = self.layout.backup.first_event if self.layout.backup else 0
        return [key for key, put in self.before_restore.items() if put.completed >= first_event]

    @cached_property
    def restored(self) -> set[str] | None:
        """The keys that a restored backup brought back, of those written before the restore.

        It is None if no node was read.
        """
        if not self.before_restore or (since := self.layout.last_audit) is None:
            return None
        answers = []
        for node, by_number in tuple(self._reads.items()):
            audit = [read for reads in by_number.values() for read in reads if read.invoked > since]
            if audit and all(read.is_ok for read in audit):
                answers.append(self.last_answers(node, self.before_restore))
        shown = {key for values in answers for key, value in values.items() if value is not None}
        return shown if answers else None

    @cached_property
    def values(self) -> dict[str, str | None]:
        """The digest of the value that was written to each key, even if that write failed."""
        requests = (put.request for put in self.puts.values())
        return {request.key: request.value for request in requests if isinstance(request, Put)}

    @property
    def listings(self) -> list[Operation]:
        """The workload's bulk reads that count how often each key is stored, to find duplicates."""
        readings = (reads for by_number in self._reads.values() for reads in by_number.values())
        return [read for reads in readings for read in reads if read.repeats is not None]

    @cached_property
    def has_left_baseline(self) -> bool:
        """Whether the workload has read a store since the fault-free start of the trial ended.

        Until then, even a cache must return every write.
        """
        readings = (reads for by_number in self._reads.values() for reads in by_number.values())
        return any(reads[0].stage is not TrialStage.BASELINE for reads in readings)

    def may_have_expired(self, key: str, at: float) -> bool:
        """Return whether a store may have expired or evicted a key by a given time."""
        if self.layout.is_cache and self.has_left_baseline:
            return True
        keeps_s = self.layout.keeps_data_s
        return keeps_s is not None and at >= self.puts[key].began + keeps_s

    def last_answers(self, node: str, keys: Collection[str]) -> dict[str, str | None]:
        """Return the value that a node last returned for each of the given keys of the workload.

        Keys that were never read through that node are left out.
        """
        reads = (read for reads in self._reads[node].values() for read in reads) if keys else ()
        return {key: value for read in reads for key, value in _results_of(read) if key in keys}

    def count_vanishings(self, keys: Collection[str]) -> int:
        """Count how often the given keys of the workload disappeared from a node that had them.

        Keys that one pass of reads finds gone count as one disappearance.
        With several nodes, return the highest count.
        """
        counts: Counter[str] = Counter()
        for node, by_number in self._reads.items():
            shown: set[str] = set()
            for reads in by_number.values():
                results = [pair for read in reads for pair in _results_of(read) if pair[0] in keys]
                vanished = shown.intersection(key for key, value in results if value is None)
                counts[node] += bool(vanished)
                shown -= vanished
                shown.update(key for key, value in results if value is not None)
        return max(counts.values(), default=0)

    @cached_property
    def reads(self) -> list[Reading]:
        """The result of each time that the workload's keys were read back since the fault began.

        Each result lists only a few examples of its missing and changed keys.
        """
        readings = []
        for by_number in self._reads.values():
            view = _NodeView(self)
            for reads in by_number.values():
                view.update(reads)
                if reads[0].stage is not TrialStage.BASELINE:
                    readings.append(view.summarize(reads))
        return sorted(readings, key=attrgetter("ended"))

    @cached_property
    def audit(self) -> dict[str, Reading]:
        """For each node, the result of reading all writes back after the recovery."""
        if (since := self.layout.last_audit) is None:
            return {}
        audit = self.holdings(since, TrialStage.RECOVERY)
        at = max((reading.began for reading in audit.values()), default=0.0)
        for node in self.layout.left_down:
            audit[node] = Reading(node, at, at, unread=(*self.promised,), error="it was left down")
        return audit

    def holdings(self, since: int, stage: TrialStage) -> dict[str, Reading]:
        """Return which of the workload's writes each node had when it was last read back.

        That covers the writes acknowledged before the event number `since`, and the reads after it.
        """
        keys = [key for key, put in self.promised.items() if put.completed < since]
        holdings = {}
        for node in sorted(self._reads):
            view = _AuditedNode(self, node, since, stage)
            for reads in self._reads[node].values():
                view.update(reads)
            if view.audit_reads:
                holdings[node] = view.holding(keys)
        return holdings


class _NodeView:
    """Tracks the keys that were missing or wrong when one node was last read."""

    def __init__(self, store: StoreLog) -> None:
        self._store = store
        self._lacking: dict[str, None] = {}
        self._wrong: dict[str, None] = {}

    def update(self, reads: Sequence[Operation]) -> None:
        """Record which of the workload's keys a new batch of reads found missing or wrong.

        All reads went through one node.
        If that node forwards them to several servers, the worst answer counts.
        """
        results = [pair for read in reads for pair in _results_of(read)]
        if self._lacking or self._wrong:
            for key, _ in results:
                self._lacking.pop(key, None)
                self._wrong.pop(key, None)

        written = self._store.values
        for key, value in results:
            if value is None and key in self._store.promised:
                self._lacking[key] = None
            elif value is not None and written.get(key, value) != value:
                self._wrong[key] = None

    def summarize(self, reads: Sequence[Operation]) -> Reading:
        """Summarize a batch of reads through a node, with a few keys that were missing or wrong.

        Call `update` with the same reads first.
        """
        ended = reads[-1].ended
        lacking = _answered_among(self._lacking, reads)
        missing = (key for key in lacking if not self._store.may_have_expired(key, ended))
        return Reading(
            reads[0].node,
            reads[0].began,
            ended,
            missing=tuple(itertools.islice(missing, MAX_EXAMPLES)),
            changed=tuple(itertools.islice(_answered_among(self._wrong, reads), MAX_EXAMPLES)),
            error=_last_error(reads),
        )


class _AuditedNode(_NodeView):
    """Tracks which of the workload's keys a node lacks or has wrong, up to the final reads.

    The final reads are those in the given phase of the trial, from the event number `since` on.
    """

    def __init__(self, store: StoreLog, node: str, since: int, stage: TrialStage) -> None:
        super().__init__(store)
        self.audit_reads: Sequence[Operation] = ()
        self._node = node
        self._since = since
        self._stage = stage
        self._answered: set[str] = set()
        self._missing: set[str] = set()
        self._changed: set[str] = set()
        self._missed_at: dict[str, float] = {}
        """When an audit first missed each key."""
        self._has_listed = False

    def update(self, reads: Sequence[Operation]) -> None:
        super().update(reads)
        if reads[0].stage is not self._stage:
            return
        self._note_misses(reads)
        if reads[0].invoked < self._since:
            return
        is_confirmation = bool(self.audit_reads)
        if not is_confirmation:
            self.audit_reads = reads
            self._answered = set(_answered_among(self._store.puts, reads))
            self._answered -= {read.key for read in reads if not read.is_ok}
        if not is_confirmation or self._node in self._store.layout.replicas:
            self._missing.update(_answered_among(self._lacking, reads))
        self._changed.update(_answered_among(self._wrong, reads))

    def _note_misses(self, reads: Sequence[Operation]) -> None:
        if self._has_listed:  # only what has changed can be new
            keys = [key for read in reads for key, _ in _results_of(read) if key in self._lacking]
        else:
            keys = list(_answered_among(self._lacking, reads))
            self._has_listed = reads[0].is_ok and reads[0].request == List()
        for key in keys:
            self._missed_at.setdefault(key, reads[-1].ended)

    def holding(self, keys: Sequence[str]) -> Reading:
        """Return which of the given keys were missing or wrong when a node was last read back.

        A key that was missing earlier stays missing if the next attempt to read it fails.
        """
        reads = self.audit_reads
        gone = self._missing | (self._missed_at.keys() & self._lacking.keys())
        known = self._answered | gone | self._changed
        expired = self._find_expired(gone)
        return Reading(
            self._node,
            reads[0].began,
            reads[-1].ended,
            missing=tuple(key for key in keys if key in gone and key not in expired),
            changed=tuple(sorted(self._changed)),
            unread=tuple(key for key in keys if key not in known),
            error=_last_error(reads),
            expired=tuple(key for key in keys if key in expired),
        )

    def _find_expired(self, gone: Collection[str]) -> set[str]:
        """Return the workload's keys that a node lacks only because their lifetime may be over.

        A key that was missing before its expiry time counts as lost, unless the node only lagged.
        """
        store = self._store
        now = self.audit_reads[-1].ended
        was_behind = any(
            key not in gone and missed_at - store.puts[key].ended > USUAL_LAG_S
            for key, missed_at in self._missed_at.items()
        )
        missed_at = {} if was_behind else self._missed_at
        return {key for key in gone if store.may_have_expired(key, missed_at.get(key, now))}


def _results_of(read: Operation) -> Iterable[tuple[str, str | None]]:
    if not read.is_ok:
        return ()
    return [(read.key, read.result)] if read.listed is None else read.listed.items()


def _answered_among(keys: Collection[str], reads: Sequence[Operation]) -> Iterable[str]:
    """Filter the workload's keys down to those for which one of the given reads succeeded."""
    answered: list[str] = []
    for request in (read.request for read in reads if read.is_ok):
        if not isinstance(request, List):
            answered.append(request.key)
        elif request.only is None:
            return keys
        else:
            answered += request.only
    return [key for key in dict.fromkeys(answered) if key in keys]


def _last_error(reads: Sequence[Operation]) -> str:
    return next((read.error for read in reversed(reads) if read.error), "")


def find_owed(store: StoreLog, holdings: Mapping[str, Reading]) -> dict[str, list[str]]:
    """Return, for each node, the keys that it should hold as a replica but lacks.

    A node of a shard may lack a write if a node outside that shard has it: the write has moved.
    """
    layout = store.layout
    not_shown = {
        node: {*reading.missing, *reading.unread, *reading.expired}
        for node, reading in holdings.items()
    }

    def is_owed(node: str, key: str) -> bool:
        holders = layout.holders.get(store.puts[key].node, ())
        outsiders = (other for other in holdings if other not in holders)
        return node in holders and all(key in not_shown[other] for other in outsiders)

    owed = {}
    for node, reading in holdings.items():
        if keys := [
            key for key in reading.missing if node in layout.replicas or is_owed(node, key)
        ]:
            owed[node] = keys
    return owed


def count_copies(holdings: Mapping[str, Reading]) -> int:
    """Return the smallest number of nodes that hold an intact copy of any one workload write."""
    lacking: Counter[str] = Counter()
    for reading in holdings.values():
        lacking.update({*reading.missing, *reading.changed, *reading.unread})
    return len(holdings) - max(lacking.values(), default=0)
