"""Try a broker before any trial."""

from __future__ import annotations

from collections.abc import Callable

from typing_extensions import override

from straybit.chaos.errors import TargetError
from straybit.chaos.workload.messages.topic import Topic
from straybit.chaos.workload.messages.workload import Messages
from straybit.chaos.workload.protocol import NotReadyError, Opening
from straybit.chaos.workload.rehearsal import Rehearsal, ShownValues
from straybit.chaos.workload.values import value_of

BROKER_TIMEOUT_S = 30.0
"""The least time that each step of the rehearsal gets. The cluster may still be forming."""


class MessageRehearsal(Rehearsal):
    """Tests without a fault that a broker gets messages to each replica and to consumers."""

    @override
    def survey(self) -> None:
        self._follow_messages(BROKER_TIMEOUT_S)

    @override
    def show_values(self, timeout_s: float) -> ShownValues:
        try:
            topic = self._follow_messages(timeout_s)
        except TargetError as error:
            return ShownValues({}, str(error))
        return ShownValues(dict.fromkeys(topic.layout.readers, value_of(topic.acknowledged[-1])))

    @override
    def is_erased_by(self, action: Callable[[], None], timeout_s: float) -> bool:
        topic = self._follow_messages(timeout_s)
        keys = topic.keys_for_rot()
        action()
        try:
            reading, _ = topic.probe(topic.layout.readers[0], keys)
        except OSError:
            return True
        return bool(reading.missing or topic.ledger.awaited.intersection(keys))

    def _follow_messages(self, timeout_s: float) -> Topic:
        opening = Opening(clock=self._clock, timeout_s=max(timeout_s, BROKER_TIMEOUT_S))
        try:
            (workload,) = Messages.open(self._store, opening)
        except NotReadyError as error:
            raise TargetError(str(error)) from None
        workload.stop()
        return workload.topic
