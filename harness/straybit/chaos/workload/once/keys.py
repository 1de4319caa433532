"""Write new keys through the nodes of one store, read them back, and log every answer."""

from __future__ import annotations

import itertools
import threading
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from dataclasses import replace
from functools import partial
from operator import attrgetter

import msgspec
from typing_extensions import override

from straybit.chaos.checkers.readings import Reading, StoreLog
from straybit.chaos.history.operations import (
    List,
    Operation,
    Origin,
    Status,
    StoreLayout,
    TrialStage,
    digest_of,
)
from straybit.chaos.history.problems import sentences
from straybit.chaos.workload.connections.connection import Connection, Kind, RefusedError
from straybit.chaos.workload.connections.keys import BatchReader, KeyConnection, RelayedValues
from straybit.chaos.workload.connections.store import KeyPath, Store
from straybit.chaos.workload.kind_probe import Attempt, Duty, KindProbe
from straybit.chaos.workload.pacer import WorkloadClock
from straybit.chaos.workload.protocol import on_each, read_each
from straybit.chaos.workload.recorder import OperationLog, Recorder, describe_error, next_event
from straybit.chaos.workload.unique_values import UniqueValues
from straybit.chaos.workload.values import body_of, make_key, text_of, value_of

RETRY_INTERVAL_S = 0.1


class UniqueKeys(UniqueValues):
    """Writes keys to a store, each only once, reads them back, and logs every request.

    `write` and `read` are thread-safe.
    """

    def __init__(self, store: Store, path: KeyPath, clock: WorkloadClock) -> None:
        self.store = store
        self.path = path
        self.clock = clock
        self.log = OperationLog()
        """The log of all operations except the load's, so that a probe need not search those."""
        self._load_log = OperationLog()
        self.layout = StoreLayout(
            name=store.name,
            writers=path.writers,
            replicas=tuple(sorted(path.replicas)),
            holders=path.holders,
            keeps_data_s=store.keeps_data_s,
            is_cache=store.is_cache,
            reads_own_copies=path.read is Kind.SCAN,
            first_event=next_event(),
            replicates_one_log=store.replicates_one_log,
            is_application=store.backlog is not None,
        )
        self.readers = path.readers
        """The nodes whose data is awaited before the fault."""
        self.without_copy: set[str] = set()
        """The nodes whose last answer came from other nodes, because they keep no copy."""
        self.run = store.new_run()
        self.acknowledged: list[str] = []
        self.steady: list[str] = []
        """The acknowledged keys that are not from the load."""
        self.accepting: set[str] = set()
        """The nodes whose last write was acknowledged."""
        self.acknowledged_by: dict[str, int] = {}
        """For each node, an event number from just after its last acknowledged write."""
        self._doubtful: list[str] = []
        self._owed: Sequence[str] | None = None
        self.older: list[str] = []
        """The keys of earlier trials that are read back together with this trial's."""
        self.attempt_count = 0
        self.load_count = 0
        """How many of the attempted writes belong to the load."""
        self._numbers = itertools.count()
        self._lock = threading.Lock()  # for the lists of keys
        self._recorder = Recorder(self.log, clock.now, Origin.WORKLOAD, store=store.name)

    def all(self) -> list[str]:
        """Return the acknowledged keys that the store must have, including earlier trials' keys."""
        return [*self.older, *self.acknowledged]

    def operations(self) -> list[Operation]:
        """Return the workload's logged requests so far, including those of the extra write load.

        This also records which keys straybit has deleted to free space.
        Those do not count as lost.
        """
        operations = self.log.operations()
        if load := self._load_log.operations():
            operations = sorted(operations + load, key=attrgetter("invoked"))
        if deleted := self.store.quota.deleted:
            self.layout.deleted = tuple(sorted(deleted.intersection(self.all())))
        return operations

    def so_far(self) -> StoreLog:
        """Return the workload's writes and reads so far, as an object for finding lost writes."""
        return StoreLog(self.layout, self.operations())

    def steady_so_far(self) -> StoreLog:
        """Return the workload's regular writes and reads so far, without the extra write load."""
        if self.store.load is None:
            return self.so_far()
        return StoreLog(self.layout, self.log.operations())

    # -- writes ------------------------------------------------------------------------------------

    def new_key(self) -> str:
        """Return a new, unused key for the workload to write to its store."""
        number = next(self._numbers)
        self.attempt_count += 1
        return make_key(self.run, number)

    def write(self, node: str, stage: TrialStage = TrialStage.FAULT, key: str = "") -> Attempt:
        """Write a new key to the store through a node, and return whether that worked."""
        store = self.store
        key = key or self.new_key()
        value = self._whole_value_of(key)
        recorder = replace(self._recorder, node=node, stage=stage)
        try:
            store.room.take(1, len(key) + len(value))
            with self._writing_connection(node) as connection:
                client = KeyConnection.of(connection)
                send = client.add if self.path.write is Kind.ADD else client.put
                store.quota.upload(partial(recorder.write, key, value, send), client)
        except Exception as error:
            self._note_failure(node, [key], error)
            return Attempt(node, describe_error(error))
        if store.stores_objects:
            store.quota.add(key, value)
        self._note_success(node, [key], is_steady=True)
        return Attempt(node)

    def write_load(self, node: str, timeout_s: float | None, *, is_batch: bool) -> int:
        """Send one of the extra writes that put a store under load; return its size in bytes.

        It has one new key, or with `is_batch` as many as fit into a request.
        """
        recorder = replace(self._recorder, log=self._load_log, node=node)
        values: dict[str, bytes] = {}
        try:
            with self.store.connection(node, timeout_s) as connection:
                count = connection.max_batch if is_batch else 1
                for key in (self.new_key() for _ in range(count)):
                    values[key] = self._whole_value_of(key)
                    self.log.count_repeats_of(key)
                self.load_count += count
                self.store.room.take(count, _size_of(values))
                recorder.write_many(values, KeyConnection.of(connection).add_many)
        except Exception as error:
            self._note_failure(node, values, error)
        else:
            self._note_success(node, values, is_steady=False)
        return _size_of(values)

    def _note_success(self, node: str, keys: Collection[str], *, is_steady: bool) -> None:
        with self._lock:
            self.acknowledged += keys
            if is_steady:
                self.steady += keys
        self.acknowledged_by[node] = next_event()
        if self.store.backlog is not None:
            self.store.backlog.add(self.clock.now())
        self.accepting.add(node)

    def _note_failure(self, node: str, keys: Collection[str], error: Exception) -> None:
        self.accepting.discard(node)
        if self.store.replicates_one_log and not isinstance(error, RefusedError):
            with self._lock:
                self._doubtful += keys

    def _whole_value_of(self, key: str) -> bytes:
        if self.store.stores_objects:
            return body_of(key)
        return text_of(key) if self.store.takes_long_values else value_of(key)

    def _writing_connection(self, node: str) -> AbstractContextManager[Connection]:
        if self.checksum is None or self.store.connect_with_checksum is None:
            return self.store.connection(node)
        return nullcontext(self.store.connect_with_checksum(node, self.checksum))

    def write_through(
        self, nodes: Sequence[str], stage: TrialStage = TrialStage.FAULT
    ) -> list[Attempt]:
        """Write one new key through each of the given nodes, concurrently."""
        return on_each(partial(self.write, stage=stage), nodes, self.clock)

    def write_until(self, is_enough: Callable[[], bool], timeout_s: float) -> str:
        """Write new keys through all nodes until `is_enough` returns true, or time runs out.

        Return the error if no write has succeeded, or else an empty string.
        """
        send = partial(self.write_through, stage=TrialStage.BASELINE)
        duty = Duty(self.path.write, self.layout.writers, send)
        deadline = self.clock.now() + timeout_s
        problems: Sequence[str] = ()
        while not is_enough():
            problems = sentences(KindProbe(duty, self.clock).problems)
            if self.clock.now() >= deadline or not duty.nodes:
                break
            if problems:
                self.clock.pause(RETRY_INTERVAL_S)
        return "" if self.acknowledged else "".join(problems)

    # -- reads -------------------------------------------------------------------------------------

    def read(self, node: str, stage: TrialStage, only: Sequence[str] | None = None) -> bool:
        """Read all acknowledged keys through a node, and return whether all reads were answered.

        With `only`, read just those keys.
        """
        recorder = replace(self._recorder, node=node, stage=stage).for_reading()
        with suppress(Exception):  # the log has it
            keys = self._keys_to_read(stage) if only is None else only
            self._send_reads(recorder, keys, is_all=only is None)
            return True
        return False

    def _keys_to_read(self, stage: TrialStage) -> Sequence[str]:
        if self._owed is not None and stage is TrialStage.RECOVERY:
            return self._owed
        return [*self.all(), *self._doubtful]

    def read_through(
        self, nodes: Sequence[str], stage: TrialStage, only: Sequence[str] | None = None
    ) -> None:
        """Read all acknowledged keys, or those in `only`, through each of the given nodes."""
        read = partial(self.read, stage=stage, only=only)
        on_each(read, nodes, self.clock, in_turn=self.store.has_rotation)

    def read_everywhere(
        self, stage: TrialStage, only: Sequence[str] | None = None
    ) -> dict[str, Reading]:
        """Read the workload's keys through every node; return what each lacks or has wrong."""
        since = next_event()
        self.read_through(self.readers, stage, only)
        return self.so_far().holdings(since, stage)

    def read_until(
        self, is_done: Callable[[Mapping[str, Reading]], bool], timeout_s: float
    ) -> dict[str, Reading]:
        """Poll all nodes for the workload's keys before a fault, until `is_done` returns true.

        Return the last result for each node.
        """
        holdings: dict[str, Reading] = {}

        def read_and_check() -> bool:
            holdings.update(self.read_everywhere(TrialStage.BASELINE))
            return is_done(holdings)

        self.clock.wait_until(read_and_check, timeout_s, every_s=RETRY_INTERVAL_S)
        return holdings

    @property
    @override
    def shows_copies(self) -> bool:
        return not self.path.reads_singly

    @override
    def has_whole_copy(self, node: str) -> bool:
        """Return whether a node is known to store all of the workload's values itself.

        A node that forwards reads to others returns every write, but has no replica.
        """
        return super().has_whole_copy(node) and node not in self.without_copy

    @override
    def kept_keys(self) -> set[str]:
        return set(self.so_far().promised)

    @override
    def lacked_by(self, node: str, keys: set[str]) -> set[str]:
        reading = self.read_everywhere(TrialStage.INTERLUDE)[node]
        return keys & {*reading.missing, *reading.unread}

    def probe(self, node: str, keys: Sequence[str]) -> tuple[Reading, Mapping[str, bytes]]:
        """Probe a node for some keys; return which are missing or wrong, and the values read.

        The values are only returned by a store that reads many keys at once.
        Raises the client's error, unless some read has returned a wrong value.
        """
        own_log = OperationLog()
        recorder = replace(self._recorder, log=own_log, node=node).for_reading()
        failure = None
        listed: Mapping[str, bytes] = {}
        try:
            listed = self._send_reads(recorder, keys, is_all=False)
        except Exception as error:
            failure = error
        reads = own_log.operations()
        for read in reads:
            self.log.add(msgspec.structs.replace(read, origin=Origin.PROBE))
        (reading,) = StoreLog(self.layout, [*self.so_far().puts.values(), *reads]).reads
        if failure is not None and not reading.changed:
            raise failure
        return reading, listed

    def _send_reads(
        self, recorder: Recorder, keys: Sequence[str], *, is_all: bool
    ) -> Mapping[str, bytes]:
        """Read keys through one node, and log the results. Raises the client's errors.

        Return the values if one request reads them all, and otherwise an empty mapping.
        """
        with self.store.connection(recorder.node) as connection:
            if self.path.reads_singly:
                read = partial(self._get_from_every_server, recorder, connection)
                count = min(connection.reads_at_once, len(keys))
                shares = [keys[first::count] for first in range(count)]
                on_each(partial(read_each, read=read), shares, self.clock)
                return {}
            request = List(None if is_all else tuple(keys))
            values = recorder.read(request, keys, BatchReader.of(connection).read)
        if isinstance(values, RelayedValues):
            self.without_copy.add(recorder.node)
        else:
            self.without_copy.discard(recorder.node)
        return values

    def _get_from_every_server(self, recorder: Recorder, connection: Connection, key: str) -> None:
        def get_digest() -> str | None:
            value = KeyConnection.of(connection).get(key)
            return None if value is None else digest_of(value)

        for _ in range(self.store.server_count):
            if recorder.get(key, get_digest) is None:
                return

    # -- keys of other trials ----------------------------------------------------------------------

    def owe_no_more(self) -> None:
        """Fix the set of writes that the current storm round will read back.

        Writes that end later are checked in the next round.
        """
        self.layout.owed_until = next_event()
        log = self.so_far()
        unanswered = [key for key, put in log.due.items() if put.status is Status.UNKNOWN]
        self._owed = [*log.promised, *(unanswered if self.store.replicates_one_log else ())]

    def forget_until(self, event: int, *, apart_from: Collection[str]) -> None:
        """Drop old writes, and the reads so far, from the request log between storm rounds.

        Writes are dropped if they ended before the event number `event`, unless their keys are in
        `apart_from`.
        """
        due = (key for key, put in self.so_far().puts.items() if put.completed < event)
        dropped = set(due).difference(apart_from)

        def is_needed(operation: Operation) -> bool:
            if operation.reading:  # the first ones show how often `read` prints a key anyway
                return operation.stage is TrialStage.BASELINE and bool(operation.repeats)
            return operation.key not in dropped

        for log in (self.log, self._load_log):
            log.retain(is_needed)
            log.stop_counting(dropped)
        with self._lock:
            for keys in (self.acknowledged, self.steady, self._doubtful):
                keys[:] = [key for key in keys if key not in dropped]
        self.older = []
        self._owed = None
        self.attempt_count = self.load_count = 0

    def adopt(self, writes: Iterable[Operation]) -> None:
        """Add writes from earlier trials to the request log, and require the store to keep them."""
        keys = [self.log.add(write).key for write in writes]
        self.older = list(dict.fromkeys([*self.older, *keys]))


def _size_of(values: Mapping[str, bytes]) -> int:
    return sum(len(key) + len(value) for key, value in values.items())
