"""The `Workload` class for brokers, which trials and storms use."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import nullcontext
from functools import partial
from typing import Self

from typing_extensions import override

from straybit.chaos.checkers.availability import find_symptoms, required_writers
from straybit.chaos.history.operations import Operation
from straybit.chaos.history.problems import Problem
from straybit.chaos.workload.capabilities import (
    FlipFollower,
    SpotChecker,
    SurvivorWatcher,
    TrafficProbe,
    ValueWriter,
)
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.kind_probe import Attempt, Duty
from straybit.chaos.workload.messages.audit import TopicAudit, sweep
from straybit.chaos.workload.messages.seeding import fill_reserve, seed, send_first_messages
from straybit.chaos.workload.messages.topic import Topic
from straybit.chaos.workload.messages.traffic import Consumers, Producers
from straybit.chaos.workload.pacer import Pacer, WorkloadClock
from straybit.chaos.workload.protocol import (
    Audit,
    Conditions,
    NextRound,
    Opening,
    Owed,
    layout_for_next_round,
)
from straybit.chaos.workload.proxies import admit_proxies
from straybit.chaos.workload.recorder import next_event

MAX_FAILURES = 2
"""After how many failed sends through a node a probe gives up."""


class Messages(ValueWriter, TrafficProbe, SpotChecker, FlipFollower, SurvivorWatcher):
    """The workload for brokers, which sends and consumes messages through every node.

    The modules in `checkers/messages/` judge the results.
    """

    _audit: TopicAudit

    def __init__(self, store: Store, clock: WorkloadClock) -> None:
        self.values = self.topic = Topic(store, clock)
        super().__init__(store, self.topic.layout, clock)
        self._consumers = Consumers(self.topic)
        self._producers: Producers | None = None

    # -- before the faults -------------------------------------------------------------------------

    @classmethod
    @override
    def suits(cls, store: Store) -> bool:
        return bool(store.nodes_with(Kind.SEND))

    @classmethod
    @override
    def open(cls, store: Store, opening: Opening) -> list[Self]:
        """Create a topic, send its first messages, and return the workload for the broker.

        The consumers run from now on, until `stop` is called.
        """
        workload = cls(store, opening.clock)
        layout = workload.layout
        layout.writers = tuple(node for node in layout.writers if node not in opening.cut_off)
        layout.readers = tuple(node for node in layout.readers if node not in opening.cut_off)
        try:
            seed(workload.topic, workload._consumers, opening.timeout_s)
            admit_proxies(workload.topic, timeout_s=opening.timeout_s, cut_off=opening.cut_off)
        except BaseException:
            workload.stop()
            raise
        return [workload]

    @override
    def resumed(self) -> Self:
        """Return a broker workload for a trial that begins after the system has already broken.

        It keeps using the same topic. If earlier messages were harmed, only new ones must survive.
        """
        workload = type(self)(self.store, self.clock) if self.topic.findings().wrong_nodes else self
        layout = layout_for_next_round(self.layout, first_event=workload.layout.first_event)
        workload.layout = workload.topic.layout = layout
        return workload

    @override
    def operations(self) -> list[Operation]:
        return self.topic.operations()

    # -- during the faults -------------------------------------------------------------------------

    @override
    def start(self, pacer: Pacer, conditions: Conditions) -> None:
        if self._producers is None:
            is_within_limits = partial(self.is_within_limits, max_writes=conditions.max_writes)
            self._producers = Producers(self.topic, conditions, is_within_limits)
        self._producers.start(pacer)
        self._consumers.must_wait = conditions.must_wait
        self._consumers.is_draining = False
        self._consumers.start()

    @override
    def stop(self) -> None:
        self._consumers.stop()

    @override
    def write_now(self) -> None:
        self.topic.write_through(self.layout.writers)

    @override
    def follow_flip(self, receiver: str) -> None:
        """Consume a queue's latest messages through the node that received a flipped write.

        A queue delivers each message once, from one replica, so another node would hide the damage.
        """
        for node in self.layout.writers if self.layout.is_queue else ():
            if node in (receiver, f"{receiver}#1"):  # the first replica has both names
                keys = self.topic.keys_of_run()
                self.layout.flipped[node] = (*self.layout.flipped.get(node, ()), *keys)
                self._consumers.favour(node, keys)

    @property
    @override
    def is_probe(self) -> bool:
        return True

    @override
    def find_symptoms(self, fault_at: float, *, since: float) -> Iterator[Problem]:
        return find_symptoms(self.topic.so_far(), fault_at, since=since)

    # -- after them --------------------------------------------------------------------------------

    @override
    def steady_duties(self, fault_at: float, *, is_whole: bool) -> list[Duty]:
        seen_until = next_event()

        def new_sends(nodes: Sequence[str]) -> list[Attempt]:
            nonlocal seen_until
            if self.layout.why_stopped:
                return self.topic.write_through(nodes)
            ended = [send for send in self.topic.findings().sends if send.completed > seen_until]
            seen_until = max((send.completed for send in ended), default=seen_until)
            return [Attempt(send.node, send.error) for send in ended]

        required = required_writers(self.topic.so_far(), fault_at) if is_whole else ()
        nodes = self.layout.writers
        return [Duty(Kind.SEND, nodes, new_sends, required=required, max_failures=MAX_FAILURES)]

    @override
    def find_lag(self, fault_at: float, *, since: float) -> Iterator[Problem]:
        sent = self.topic.findings().sent.items()
        keys = {key for key, send in sent if send.is_ok and send.ended < since}
        for node in self.layout.replicas:
            if self.topic.lacked_by(node, keys):
                yield Problem.behind(node)

    @override
    def is_gone(self) -> bool:
        return self.topic.is_gone()

    @override
    def watch_catch_up(self, dead: Collection[str]) -> Callable[[], bool]:
        """Return a function that tells whether a broker's surviving nodes work again.

        They must accept and deliver a new message.
        Reading their logs is not enough: a follower may not show its last messages before it leads.
        """
        return self.watch_survivors(dead)

    @override
    def watch_survivors(self, down: Collection[str]) -> Callable[[], bool]:
        """Return a function that tells whether a broker works through the nodes not in `down`.

        They must accept a new message, and deliver all messages up to that one.
        """
        survivors = [node for node in self.layout.writers if node not in down]
        if not survivors:
            return lambda: True
        awaited = self.topic.ledger.awaited
        owed: set[str] | None = None

        def have_resumed() -> bool:
            nonlocal owed
            if owed is None:
                if all(attempt.error for attempt in self.topic.write_through(survivors)):
                    return False
                owed = set(awaited)
            return awaited.isdisjoint(owed)

        self._consumers.is_draining = True
        self._consumers.start()
        return have_resumed

    @override
    def begin_audit(self, audit: Audit) -> None:
        if self._producers is not None:
            self._producers.is_light = audit.goes_on
        self._audit = TopicAudit(self.topic, self._consumers, audit)

    @override
    def read_owed(self, audit: Audit, *, is_late: bool) -> Owed:
        if not is_late:
            return self._audit.read()
        with nullcontext() if self._producers is None else self._producers.held():
            return self._audit.conclude()

    @override
    def find_new_harm(self) -> Iterator[str]:
        """Describe each replica of a broker's topic that has lost messages since the last trial.

        A queue is not checked, since that trial's final check has emptied it.
        """
        findings = self.topic.findings()
        for node in sorted(set(self.layout.replicas) - findings.unreadable.keys()):
            if lacked := self.topic.lacked_by(node, self.topic.kept_keys() - findings.lost):
                yield f"a read through {node} lacks {len(lacked):,} acknowledged messages"

    # -- in a storm --------------------------------------------------------------------------------

    @override
    def next_round(self, round_: NextRound) -> None:
        """Begin a storm's next round on a broker, and set the last round's messages aside.

        Only the storm's final round reads the messages of the earlier ones again.
        """
        super().next_round(round_)
        topic = self.topic
        horizon = self.layout.last_audit or self.layout.first_event
        layout = layout_for_next_round(self.layout, first_event=horizon)
        if not topic.ledger.settled:
            # Otherwise, a node that breaks between two rounds would be taken for a follower.
            layout.has_no_followers = all(send.is_ok for send in topic.so_far().writes)
        self.layout = topic.layout = layout
        topic.ledger.settle_until(horizon)
        topic.acknowledged.clear()
        if self._producers is not None:
            self._producers.write_count = 0
            self._producers.is_light = False

        if round_.is_last and not layout.is_queue:
            sweep(topic)
        send_first_messages(topic, round_.timeout_s)
        fill_reserve(topic, self._consumers)

    @property
    @override
    def has_unread(self) -> bool:
        return False
