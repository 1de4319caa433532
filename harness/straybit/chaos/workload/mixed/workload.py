"""The `Workload` class of the mixed workload. `checkers/keys/` judges it."""

from __future__ import annotations

import math
import random
from collections.abc import Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Self

from typing_extensions import override

from straybit.chaos.checkers.keys.harm import KeyFindings, check_keys, reads_in_a_row
from straybit.chaos.checkers.keys.logs import HotKeyLog
from straybit.chaos.history.operations import (
    Operation,
    StoreLayout,
    TrialStage,
)
from straybit.chaos.history.problems import Problem
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.kind_probe import Attempt, Duty
from straybit.chaos.workload.mixed.duties import find_duties
from straybit.chaos.workload.mixed.keys import COLD_KEYS
from straybit.chaos.workload.mixed.layouts import find_layouts
from straybit.chaos.workload.mixed.requests import KeyRequests, LoggedKeys
from straybit.chaos.workload.mixed.rounds import HotKeyRounds
from straybit.chaos.workload.mixed.traffic import SteadyClients
from straybit.chaos.workload.mixed.tryout import try_each_kind
from straybit.chaos.workload.once.fence import has_caught_up
from straybit.chaos.workload.pacer import Pacer, WorkloadClock
from straybit.chaos.workload.protocol import (
    Audit,
    Conditions,
    NextRound,
    Opening,
    Owed,
    Workload,
    layout_for_next_round,
)
from straybit.chaos.workload.recorder import next_event

MIN_LATE_PASSES = 3
"""How many passes of an audit it takes to see a value appear, vanish and appear again."""
MAX_LATE_PASSES = 30


class HotKeys(Workload):
    """The mixed workload, in which several clients overwrite, read and delete a few keys."""

    name = "mixed"
    noun = "the mixed workload"
    needs = "`stores`, `s3`, or `put` and `get`, in x-straybit, or the fixture straybit_clients"

    def __init__(
        self, store: Store, layout: StoreLayout, clock: WorkloadClock, cut_off: Collection[str]
    ) -> None:
        super().__init__(store, layout, clock)
        unjudged = LoggedKeys(store, layout.name, clock)  # so that what is left out cannot count
        tryout = self._tryout = try_each_kind(unjudged, layout, cut_off)
        layout.left_out.update(tryout.left_out)
        self._duties = list(
            find_duties(
                unjudged, layout, tryout.kinds, has_followers=tryout.has_followers, cut_off=cut_off
            )
        )
        self._keys = LoggedKeys(store, layout.name, clock)
        self._dice = random.Random(0)
        self._clients = SteadyClients(self._keys, layout, tryout, self._dice)
        self._rounds = HotKeyRounds(self._keys)
        self._pending: Mapping[str, Sequence[str]] = {}
        self._late_passes = 0
        self._was_stale = False

    # -- before the faults -------------------------------------------------------------------------

    @classmethod
    @override
    def suits(cls, store: Store) -> bool:
        return store.application_path.is_usable and bool(store.nodes_with(Kind.PUT))

    @classmethod
    @override
    def is_doubtful(cls, store: Store) -> bool:
        has_overwritten = any(Kind.PUT in kinds for kinds in store.working_kinds.values())
        return Kind.PUT in store.doubtful_kinds and not has_overwritten

    @classmethod
    @override
    def open(cls, store: Store, opening: Opening) -> list[Self]:
        """Return a mixed workload for each shard of a store, with its first keys written."""
        workloads = []
        for layout in find_layouts(store, opening):
            workload = cls(store, layout, opening.clock, opening.cut_off)
            workload._dice.seed(opening.dice.random())
            workload._write_cold_keys()
            workloads.append(workload)
        return workloads

    def _write_cold_keys(self) -> None:
        pool = self._keys.pool
        with (
            suppress(Exception),  # the log has it, and clients add the rest
            self._keys.requests(self._tryout.writer, TrialStage.BASELINE) as requests,
        ):
            for _ in range(COLD_KEYS):
                key = pool.new_key()
                requests.write(Kind.PUT, key)
                pool.cold.append(key)

    @override
    def operations(self) -> list[Operation]:
        return self._rounds.operations()

    # -- during the faults -------------------------------------------------------------------------

    @override
    def start(self, pacer: Pacer, conditions: Conditions) -> None:

        def may_write() -> bool:
            return self.is_within_limits(self._clients.write_count, conditions.max_writes)

        self._clients.start(pacer, conditions, may_write)

    # -- after them --------------------------------------------------------------------------------

    @override
    def last_duties(self, *, shown_since: float = math.inf) -> Sequence[Duty]:
        """Return the kinds of request that must work on a store as the last step of a recovery.

        There are none if the store has reached its quota, since it may then refuse any write.
        """
        if self.store.quota.times_full:
            return ()
        if self.store.has_rotation:  # one operation says nothing about the other servers
            return self._duties

        def send(duty: Duty, nodes: Sequence[str]) -> Iterable[Attempt]:
            worked_at = self._clients.worked_at
            shown = [
                one for one in nodes if worked_at.get((one, duty.kind), -math.inf) >= shown_since
            ]
            return map(Attempt, shown) if shown else duty.send(nodes)

        return [replace(duty, send=partial(send, duty)) for duty in self._duties]

    @override
    def begin_audit(self, audit: Audit) -> None:
        layout = self.layout
        if audit.goes_on:
            self._rounds.close()
            layout.owed_until = next_event()
        else:
            self._keys.pool.retire_all()
        layout.left_down = tuple(node for node in layout.readers if node in audit.down)
        layout.last_audit = next_event()
        layout.overdue_from = None
        self._late_passes = 0
        self._was_stale = False
        self._list_everything()  # a read may repair what a listing would have shown
        self._pending = self._check().pending

    @override
    def read_owed(self, audit: Audit, *, is_late: bool) -> Owed:
        """After a recovery, reread the hot keys on whose values the nodes have yet to agree.

        This is repeated until each key has a stable value on all nodes, or has shown harm.
        """
        if is_late and self._pending and self.layout.overdue_from is None:
            self.layout.overdue_from = next_event()
        fenced_at = self._fence(audit)
        was_answered = self._read_pending()
        findings = self._check()
        if any(stale.operations[0].invoked > fenced_at for stale in findings.stale):
            self.layout.overdue_from = int(fenced_at)
            findings = self._check()
        self._was_stale = bool(findings.stale)
        shown_at = self.clock.now()
        self._pending = findings.pending

        is_overdue = self.layout.overdue_from is not None
        self._late_passes += is_overdue
        enough_passes = MIN_LATE_PASSES if findings.harm else MAX_LATE_PASSES
        is_hopeless = is_overdue and (not was_answered or self._late_passes >= enough_passes)
        is_pending = bool(findings.pending) and not is_hopeless
        if not is_pending:
            self._list_everything()
        return Owed(
            lag=[Problem.behind(node) for node in findings.lagging(audit.since)],
            is_pending=is_pending,
            needs_time=findings.is_waiting and not is_overdue,
            shown_at=shown_at,
        )

    def _fence(self, audit: Audit) -> float:
        """Check that a store's replicas have caught up, by writing a new key and reading it back.

        Return the number of the logged event after which a stale read counts as harm.
        Return infinity if that has not been proved.
        """
        store = self.store
        may_fence = audit.has_recovered and not audit.down and self.layout.overdue_from is None
        if not (may_fence and self._was_stale):
            return math.inf
        paths = dict.fromkeys([store.path, store.application_path])
        is_fenced = all(has_caught_up(store, path, self.clock) for path in paths)
        return next_event() if is_fenced else math.inf

    def _check(self) -> KeyFindings:
        return check_keys(HotKeyLog(self.layout, self.operations()))

    def _read_pending(self) -> bool:
        """After a recovery, reread the hot keys whose final values are still in doubt.

        Return whether any read was answered.
        """
        since = next_event()
        # In the same order, a few keys that cannot be read would always hide those behind them.
        shuffled = {
            node: self._dice.sample(names, len(names)) for node, names in self._pending.items()
        }

        def read(requests: KeyRequests, name: str) -> None:
            for _ in range(reads_in_a_row(self.layout)):
                requests.get(self._keys.pool.named(name))

        self._keys.read_back(shuffled, read)
        later = self._keys.log.operations(after=since)
        return any(read.is_ok and read.stage is TrialStage.RECOVERY for read in later)

    def _list_everything(self) -> None:
        """List this trial's hot keys through every node and server, if the store can list keys."""
        if Kind.LIST not in self._tryout.kinds:
            return
        pages = {
            page[0].name: page for page in map(self._keys.pool.neighbours, self._rounds.own_keys())
        }
        nodes = [node for node in self.layout.readers if node not in self.layout.left_down]

        def list_page(requests: KeyRequests, name: str) -> None:
            for _ in range(self.layout.server_count):
                requests.list(pages[name])

        self._keys.read_back(dict.fromkeys(nodes, tuple(pages)), list_page)

    # -- in a storm --------------------------------------------------------------------------------

    @override
    def next_round(self, round_: NextRound) -> None:
        super().next_round(round_)
        first_event = self.layout.owed_until or next_event()
        self.layout = layout_for_next_round(self.layout, first_event=first_event)
        self._clients.write_count = 0
        self._rounds.begin(round_, self.layout)

    @property
    @override
    def has_unread(self) -> bool:
        return self._rounds.archive.has_unread
