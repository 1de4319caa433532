"""The `Workload` class of the default workload. `checkers/ledger.py` judges it."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from functools import partial
from typing import Self

import msgspec
from typing_extensions import override

from straybit.chaos.checkers.availability import find_symptoms, required_writers
from straybit.chaos.checkers.confirmation import confirming_reads
from straybit.chaos.checkers.ledger import LedgerFindings, check_ledger
from straybit.chaos.checkers.readings import USUAL_LAG_S, Reading, StoreLog, find_owed
from straybit.chaos.history.operations import Operation, TrialStage
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.steady import await_no_problems
from straybit.chaos.workload import hurry
from straybit.chaos.workload.capabilities import Rusher, SpotChecker, TrafficProbe
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.kind_probe import Attempt, Duty, Send, describe_unmet
from straybit.chaos.workload.once.application import BacklogAudit
from straybit.chaos.workload.once.backups import BackupFollower, BackupWitness
from straybit.chaos.workload.once.bursts import Bursts
from straybit.chaos.workload.once.fence import has_caught_up
from straybit.chaos.workload.once.keys import UniqueKeys
from straybit.chaos.workload.once.members import MemberFollower, Newcomer, remove_from_layout
from straybit.chaos.workload.once.outrun import LogOutrunner, Outrun
from straybit.chaos.workload.once.rounds import KeyRounds
from straybit.chaos.workload.once.seeding import adopt_oldest_writes, seed, why_unseen
from straybit.chaos.workload.once.survivors import have_settled
from straybit.chaos.workload.once.traffic import SteadyKeys
from straybit.chaos.workload.pacer import Lane, Pacer, WorkloadClock
from straybit.chaos.workload.protocol import (
    MAX_WRITES,
    Audit,
    Conditions,
    NextRound,
    NotReadyError,
    Opening,
    Owed,
    on_each,
)
from straybit.chaos.workload.proxies import admit_proxies
from straybit.chaos.workload.recorder import next_event

FAILURES_OF_REPLICA = 2
FAILURES_OF_SHARD = 10
"""After how many failed writes through a shard a probe gives up.

A shard refuses the keys of all others.
"""


class WriteOnce(BackupFollower, TrafficProbe, SpotChecker, Rusher, MemberFollower, LogOutrunner):
    """The default workload, which keeps writing new keys through every node of a store.

    Faults that damage data, such as bit rot, target its `keys`.
    """

    def __init__(self, store: Store, clock: WorkloadClock) -> None:
        self.values = self.keys = UniqueKeys(store, store.path, clock)
        super().__init__(store, self.keys.layout, clock)
        self._exposed: Sequence[str] = ()
        self._changes = 1
        """How often a node's answers changed when its keys were read again, plus one."""
        self._suspects: set[str] = set()
        """The keys that some replica lacked in the latest pass of the audit."""
        self._rounds = KeyRounds(self.keys)
        self._bursts: Bursts | None = None
        self._hurried: Lane | None = None
        self._backlog_audit: BacklogAudit | None = None
        self._send_through: Callable[[Collection[str]], None] = lambda _: None

    # -- before the faults -------------------------------------------------------------------------

    @classmethod
    @override
    def suits(cls, store: Store) -> bool:
        return store.path.is_usable

    @classmethod
    @override
    def open(cls, store: Store, opening: Opening) -> list[Self]:
        """Write the first keys to a store, and return the default workload for it.

        It neither writes through nodes that are down, nor waits for their data.
        """
        if loss := store.path.early_loss:
            raise NotReadyError(loss, is_loss=True)
        workload = cls(store, opening.clock)
        keys = workload.keys
        keys.layout.writers = tuple(one for one in keys.path.writers if one not in opening.cut_off)
        keys.readers = tuple(one for one in keys.path.readers if one not in opening.cut_off)
        seed(keys, opening.timeout_s)
        adopt_oldest_writes(keys)
        admit_proxies(keys, timeout_s=opening.timeout_s, cut_off=opening.cut_off)
        workload._times_full = store.quota.times_full  # earlier trials may have filled it
        return [workload]

    @override
    def resumed(self) -> Self:
        earlier = self.keys.so_far()
        ledger = check_ledger(earlier)
        damaged = {write.key for write in (*ledger.lost, *ledger.changed, *ledger.late)}
        workload = type(self)(self.store, self.clock)
        keys = workload.keys
        keys.layout = workload.layout = msgspec.structs.replace(
            self.layout, owed_until=None, last_audit=None
        )
        for key, write in earlier.due.items():
            if key not in damaged:
                keys.log.add(write)
        keys.acknowledged = [key for key in earlier.promised if key not in damaged]
        return workload

    @override
    def operations(self) -> list[Operation]:
        return self.keys.operations()

    # -- during the faults -------------------------------------------------------------------------

    @override
    def start(self, pacer: Pacer, conditions: Conditions) -> None:
        keys = self.keys

        def may_write() -> bool:
            # The load has a limit of its own, which takes the place of the default.
            uncounted = keys.load_count if conditions.max_writes == MAX_WRITES else 0
            return self.is_within_limits(keys.attempt_count - uncounted, conditions.max_writes)

        if self.store.load is not None:
            self._bursts = Bursts(keys, self.store.load, conditions)

        if self.layout.is_application:
            self._hurried = pacer.lane(hurry.MAX_WRITERS)

        def send_through(nodes: Collection[str]) -> None:
            traffic = SteadyKeys(keys, pacer, conditions, may_write, nodes)
            pacer.every(traffic.interval_s, traffic.tick, after_s=traffic.interval_s)
            if self._bursts is not None:
                self._bursts.start(pacer, nodes)

        send_through([*self.store.nodes, *self.layout.proxies])
        self._send_through = send_through

    @override
    def admit(self, node: str) -> Newcomer | None:
        if node not in self.keys.path.readers or not self.keys.shows_copies:
            return None
        # The traffic may have started anew by the time that the node is ready.
        return Newcomer(self.keys, node, lambda nodes: self._send_through(nodes))  # noqa: PLW0108

    @override
    def dismiss(self, node: str) -> None:
        remove_from_layout(self.keys, node)

    @override
    def plan_outrun(self, *, away: Sequence[str], peers: Sequence[str], max_bytes: float) -> Outrun:
        return Outrun(self.keys, away=away, peers=peers, max_bytes=max_bytes)

    @override
    def follow_backup(self) -> BackupWitness:
        return BackupWitness(self.keys)

    @override
    def rushing(self) -> AbstractContextManager[None]:
        if self._hurried is not None:
            return hurry.hurrying([self.keys], self._hurried, self.clock)
        return nullcontext() if self._bursts is None else self._bursts.rushing()

    @override
    def write_now(self) -> None:
        self._write_in_time(self.layout.writers)

    def _write_in_time(self, nodes: Sequence[str]) -> list[Attempt]:
        if self.store.backlog is not None:
            self.clock.pause(self.store.backlog.excess_s(self.clock.now()))
        return self.keys.write_through(nodes)

    def write_for_flip(self) -> None:
        """Write a new key through each node, so that a pending flip gets a message to change.

        These keys are read back after the recovery even if their writes fail.
        """
        key_by_node = {node: self.keys.new_key() for node in self.layout.writers}
        self._exposed = list(key_by_node.values())

        def write(node: str) -> Attempt:
            return self.keys.write(node, key=key_by_node[node])

        on_each(write, self.layout.writers, self.clock)

    @property
    @override
    def is_probe(self) -> bool:
        return self.keys.path.write not in self.store.probed_kinds

    @override
    def find_symptoms(self, fault_at: float, *, since: float) -> Iterator[Problem]:
        return find_symptoms(self.keys.steady_so_far(), fault_at, since=since)

    # -- after them --------------------------------------------------------------------------------

    @override
    def steady_duties(self, fault_at: float, *, is_whole: bool) -> list[Duty]:
        seen_until = next_event()

        def new_writes(nodes: Sequence[str]) -> list[Attempt]:
            nonlocal seen_until
            backlog = self.store.backlog
            if self.layout.why_stopped or (backlog and backlog.rate < math.inf):
                return self._write_in_time(nodes)
            ended = [one for one in self.keys.log.operations() if one.completed > seen_until]
            failed = [one for one in StoreLog(self.layout, ended).writes if not one.is_ok]
            acknowledged = {
                node: event
                for node, event in tuple(self.keys.acknowledged_by.items())
                if event > seen_until
            }
            events = [*acknowledged.values(), *(one.completed for one in ended)]
            seen_until = max(events, default=seen_until)
            return [*(Attempt(one.node, one.error) for one in failed), *map(Attempt, acknowledged)]

        required = required_writers(self.keys.steady_so_far(), fault_at) if is_whole else ()
        return [self._duty(new_writes, required)]

    def _duty(self, send: Send, required: Sequence[str]) -> Duty:
        max_failures = FAILURES_OF_REPLICA
        if not self.layout.replicas:
            max_failures = FAILURES_OF_SHARD * max(1, len(required))
        kind, nodes = self.keys.path.write, self.layout.writers
        return Duty(kind, nodes, send, required=required, max_failures=max_failures)

    @override
    def find_lag(self, fault_at: float, *, since: float) -> Iterator[Problem]:
        """Read a store during a trial, and yield a problem for each lagging or unreadable node.

        A node lags if it lacks a write from before the time `since`.
        If each key takes a request, only those written around the fault are read.
        The others are left to the trial's final read-back, or a trial would slow down with each
        fault. So are all writes through an application, whose workers may have a backlog.
        """
        if self.layout.is_application:
            return
        keys = self.keys
        writes = keys.so_far().promised.values()
        around = [write.key for write in writes if fault_at - USUAL_LAG_S <= write.ended < since]
        holdings = keys.read_everywhere(
            TrialStage.INTERLUDE, around if keys.path.reads_singly else None
        )
        log = keys.so_far()
        for node, owed in find_owed(log, holdings).items():
            if any(log.puts[key].ended < since for key in owed):
                yield Problem.behind(node)
        for node, reading in holdings.items():
            if reading.error and node in self.layout.readers:
                yield Problem.unreadable(node, reading.error)

    @override
    def is_lost_everywhere(self, before: float) -> bool:
        """Return whether a write that was acknowledged before a given time is lost on all nodes.

        This is false if any node does not answer. It is also false for an application:
        only the final read-back can tell a lost write from one that its workers have yet to finish.
        """
        if self.layout.is_application:
            return False
        holdings = self.keys.read_everywhere(TrialStage.INTERLUDE)
        readings = [holdings.get(node) for node in self.keys.readers]
        missing = [set(one.missing) if one and not one.error else set() for one in readings]
        promised = self.keys.so_far().promised
        lacked = set(promised).intersection(*missing) if missing else ()
        return any(promised[key].ended < before for key in lacked)

    @override
    def watch_catch_up(self, dead: Collection[str]) -> Callable[[], bool]:
        survivors = [node for node in self.layout.readers if node not in dead]
        return partial(have_settled, self.keys, survivors)

    @override
    def begin_audit(self, audit: Audit) -> None:
        self._suspects = set()
        if (backlog := self.store.backlog) is not None:
            self._backlog_audit = BacklogAudit(
                self.keys, backlog, has_recovered=audit.has_recovered
            )
        if audit.goes_on:
            self.keys.owe_no_more()
            self._pause_load(is_paused=True)

    def _pause_load(self, *, is_paused: bool) -> None:
        if self._bursts is not None:
            self._bursts.is_paused = is_paused

    @override
    def read_owed(self, audit: Audit, *, is_late: bool) -> Owed:
        """Read all writes back through every node after a recovery; return what is missing."""
        store, earlier = self.store, self._suspects
        may_fence = store.replicates_one_log and audit.has_recovered and not audit.down
        is_fenced = bool(may_fence and earlier) and has_caught_up(store, store.path, self.clock)

        readers = self.keys.path.readers
        self.layout.left_down = tuple(node for node in readers if node in audit.down)
        self.layout.last_audit = next_event()
        nodes = [node for node in readers if node not in audit.down]
        began = self.clock.now()
        self.keys.read_through(nodes, TrialStage.RECOVERY)
        shown_at = self.clock.now()

        if self._backlog_audit is not None:
            owed = self._wait_for_backlog(self._backlog_audit, audit, is_late=is_late)
            return replace(owed, shown_at=began)
        ledger = self._confirmed_ledger()
        lag = self._find_lag_in(ledger, audit)
        may_drop = ledger.has_fewer_copies and not audit.down
        # No later read can undo a change, but a missing write may still be on its way.
        is_settled = bool(ledger.changed) or self._is_refused_for_good(ledger, audit)
        may_improve = audit.has_recovered and (bool(lag) or may_drop) and not is_settled
        self._suspects = {write.key for write in (*ledger.lost, *ledger.split)}
        is_certain = is_fenced and bool(self._suspects) and self._suspects <= earlier
        is_pending = (bool(self._suspects) or may_improve) and not (is_late or is_certain)
        begins_fence = bool(may_fence and self._suspects) and not earlier
        return Owed(lag=lag, is_pending=is_pending, needs_time=not begins_fence, shown_at=shown_at)

    def _is_refused_for_good(self, ledger: LedgerFindings, audit: Audit) -> bool:
        """Return whether a store's only server refuses reads because it found damaged data."""
        errors = set(ledger.unreadable.values())
        return self.store.is_single_server and bool(errors) and errors.issubset(audit.refusals)

    def _wait_for_backlog(self, backlog: BacklogAudit, audit: Audit, *, is_late: bool) -> Owed:
        """Return whether to keep waiting for an application's workers to finish missing writes.

        Neither that wait nor the reads count as recovery time: straybit has caused both.
        """
        ledger = check_ledger(self.keys.so_far())
        missing = {write.key for write in (*ledger.lost, *ledger.late)}
        lag = [Problem.unreadable(node, error) for node, error in ledger.unreadable.items()]
        may_answer = bool(lag) and audit.has_recovered and not is_late
        return Owed(lag=lag, is_pending=backlog.is_pending(missing, is_late=is_late) or may_answer)

    def _confirmed_ledger(self) -> LedgerFindings:
        """Reread doubtful keys after a recovery, and return which writes are intact or lost.

        A read-back that looks good may have reached only good replicas by luck.
        """
        log = self.keys.so_far()
        if (ledger := check_ledger(log)).has_wrong_data:
            return ledger
        nodes = [node for node, reading in log.audit.items() if not reading.error]
        on_each(partial(self._confirm_through, log), nodes, self.clock)
        confirmed = self.keys.so_far()
        self._changes += confirmed.audit != log.audit
        return check_ledger(confirmed)

    def _confirm_through(self, log: StoreLog, node: str) -> None:
        keys = list(dict.fromkeys([*self._missed_by(log, node), *self._exposed]))
        for _ in range(confirming_reads(self._changes) if keys else 0):
            if not self.keys.read(node, TrialStage.RECOVERY, keys):
                return

    def _missed_by(self, log: StoreLog, node: str) -> list[str]:
        """Return the keys that a replica lacked at some time in the trial, to read them again.

        If each key takes a request of its own, return only the first and the last.
        """
        if node not in self.layout.replicas:
            return []
        lacked = {key for read in log.reads if read.node == node for key in read.missing}
        keys = [key for key in self.keys.all() if key in lacked]
        return [*keys[:1], *keys[-1:]] if self.keys.path.reads_singly else keys

    def _find_lag_in(self, ledger: LedgerFindings, audit: Audit) -> list[Problem]:
        """Return a problem for each node that lacks older writes after a recovery, or fails reads.

        Those are the writes from before the recovery began. A replica may always lag on newer ones.
        """
        problems = []
        if any(write.ended < audit.since for write in ledger.lost):
            name = self.layout.name
            everywhere = Problem(ProblemKind.BEHIND, f"{name} had not caught up", store=name)
            problems.append(Problem.behind(*ledger.lost_on) if ledger.lost_on else everywhere)
        if any(write.ended < audit.since for write in ledger.split):
            problems.append(Problem.behind(*ledger.split_on))
        for node, error in ledger.unreadable.items():
            if node in self.layout.readers and node not in audit.down:
                problems.append(Problem.unreadable(node, error))
        return problems

    # -- outside a trial ---------------------------------------------------------------------------

    @override
    def find_new_harm(self) -> list[str]:
        holdings = self.keys.read_everywhere(TrialStage.INTERLUDE)
        unreadable = check_ledger(self.keys.so_far()).unreadable
        failed = [one for one in holdings.values() if one.error and one.node not in unreadable]
        readers = self.layout.readers
        lines = [f"{one.node} cannot be read: {one.error}" for one in failed if one.node in readers]
        return [*lines, *self.describe_new_losses(holdings)]

    def describe_new_losses(self, holdings: Mapping[str, Reading]) -> Iterator[str]:
        """Describe the workload's writes that nodes have lost or changed since the last trial.

        Damage that a trial has already reported is left out.
        """
        ledger = check_ledger(self.keys.so_far())
        blind = ledger.unverified if self.layout.why_blind else ()
        known = {write.key for write in (*ledger.lost, *ledger.changed, *ledger.late, *blind)}
        for node, reading in holdings.items():
            if set(reading.changed) - known:
                yield f"an acknowledged write is changed on {node}"

        missing = {
            node: set(keys) for node, keys in find_owed(self.keys.so_far(), holdings).items()
        }
        if holdings:
            by_node = (set(reading.missing) for reading in holdings.values())
            missing["every node"] = set.intersection(*by_node)
        for place, keys in missing.items():
            if lost := keys - known:
                share = f"{len(lost)} of {ledger.acknowledged} acknowledged writes"
                yield f"{share} are missing on {place}"

    @override
    def later_probes(self, fault_at: float) -> Sequence[Callable[[], Sequence[str]]]:
        """Return probes that check after a trial that the store still takes and returns new keys.

        Only new keys count, since a test may erase data.
        """
        if not self.is_probe or self.layout.why_stopped:
            return ()
        earlier = self.keys.so_far()
        readers = check_ledger(earlier).read_through
        keys = UniqueKeys(self.store, self.keys.path, self.clock)
        duty = self._duty(keys.write_through, required_writers(earlier, fault_at))

        def read() -> list[str]:
            holdings = keys.read_everywhere(TrialStage.BASELINE)
            failed = [one for one in holdings.values() if one.error and one.node in readers]
            lines = [f"{one.node} cannot be read: {one.error}" for one in failed]
            return [*lines, *filter(None, [why_unseen(keys.so_far(), holdings)])]

        return [partial(describe_unmet, [duty], self.clock), read]

    # -- in a storm --------------------------------------------------------------------------------

    @override
    def next_round(self, round_: NextRound) -> None:
        super().next_round(round_)
        keys = self.keys
        self._rounds.begin(round_)
        self.layout = keys.layout
        self._exposed = ()
        self._changes = 1
        self._pause_load(is_paused=False)
        duty = self._duty(partial(keys.write_through, stage=TrialStage.BASELINE), required=())
        probe = partial(describe_unmet, [duty], self.clock)
        if problems := await_no_problems(probe, self.clock, round_.timeout_s):
            raise NotReadyError(problems[0])

    @property
    @override
    def has_unread(self) -> bool:
        return self._rounds.archive.has_unread
