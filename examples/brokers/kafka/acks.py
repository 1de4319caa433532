"""Show without straybit that Kafka loses messages with acks=1, and none with acks=all.

Two producers send while their leader is cut off from its peers. Then both topics are read.
It needs kafka-python, Docker and the image of `.ci/store-image kafka`.
"""

import itertools
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from pathlib import Path
from threading import Event

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.errors import KafkaError

PROJECT = "kafka-acks"
COMPOSE = ["compose", "-p", PROJECT, "-f", str(Path(__file__).with_name("compose.yaml"))]
LEADER_LINK = [f"{PROJECT}_peers", f"{PROJECT}-kafka-1-1"]
CLIENT = {"bootstrap_servers": "127.0.0.1:29092", "bootstrap_timeout_ms": 120_000}
ACKS = {"acks-1": 1, "acks-all": "all"}
TIMEOUT_S = 120


def docker(*arguments: str) -> None:
    """Run a command of Docker."""
    subprocess.run(["docker", *arguments], check=True)


def wait_until(condition: Callable[[], bool]) -> None:
    """Poll a condition. Raises TimeoutError."""
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError
        time.sleep(0.2)


def produce(topic: str, acknowledged: set[bytes], stop: Event) -> None:
    """Send unique values, one at a time."""
    options = {"acks": ACKS[topic], "enable_idempotence": False, "request_timeout_ms": 3000}
    with closing(KafkaProducer(**CLIENT, **options, retries=0)) as producer:
        for number in itertools.count():
            value = b"%d" % number
            with suppress(KafkaError):
                producer.send(topic, value).get(timeout=5)
                acknowledged.add(value)
            if stop.wait(0.02):
                return


def read(topic: str) -> set[bytes]:
    """Return all values up to the end that the leader names."""
    partition = TopicPartition(topic, 0)
    values: set[bytes] = set()
    with closing(KafkaConsumer(**CLIENT, auto_offset_reset="earliest")) as consumer:
        consumer.assign([partition])
        end = consumer.end_offsets([partition])[partition]

        def read_on() -> bool:
            values.update(record.value for record in consumer.poll(1000).get(partition, ()))
            return bool(consumer.position(partition) >= end)

        wait_until(read_on)
    return values


def send_through_failover() -> dict[str, set[bytes]]:
    """Return the acknowledged values of each topic."""
    acknowledged: dict[str, set[bytes]] = {topic: set() for topic in ACKS}
    stop = Event()

    def await_more(topic: str) -> None:
        goal = len(acknowledged[topic]) + 100
        wait_until(lambda: len(acknowledged[topic]) >= goal)

    with ThreadPoolExecutor() as pool:
        producers = [pool.submit(produce, topic, acknowledged[topic], stop) for topic in ACKS]
        try:
            await_more("acks-all")
            docker("network", "disconnect", *LEADER_LINK)
            await_more("acks-all")  # only a new leader can acknowledge these
        finally:
            stop.set()
    for producer in producers:
        producer.result()
    docker("network", "connect", "--alias", "peer-1", *LEADER_LINK)
    return acknowledged


def main() -> None:
    """Print the losses of each topic."""
    try:
        docker(*COMPOSE, "up", "--detach")
        with closing(KafkaAdminClient(**CLIENT)) as admin:
            wait_until(lambda: len(admin.describe_cluster()["brokers"]) == 3)
            admin.create_topics({topic: {"assignments": {0: [1, 2, 3]}} for topic in ACKS})
            acknowledged = send_through_failover()

            def has_rejoined() -> bool:
                partitions = [one["partitions"][0] for one in admin.describe_topics(list(ACKS))]
                return all(p["leader_id"] != 1 and 1 in p["isr_nodes"] for p in partitions)

            wait_until(has_rejoined)
        for topic, values in acknowledged.items():
            print(f"{topic}: {len(values - read(topic))} of {len(values)} acknowledged are lost")
    finally:
        docker(*COMPOSE, "down", "--volumes", "--timeout=0")


if __name__ == "__main__":
    main()
