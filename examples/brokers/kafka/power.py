"""Show without straybit that a power failure of all brokers loses messages despite acks=all.

The brokers share a file system on a loop device. A copy of that device lacks what was only in the
page cache, and they restart from it. It needs what acks.py does, and root on the engine's host.
"""

import json
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from acks import CLIENT, COMPOSE, docker, read, wait_until
from kafka import KafkaAdminClient, KafkaProducer

DATA = "/var/lib/kafka/data"
OWNER = "1000"  # the user of the image
TOPICS = {"flush-1": {"flush.messages": "1"}, "flush-default": {}}
VALUES = {b"%d" % number for number in range(100)}


def run(*command: str | Path) -> None:
    """Run a program."""
    subprocess.run(command, check=True)


@contextmanager
def brokers_on(disk: Path) -> Iterator[None]:
    """Run the brokers with their data in a disk image."""
    folder, override = disk.with_suffix(".d"), disk.with_suffix(".json")
    services = {f"kafka-{n}": {"volumes": [f"{folder}/{n}:{DATA}"]} for n in (1, 2, 3)}
    override.write_text(json.dumps({"services": services}))
    folder.mkdir()
    with ExitStack() as cleanup:
        run("mount", "-o", "loop", disk, folder)
        cleanup.callback(run, "umount", folder)
        run("install", "-d", "-o", OWNER, *(f"{folder}/{n}" for n in (1, 2, 3)))
        cleanup.callback(docker, *COMPOSE, "down", "--timeout=0")
        docker(*COMPOSE, "-f", str(override), "up", "--detach")
        with closing(KafkaAdminClient(**CLIENT)) as admin:
            wait_until(lambda: len(admin.describe_cluster()["brokers"]) == 3)
        yield


def send() -> None:
    """Create the topics, and wait until each has acknowledged all values."""
    with closing(KafkaAdminClient(**CLIENT)) as admin:
        for topic, configs in TOPICS.items():
            admin.create_topics({topic: {"replication_factor": 3, "configs": configs}})
    with closing(KafkaProducer(**CLIENT, acks="all")) as producer:
        for topic in TOPICS:
            for value in VALUES:
                producer.send(topic, value).get(timeout=30)


def main() -> None:
    """Print the losses of each topic."""
    with TemporaryDirectory() as folder:
        before, after = Path(folder, "before"), Path(folder, "after")
        run("mkfs.ext4", "-q", before, "512M")
        with brokers_on(before):
            send()
            docker(*COMPOSE, "kill")
            run("cp", "--sparse=always", before, after)
        with brokers_on(after):
            for topic in TOPICS:
                lost = VALUES - read(topic)
                print(f"{topic}: {len(lost)} of {len(VALUES)} acknowledged are lost")


if __name__ == "__main__":
    main()
