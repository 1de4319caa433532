"""The keys, the log and the audit of one trial's mixed workload on one store."""

from __future__ import annotations

import random
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import closing, suppress

from straybit.chaos.history.operations import HotKeyLayout, Operation, Origin, TrialStage
from straybit.chaos.workload.mixed.clients import Kind
from straybit.chaos.workload.mixed.keys import KEYS_PER_LISTING, HotKey, KeyPool
from straybit.chaos.workload.mixed.requests import KeyRequests
from straybit.chaos.workload.recorder import OperationLog, Recorder, next_event
from straybit.chaos.workload.session import WorkloadClock
from straybit.chaos.workload.stores import OPERATION_TIMEOUT_S, DataStore, read_each


class MixedSession:
    """The mixed workload on nodes that share their keys."""

    def __init__(self, store: DataStore, layout: HotKeyLayout, clock: WorkloadClock) -> None:
        self.store = store
        self.layout = layout
        self.clock = clock
        self.log = OperationLog()
        self.keys = KeyPool(store.new_run(), clock.now)
        self.dice = random.Random(0)
        self.kinds: Collection[Kind] = ()
        """The kinds of operation that have worked alone."""
        self.usual_read_s = 0.0
        self.write_count = 0
        self._older_keys: list[HotKey] = []

    def adopt(self, key: HotKey, writes: Sequence[Operation]) -> None:
        """Include the key of an earlier session in the audit."""
        self._older_keys.append(key)
        for write in writes:
            self.log.add(write)

    def connect(
        self, node: str, stage: TrialStage, timeout_s: float = OPERATION_TIMEOUT_S
    ) -> KeyRequests:
        """Return a new client, which the caller must close."""
        assert self.store.connect is not None, "only such stores get a session"
        recorder = Recorder(
            self.log, self.clock.now, Origin.MIXED, node=node, store=self.layout.name, stage=stage
        )
        return KeyRequests(self.store.connect(node, timeout_s), recorder)

    def begin_audit(self, *, left_down: Collection[str]) -> None:
        """Retire all keys. No write may be in progress."""
        self.keys.retire_all()
        layout = self.layout
        layout.left_down = tuple(node for node in layout.readers if node in left_down)
        layout.last_audit = next_event()
        layout.overdue_from = None

    def read_back(self, pending: Mapping[str, Sequence[str]], *, times: int) -> bool:
        """Read some keys through each node. Return whether any read was answered."""
        since = next_event()
        by_name = {key.name: key for key in (*self._older_keys, *self.keys.all)}
        # In the same order, a few keys that cannot be read would always hide those behind them.
        shuffled = {node: self.dice.sample(names, len(names)) for node, names in pending.items()}

        def read(requests: KeyRequests, name: str) -> None:
            for _ in range(times):
                requests.get(by_name[name])

        self._through_each(shuffled, read)
        return any(read.is_ok for read in self.log.operations(after=since))

    def list_everything(self) -> None:
        """List this session's keys through every node and server, if the store has listings."""
        if Kind.LIST not in self.kinds:
            return
        pages = {key.name: self.keys.neighbours(key) for key in self.keys.all[::KEYS_PER_LISTING]}
        nodes = [node for node in self.layout.readers if node not in self.layout.left_down]

        def list_page(requests: KeyRequests, name: str) -> None:
            for _ in range(self.layout.server_count):
                requests.list(pages[name])

        self._through_each(dict.fromkeys(nodes, tuple(pages)), list_page)

    def _through_each(
        self, names: Mapping[str, Sequence[str]], read: Callable[[KeyRequests, str], object]
    ) -> None:
        def through(node: str) -> None:
            requests = self.connect(node, TrialStage.RECOVERY)
            with closing(requests), suppress(Exception):  # the log has it
                read_each(names[node], lambda name: read(requests, name))

        at_once = 1 if self.store.has_rotation else len(names) or 1
        with closing(self.clock.workers(at_once, "straybit-workload")) as workers:
            workers.each(through, names)
