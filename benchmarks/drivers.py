"""What a recorded write costs, beside the plain driver: python benchmarks/drivers.py DESCRIPTION

The description has one store of Redis, PostgreSQL or etcd, without TLS. Its `rate` should be more
than the machine can do. Processor time is that of this process, since the servers' is the same.
"""

from __future__ import annotations

import argparse
import json
import resource
import time
from base64 import b64encode
from collections.abc import Callable
from functools import partial
from http.client import HTTPConnection
from typing import Any

import pg8000.native
import redis

from straybit import Compose, Pause, Step
from straybit.backends.clock import LIVE
from straybit.chaos.cluster import with_workload
from straybit.chaos.workload.once.bursts import CLIENTS_PER_NODE
from straybit.chaos.workload.values import make_key, text_of
from straybit.stores.driver import Driver
from straybit.stores.node import StoreNode
from straybit.targets.cluster import cluster_of
from straybit.targets.compose.system.system import ComposeSystem
from straybit.targets.start import start_target

PLAIN_WRITES = 8_000

Write = Callable[[str, bytes], object]


def plain_redis(node: StoreNode[Any]) -> Write:
    """Return a write as an application sends it."""
    client = redis.Redis(*node.address(), password=node.settings.password or None)
    return partial(client.hset, f"{node.run.name}:plain")


def plain_postgres(node: StoreNode[Any]) -> Write:
    """The same, with a prepared statement."""
    host, port = node.address()
    settings = node.settings
    client = pg8000.native.Connection(
        settings.user, host, settings.database, port, settings.password
    )
    insert = client.prepare(f"INSERT INTO {node.run.name} VALUES (:key, :value)")
    return lambda key, value: insert.run(key=key, value=value)


def plain_etcd(node: StoreNode[Any]) -> Write:
    """The same, through the gateway."""
    client = HTTPConnection(*node.address())

    def write(key: str, value: bytes) -> None:
        pair = {"key": f"{node.run.name}/{key}".encode(), "value": value}
        body = json.dumps({name: b64encode(data).decode() for name, data in pair.items()})
        client.request("POST", "/v3/kv/put", body.encode())
        assert "header" in json.load(client.getresponse())

    return write


PLAIN = {"redis": plain_redis, "postgres": plain_postgres, "etcd": plain_etcd}


class Meter:
    """Time and processor time since its creation."""

    def __init__(self) -> None:
        self._began, self._used = time.monotonic(), time.process_time()

    def report(self, name: str, count: int) -> None:
        """Print the cost of each of some writes."""
        took_s, used_s = time.monotonic() - self._began, time.process_time() - self._used
        costs = f"{count / took_s:,.0f} a second, {1000 * used_s / count:.2f} ms of processor time"
        print(f"{name}: {count:,} writes in {took_s:.1f} s, {costs} each", flush=True)


def measure_plain(node: StoreNode[Any]) -> None:
    """Write with as many clients as the load has."""

    def send(run: int) -> None:
        write = PLAIN[node.settings.kind](node)
        for number in range(PLAIN_WRITES // CLIENTS_PER_NODE):
            write(key := make_key(run, number), text_of(key))

    meter = Meter()
    LIVE.together([partial(send, run) for run in range(CLIENTS_PER_NODE)])
    meter.report("plain driver", PLAIN_WRITES)


def main() -> None:
    """Measure the plain driver, and then a trial that pauses a follower for a moment."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("description")
    parser.add_argument("--writes", type=int, default=10_000)
    arguments = parser.parse_args()

    with start_target(Compose(arguments.description)) as system:
        assert isinstance(system, ComposeSystem)
        cluster = cluster_of(system)
        (store,) = system.data.stores
        leader = cluster.leader()
        with store.connection(leader) as driver:
            assert isinstance(driver, Driver)
            measure_plain(driver.node)

        follower = max(store.nodes.keys() - {leader})
        with with_workload(cluster):
            with cluster.trial(Step(Pause(follower), for_s=4)) as trial:
                trial.watch(6)
                (workload,) = cluster._workloads.current or ()
                written = workload.keys.acknowledged  # type: ignore[attr-defined]  # the usual one
                before, meter = len(written), Meter()
                while len(written) < before + arguments.writes:
                    trial.watch(1)
                meter.report("recorded", len(written) - before)
                meter = Meter()
            trial.expect_recovered()
            meter.report("read back and judged", len(written))
    print(f"peak memory: {resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024} MB")


if __name__ == "__main__":
    main()
