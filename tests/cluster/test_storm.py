"""Clients share a few keys while storage nodes are killed and paused and their disks rot.

A checker looks for an order of all operations that explains what every client saw:
then no acknowledged write was lost,
undone or repeated, and no read gave a wrong value or went back in time.
In the end all copies are equal.
`make storage-long` makes 10,000 operations;
`tests/unit/nodes/storage/test_linearizable.py` shows what the checker finds.
"""

import os
import random
import threading
import time

import pytest
from linearizable import History

from straybit.chaos.faults.host_faults import Kill, Pause
from straybit.chaos.workload.s3_clients import S3
from straybit.search.ledger import digest
from straybit.targets.reference.control import ControlError
from straybit.targets.reference.probe import wait_steady
from straybit_nodes.defences import GROUPS
from straybit_nodes.storage.placement import holders
from straybit_nodes.topology import Region, Topology

pytestmark = [pytest.mark.alone, pytest.mark.proof, pytest.mark.timeout(3600)]

OPERATIONS = int(os.environ.get("STRAYBIT_OPERATIONS", "300"))
FAULT_EVERY_S = 1.0
ROT_EVERY = int(os.environ.get("STRAYBIT_ROT_EVERY", "2"))
"""A bit rots at every so many faults."""
DOWN_S = 0.3
PAUSED_S = 0.8
"""Longer than a balancer waits for one node, so that others take over its requests."""
CLIENTS = 4
KEYS = 24
BUCKET = "storm"
TOPOLOGY = Topology((Region("eu", 4, 2),))


class Client(threading.Thread):
    """One client that reads, writes and deletes the keys that all clients use."""

    def __init__(self, number, cluster, history, left):
        super().__init__(name=f"client-{number}")
        self.random = random.Random(f"storm/{number}")
        self.history = history
        self.left = left
        self.clients = [S3(url) for url in cluster.endpoints().values()]
        self.acked = 0
        self.failed = 0

    def run(self):
        while self.left.take():
            client, key = self.random.choice(self.clients), f"k{self.random.randrange(KEYS)}"
            what = self.random.random()
            if what < 0.55:
                read(client, key, self.history)
            else:
                self.write(client, key, delete=what > 0.95)
        for client in self.clients:
            client.close()

    def write(self, client, key, *, delete):
        body = None if delete else self.random.randbytes(self.random.choice([16, 3_000, 70_000]))
        write = self.history.begin(key, body and digest(body))
        reply = client.delete(BUCKET, key) if delete else client.put(BUCKET, key, body)
        if reply.ok:
            self.history.end(write)
            self.acked += 1
        else:
            assert reply.status in {0, 503}, (
                f"{reply.status} {reply.code} is no answer to an operation that can be"
            )
            self.failed += 1


def read(client, key, history):
    """Read a key into the history, unless the request fails. Return whether there was an answer."""
    operation = history.begin(key, reads=True)
    reply = client.get(BUCKET, key)
    if reply.ok or reply.code == "NoSuchKey":
        history.end(operation, digest(reply.body) if reply.ok else None)
    return reply.ok or reply.code == "NoSuchKey"


class Left:
    """Operations that are still to be made, by all writers together."""

    def __init__(self, count):
        self._count = count
        self._lock = threading.Lock()

    def take(self):
        with self._lock:
            self._count -= 1
            return self._count >= 0


class Storm(threading.Thread):
    """Kills or pauses a random storage node every second for a while.

    A bit of another one rots now and then.
    """

    def __init__(self, cluster):
        super().__init__(name="storm")
        self.cluster = cluster
        self.random = random.Random("storm")
        self.ended = threading.Event()
        self.faults = {Kill: 0, Pause: 0}
        self.receipts = []
        self.error = None

    def run(self):
        try:
            while not self.ended.wait(FAULT_EVERY_S - DOWN_S):
                self.strike()
        except Exception as error:
            self.error = error

    def strike(self):
        names = [
            service.name
            for service in self.cluster.services()
            if service.name.startswith("storage")
        ]
        victim, rotten = self.random.sample(names, 2)
        if sum(self.faults.values()) % ROT_EVERY == 0:
            self.rot(rotten)
        kind, duration_s = ((Kill, DOWN_S), (Pause, PAUSED_S))[sum(self.faults.values()) % 2]
        self.faults[kind] += 1
        cluster = self.cluster
        begin, end = {
            Kill: (cluster.kill, cluster.restart),
            Pause: (cluster.pause, cluster.unpause),
        }[kind]
        begin(victim)
        self.ended.wait(duration_s)
        end(victim)

    def rot(self, name):
        objects = [o for o in self.cluster.control(name).objects() if o.bucket == BUCKET and o.size]
        if objects:
            aim = self.random.choice(objects)
            bit = self.random.randrange(8 * aim.size)
            try:
                self.receipts.append(
                    self.cluster.control(name).rot(BUCKET, aim.key, *divmod(bit, 8))
                )
            except ControlError:
                return  # overwritten or in quarantine in between


def mended(cluster, names):
    """Return whether every node reports no damage and no pending work."""
    for name in names:
        cluster.control(name).scrub()
    states = [cluster.control(name).mend() for name in names]
    health = [cluster.control(name).health() for name in names]
    return all(state.done for state in states) and not any(h.damaged or h.waiting for h in health)


def copies(cluster, names):
    """Return each node's copy of each key."""
    found = {}
    for name in names:
        for item in cluster.control(name).objects():
            if item.bucket == BUCKET and item.key:
                found.setdefault(item.key, {})[name] = (item.stamp, item.size, item.crc, item.etag)
    return found


def test_nothing_is_lost_in_a_storm(backend, until, capsys):
    """One order of all operations explains what every client saw,
    and all three copies of every key are equal.
    """
    with backend.start(TOPOLOGY, defences=GROUPS["all"], seed=7) as cluster:
        history, left = History(), Left(OPERATIONS)
        first = S3(cluster.endpoint("lb-1"))
        assert first.create_bucket(BUCKET).ok
        clients = [Client(number, cluster, history, left) for number in range(CLIENTS)]
        storm = Storm(cluster)
        began = time.monotonic()
        for thread in (storm, *clients):
            thread.start()
        for client in clients:
            client.join()
        storm.ended.set()
        storm.join()
        took_s = time.monotonic() - began
        assert storm.error is None
        wait_steady(cluster, budget_s=30)
        names = [
            service.name for service in TOPOLOGY.services() if service.name.startswith("storage")
        ]
        until(lambda: mended(cluster, names), timeout_s=60)
        unread = [
            key
            for key in {each.key for each in history.operations}
            if not read(first, key, history)
        ]
        found = copies(cluster, names)
        first.close()
    acked, failed = (
        sum(getattr(client, name) for client in clients) for name in ("acked", "failed")
    )
    with capsys.disabled():
        print(
            f"\n{OPERATIONS} operations in {took_s:.0f} s: "
            f"{acked} writes acknowledged, {failed} unanswered, "
            f"{storm.faults[Kill]} kills, {storm.faults[Pause]} pauses, "
            f"{len(storm.receipts)} bits rotted"
        )
    assert min(storm.faults.values()) >= 1
    assert storm.receipts
    assert unread == []
    assert history.violations() == []
    for key, held in found.items():
        assert set(held) == set(holders(names, BUCKET, key)), key
        assert len(set(held.values())) == 1, (key, held)
