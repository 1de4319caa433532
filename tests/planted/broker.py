"""A broker in memory, with a client for each node. Tests plant their defects in it."""

from straybit import RefusedError
from straybit.chaos.cluster import with_workload
from straybit.chaos.disks import FileDamage
from straybit.chaos.history.rot import ReadResult, RotChange, RotHistory, RotRead, RotReceipt
from straybit.target import Notice
from straybit_faults.disk.protocol import FileStatus

from .memory import NODES

REDELIVERY_S = 1.0
RESTART_S = 1.0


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

    def serve(self, client_type, nodes=NODES):
        return with_workload(self.cluster, {node: client_type(self, node) for node in nodes})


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


class RejectedFile(FileDamage):
    """Bit rot that fails the client's checksum, and has a further `effect` on the broker."""

    def __init__(self, broker, node, effect):
        self.broker = broker
        self.node = node
        self.effect = effect

    def inflict(self, written):
        changes = (RotChange(0, "00", "01"),)
        at = self.broker.clock.now()
        receipt = RotReceipt(node=self.node, path="/log", changes=changes, at=at)
        self.history = RotHistory(receipt=receipt, service=self.node, checks=("crc",))
        self.effect()
        self.broker.clock.pause(RESTART_S)

    def inspect(self):
        return FileStatus(page_was_read=True)

    def read(self):
        return [RotRead(self.node, ReadResult.REJECTED)]

    def find_copies(self):
        return {}


class RefusedFile(RejectedFile):
    """Bit rot that the node logs before it exits."""

    def inflict(self, written):
        super().inflict(written)
        notice = Notice(by="crc", service=self.node, at=self.history.receipt.at)
        self.broker.cluster._trials.made[-1].history.notices.append(notice)

    def read(self):
        return [RotRead(self.node, ReadResult.FAILED)]

    def is_down(self):
        return True
