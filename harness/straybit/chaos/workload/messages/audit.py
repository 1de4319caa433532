"""Drain a topic after a recovery, and read each copy of its log.

Theory of operation.
Neither a pause in the deliveries nor a marker message proves that no more will come: a broker may
deliver an earlier message much later. So the audit goes on until it has seen all acknowledged
messages, the broker says that a queue has nothing left, or the budget is used up.
"""

from __future__ import annotations

from collections.abc import Iterator

from straybit.chaos.checkers.messages.topic import TopicFindings
from straybit.chaos.checkers.readings import USUAL_LAG_S
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.workload.connections.broker import ChecksumError
from straybit.chaos.workload.messages.topic import LogReading, Topic
from straybit.chaos.workload.messages.traffic import Consumers
from straybit.chaos.workload.protocol import Audit, Owed
from straybit.chaos.workload.recorder import next_event

SWEEP_ATTEMPTS = 3
QUIET_S = 5.0
"""How long no message must arrive before the audit asks whether a queue has any left."""


class TopicAudit:
    """Checks after a recovery that a broker's topic has every message acknowledged so far."""

    def __init__(self, topic: Topic, consumers: Consumers, audit: Audit) -> None:
        self._topic = topic
        self._consumers = consumers
        self._audit = audit
        self._asked_at = topic.clock.now()
        self._rejected: set[str] = set()
        layout = topic.layout
        keepers = () if layout.is_queue else layout.readers
        layout.left_down = tuple(node for node in keepers if node in audit.down)
        layout.last_audit, layout.overdue_from = next_event(), None
        if audit.goes_on:
            layout.owed_until = layout.last_audit
        self._unfinished = {
            node: topic.new_reading(node, TrialStage.RECOVERY)
            for node in keepers
            if node not in audit.down
        }
        consumers.is_draining = True
        consumers.start()
        self._await_deliveries()

    def _await_deliveries(self) -> None:
        """Wait briefly until a broker's consumers have received the acknowledged messages.

        That wait does not count as recovery time.
        """
        awaited = self._topic.ledger.awaited
        keys = set(awaited)
        self._topic.clock.wait_until(lambda: awaited.isdisjoint(keys), USUAL_LAG_S, every_s=0.02)

    def read(self) -> Owed:
        """Continue reading each replica of a broker's topic that lacks messages.

        Return what is still missing.
        """
        topic = self._topic
        errors = topic.read_each(self._unfinished.values())
        rejected = {node for node, error in errors.items() if isinstance(error, ChecksumError)}
        # The same damage twice is in the copy, and not on the way to the client.
        may_answer = errors.keys() - (rejected & self._rejected)
        self._rejected = rejected
        findings = topic.findings()
        behind = list(filter(findings.may_catch_up, findings.missing))
        self._unfinished = {
            node: self._unfinished[node] for node in (*findings.missing, *findings.unreadable)
        }
        may_arrive = findings.undelivered and not self._is_queue_drained(findings)
        is_pending = bool(behind or may_answer or may_arrive)
        return Owed(lag=list(self._find_lag_in(findings)), is_pending=is_pending)

    def _is_queue_drained(self, findings: TopicFindings) -> bool:
        topic, now = self._topic, self._topic.clock.now()
        quiet_since = max([self._asked_at, *(one.ended for one in findings.deliveries[-1:])])
        is_whole = self._audit.has_recovered and not self._audit.down
        if not (topic.layout.is_queue and is_whole and now >= quiet_since + QUIET_S):
            return False
        self._asked_at = now
        topic.ask_for_backlog(topic.layout.writers)
        return bool(topic.findings().dropped)

    def conclude(self) -> Owed:
        """Read a topic one last time after a recovery, and return what is still missing.

        The producers must be paused.
        """
        topic = self._topic
        for node in self._unfinished:  # it may have repaired what lies behind the reading
            self._unfinished[node] = topic.new_reading(node, TrialStage.RECOVERY)
        self.read()
        if topic.findings().undelivered:
            self._await_deliveries()
            self._consumers.stop()
            topic.layout.overdue_from = next_event()
            # A node that was left down may have the rest of a queue.
            topic.ask_for_backlog(() if self._audit.down else topic.layout.writers)
            if self._audit.goes_on:
                self._consumers.start()
        return Owed(lag=list(self._find_lag_in(topic.findings())))

    def _find_lag_in(self, findings: TopicFindings) -> Iterator[Problem]:
        """Yield a problem for each sign that a broker has not yet recovered a topic.

        The signs are a replica that lags or cannot be read, and messages that no consumer has got.
        A replica may always lack the newest messages.
        """
        for node, keys in findings.missing.items():
            if any(findings.sent[key].ended < self._audit.since for key in keys):
                yield Problem.behind(node)
        for node, error in findings.unreadable.items():
            yield Problem.unreadable(node, error)
        if findings.undelivered:
            sentence = "the consumers had not caught up"
            yield Problem(ProblemKind.BEHIND, sentence, store=findings.layout.name)


def sweep(topic: Topic) -> None:
    """Read a whole topic at the end of a storm, and mark missing messages to be checked again."""
    ledger = topic.ledger
    suspects = {}
    for node in topic.layout.readers:
        reading = LogReading(node, TrialStage.BASELINE)
        for _ in range(SWEEP_ATTEMPTS):
            if not topic.read_each([reading]):
                break
        with ledger.lock:
            for key, send in ledger.settled.items():
                if send.is_ok and key not in reading.keys:
                    suspects[send.key] = send
    with ledger.lock:
        for key in suspects.keys() & ledger.settled.keys():
            ledger.reopen(suspects[key], was_read=False)
        topic.layout.swept = sum(send.is_ok for send in ledger.settled.values())
