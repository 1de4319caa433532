"""A broker in memory, with a client for each node. Tests plant their defects in it."""

from straybit import RefusedError
from straybit.chaos.cluster import with_workload

from .memory import NODES

REDELIVERY_S = 1.0


class Broker:
    """`waiting` has the time at which each message is next delivered."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.clock = cluster.clock
        self.copies = {node: {} for node in NODES}
        self.waiting = {}
        self.next_offset = 0
        self.is_delivering = self.is_accepting = True
        self.next_sends = []
        """Functions that take the place of `append`, once each."""

    def append(self, value, *, offset=None, after_s=0):
        if offset is None:
            offset = self.skip_offset()
        for copy in self.copies.values():
            copy[offset] = value
        self.waiting[offset, value] = self.clock.now() + after_s
        return offset

    def skip_offset(self):
        self.next_offset += 1
        return self.next_offset - 1

    def serve(self, client_type):
        return with_workload(self.cluster, {node: client_type(self, node) for node in NODES})


class BareQueue:
    prefetch = 3

    def __init__(self, broker, node):
        self.broker = broker
        self.node = node
        self.received = []

    def send(self, topic, value):
        broker = self.broker
        if not broker.is_accepting:
            raise RefusedError("read-only")
        return (broker.next_sends.pop(0) if broker.next_sends else broker.append)(value)

    def receive(self, topic):
        broker, now = self.broker, self.broker.clock.now()
        due = [message for message, at in broker.waiting.items() if at <= now]
        self.received = due[: self.prefetch] if broker.is_delivering else []
        broker.waiting.update(dict.fromkeys(self.received, now + REDELIVERY_S))
        return self.received

    def acknowledge(self, topic):
        for message in self.received:
            self.broker.waiting.pop(message, None)


class Queue(BareQueue):
    def is_drained(self, topic):
        return not self.broker.waiting


class Log(Queue):
    reads_own_copy = True

    def read_log(self, topic):
        return list(self.broker.copies[self.node].items())
