"""The contract for messages finds each defect that is planted in the driver of NATS."""

from contextlib import suppress

from straybit.chaos.workload.connections.broker import Message
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.stores.catalog import driver_for

from .._contract.planted import Defect, PlantedDefects
from .server import Nats

NatsDriver = driver_for("nats")


class ReportsWrongOffsets(NatsDriver):
    def send(self, topic, values):
        return super().send(topic, values)[::-1]


class RefusesAfterATimeout(NatsDriver):
    def send(self, topic, values):
        try:
            return super().send(topic, values)
        except TimeoutError as error:
            raise RefusedError(str(error)) from None


class RepeatsAMessage(NatsDriver):
    def send(self, topic, values):
        with suppress(OSError):
            return super().send(topic, values)
        return super().send(topic, values)


class IsDrainedTooEarly(NatsDriver):
    """It overlooks the messages that await their acknowledgement."""

    def is_drained(self, topic):
        group = self._ask(lambda jetstream: jetstream.consumer_info(topic, "straybit"))
        return not group.num_pending


class ReadsThroughTheLeader(NatsDriver):
    """The leader of a stream answers each request for a single message."""

    def read_log(self, topic, start):
        def fetch(position):
            stored = self._ask(lambda jetstream: jetstream.get_msg(topic, position.offset))
            return Message(stored.data, position)

        page = super().read_log(topic, start)
        return page._replace(messages=[fetch(position) for _, position in page.messages])


class RemovesOtherRuns(NatsDriver):
    def remove_data(self):
        for stream in self._ask(lambda jetstream: jetstream.streams_info()):
            if stream.config.name.endswith("_1"):
                self.remove_topic(stream.config.name)


class TestDefects(PlantedDefects):
    server_type = Nats
    defects = (
        Defect(ReportsWrongOffsets, "a_batch_stores_each_message", "at its position"),
        Defect(RefusesAfterATimeout, "a_late_reply_is_a_timeout", "a timeout is no refusal"),
        Defect(RepeatsAMessage, "a_lost_reply_is_no_refusal-SEND", "arrived 2 times"),
        Defect(IsDrainedTooEarly, "only_an_acknowledgement_drains_a_topic", "awaits its"),
        Defect(ReadsThroughTheLeader, "a_read_shows_the_own_copy", "not need the peer"),
        Defect(RemovesOtherRuns, "only_the_data_of_the_run_is_removed", "leave the data of others"),
    )
