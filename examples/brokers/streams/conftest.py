"""A client for a broker that straybit has no driver for: the streams of Redis."""

import pytest
import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

GROUP = "straybit"


class StreamClient:
    reads_own_copy = True
    rate = 200

    def __init__(self, host, port):
        self.redis = redis.Redis(host, port, socket_timeout=2, retry=Retry(NoBackoff(), 0))
        self.received = []

    def create(self, topic):
        if not self.redis.exists(topic):
            self.redis.xgroup_create(topic, GROUP, mkstream=True)

    def remove(self, topic):
        self.redis.delete(topic)

    def send(self, topic, value):
        return offset_of(self.redis.xadd(topic, {"value": value}))

    def receive(self, topic):
        # Redis redelivers nothing by itself, so first ask for what was never acknowledged.
        self.received = self.read_group(topic, "0") or self.read_group(topic, ">")
        return as_pairs(self.received)

    def read_group(self, topic, start):
        streams = self.redis.xreadgroup(GROUP, "consumer", {topic: start}, count=100, block=100)
        return streams[0][1] if streams else []

    def acknowledge(self, topic):
        self.redis.xack(topic, GROUP, *(id for id, _ in self.received))

    def is_drained(self, topic):
        return all(
            group["pending"] == group["lag"] == 0 for group in self.redis.xinfo_groups(topic)
        )

    def read_log(self, topic):
        return as_pairs(self.redis.xrange(topic))


def offset_of(id):
    milliseconds, sequence = map(int, id.split(b"-"))
    return milliseconds * 10_000 + sequence


def as_pairs(entries):
    return [(offset_of(id), fields[b"value"]) for id, fields in entries]


@pytest.fixture
def straybit_clients():
    return lambda cluster: {"broker": StreamClient(*cluster.address("broker", 6379))}
