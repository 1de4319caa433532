"""The findings on logs and queues, which the modules in `checkers/messages/` work out."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import cached_property, lru_cache, partial

import msgspec
from typing_extensions import override

from straybit.chaos.checkers.availability import has_every_write_failed
from straybit.chaos.checkers.damage import is_receiver
from straybit.chaos.checkers.data.lanes import draw_topic
from straybit.chaos.checkers.data.protocol import DataFindings, Promise, ReportContext, Risk
from straybit.chaos.checkers.ledger import FinishedLog, fault_began_at
from straybit.chaos.checkers.messages import promises, wording
from straybit.chaos.checkers.messages.topic import TopicFindings
from straybit.chaos.checkers.readings import StoreLog
from straybit.chaos.checkers.stores import about_store, unread_in
from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.chaos.history.operations import DataModel, StoreLayout
from straybit.chaos.history.problems import Problem, sentences
from straybit.journal.data_checks import DataCheck, PromiseCheck, PromiseVerdict
from straybit.outcome import Outcome

_CHECKS = {
    Promise.NO_DUPLICATES: promises.check_no_duplicates,
    Promise.IN_ORDER: promises.check_order,
}


class MessageFindings(DataFindings):
    """Finds the messages that brokers have lost, changed or not delivered during a trial."""

    checker = "messages"
    needs = "a broker in `stores`, or clients with `send` and `receive`"
    promises = tuple(_CHECKS)

    @property
    @override
    def layouts(self) -> list[StoreLayout]:
        return self.history.layouts_of(DataModel.MESSAGES)

    @cached_property
    def _topics(self) -> list[TopicFindings]:
        history = self.history
        if history.ended is None:
            return [TopicFindings(layout, history.log) for layout in self.layouts]
        return _finished_topics(FinishedLog(history.ended, history.log, self.layouts))

    def _lines(self, describe: Callable[[TopicFindings], Iterable[str]]) -> list[str]:
        return [
            about_store(self.history, topic.layout.name, line)
            for topic in self._topics
            for line in describe(topic)
        ]

    # -- harm --------------------------------------------------------------------------------------

    @cached_property
    @override
    def harm(self) -> list[str]:
        return self._lines(partial(wording.describe_harm, fault_at=fault_began_at(self.history)))

    @override
    def find_risks_by_store(self) -> Iterator[tuple[StoreLayout, Risk]]:
        for topic in self._topics:
            for key in topic.lost - topic.changed:
                is_old = topic.sent[key].completed < topic.layout.first_event
                yield topic.layout, Risk.LOST_OLD_DATA if is_old else Risk.LOST_WRITES
            if topic.conflicts:
                yield topic.layout, Risk.LOST_WRITES
            if topic.strays:
                yield topic.layout, Risk.WRONG_DATA

    @override
    def wrong_nodes(self) -> list[str]:
        return [node for topic in self._topics for node in topic.wrong_nodes]

    @override
    def count_copies(self) -> int:
        return max(
            len(topic.copies) if topic.layout.reads_own_copies else bool(topic.intact)
            for topic in self._topics
        )

    @property
    @override
    def unread(self) -> list[Problem]:
        return [
            unread_in(self.history, topic.layout.name, line)
            for topic in self._topics
            for line in wording.describe_unread(topic)
        ]

    @property
    @override
    def doubt(self) -> str:
        fault_at = fault_began_at(self.history)
        for topic in self._topics if self.history.periods else ():
            if self._must_serve(topic) and not promises.has_met_fault(topic, fault_at):
                return f"{topic.layout.name} acknowledged no message during or after the fault"
        return next(iter(self._lines(wording.describe_bypassed)), "")

    def _must_serve(self, topic: TopicFindings) -> bool:
        """Return whether a trial should require a broker to accept new messages after the fault.

        It should if the broker's messages were read back,
        and bit rot does not keep all its nodes down.
        """
        down = {rot.receipt.node for rot in self.history.rot if rot.is_down}
        return bool(topic.layout.last_audit) and not down.issuperset(topic.layout.writers)

    @override
    def describe_stalls(self) -> list[str]:
        return self._lines(self._describe_stall)

    def _describe_stall(self, topic: TopicFindings) -> Iterator[str]:
        recovery = self.history.recovery
        if recovery is None or not self._must_serve(topic):
            return
        if not promises.has_met_fault(topic, recovery.began):
            yield "no new message is acknowledged"
        yield from wording.describe_stuck_consumers(topic)

    @override
    def find_unreadable(self) -> Iterator[Problem]:
        for topic in self._topics:
            for node, error in topic.unreadable.items():
                yield Problem.unreadable(node, error)

    @override
    def describe_unseen_returns(self) -> Iterable[str]:
        """Describe the broker's nodes that could no longer be read after the fault.

        Return nothing if the test left a node down, or applied bit rot: a node may refuse to read a
        damaged file.
        """
        return () if self.history.away or self.history.rot else sentences(self.find_unreadable())

    @override
    def read_times(self) -> Iterator[float]:
        for topic in self._topics:
            yield from (one.began for one in filter(None, [*topic.pages, topic.backlog]))

    @override
    def describe_escapes(self) -> Iterator[str]:
        for topic in self._topics:
            has_reached_client = topic.dropped or not topic.delivered.isdisjoint(topic.strays)
            is_local = all(is_receiver(self.history, node) for node in topic.wrong_nodes)
            if has_reached_client or not is_local:
                yield f"the damage did not stay with its receiver: {self.harm[0]}"

    # -- what was checked --------------------------------------------------------------------------

    @override
    def describe(self) -> tuple[list[str], list[str]]:
        problems = [*self.harm, *sentences(self.unread)]
        remarks = [] if problems else self._lines(lambda topic: [wording.describe_intact(topic)])
        for topic in self._topics:
            layout = topic.layout
            remarks += filter(None, [layout.why_stopped, layout.why_light])
            if layout.swept:
                remarks.append(f"{layout.swept:,} messages of earlier rounds are intact, too")
            remarks += [f"{node} was not read: {why}" for node, why in _not_read(topic).items()]
        return problems, remarks

    @override
    def find_gaps(self) -> dict[str, str]:
        gaps = {}
        for topic in self._topics:
            if topic.layout.why_stopped:
                gaps["further messages"] = topic.layout.why_stopped
            if topic.layout.why_light:
                gaps["a full load"] = topic.layout.why_light
            gaps |= {f"reads through {node}": why for node, why in _not_read(topic).items()}
        return gaps

    @override
    def add_to(self, check: DataCheck, context: ReportContext) -> DataCheck:
        topics = self._topics
        lanes = [lane for topic in topics for lane in draw_topic(topic, zero=context.zero)]
        writes = (StoreLog(topic.layout, topic.sends) for topic in topics)
        was_outage = any(has_every_write_failed(self.history, log) for log in writes)
        has_verdict = context.outcome not in (None, Outcome.INVALID)
        return msgspec.structs.replace(
            check,
            intact=check.intact + sum(len(topic.intact) for topic in topics),
            lanes=(*check.lanes, *lanes),
            was_outage=check.was_outage or was_outage,
            promises=tuple(map(self._check, _CHECKS)) if has_verdict else (),
        )

    # -- promises ----------------------------------------------------------------------------------

    def _check(self, promise: Promise) -> PromiseCheck:
        return _CHECKS[promise](self._topics, fault_began_at(self.history))

    @override
    def stores_without(self, promise: Promise) -> list[str]:
        """Return the brokers on which message order and duplicates cannot be checked.

        Those are the queues, since their messages have no offsets.
        """
        return [layout.name for layout in self.layouts if layout.is_queue]

    @override
    def require(self, promise: Promise) -> None:
        check = self._check(promise)
        if check.verdict is PromiseVerdict.BROKEN:
            raise TrialFailed(f"The promise of {check.name} was broken {check.reason}")
        if check.verdict is PromiseVerdict.UNCHECKED:
            raise InvalidTrial(str(check))


@lru_cache(maxsize=1)
def _finished_topics(history: FinishedLog) -> list[TopicFindings]:
    return [TopicFindings(layout, history.log) for layout in history.stores]


def _not_read(topic: TopicFindings) -> dict[str, str]:
    return dict.fromkeys(topic.layout.left_down, "it was left down") | topic.unreadable
