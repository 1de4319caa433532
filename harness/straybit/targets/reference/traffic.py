"""Generate traffic on the link that a trial targets, and judge the answers that clients get."""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterable, Iterator
from functools import partial
from typing import Protocol

from straybit.target import Answer
from straybit.targets.reference.cluster import Cluster
from straybit.targets.reference.service_names import names_of_kind
from straybit.workload.checked_client import LedgerClient
from straybit.workload.ledger import Ledger
from straybit.workload.s3_clients import DEFAULT_CHECKSUM, Reply
from straybit_faults.flip import Link
from straybit_nodes.storage.errors import INTEGRITY_CODES
from straybit_nodes.storage.placement import holders
from straybit_nodes.topology import CLIENT, ServiceKind

BUCKET = "straybit-trial"
"""Trials use a separate bucket, because they may run at the same time as a workload."""
OBJECT_BYTES = 512
"""Size of the objects that a trial writes, in bytes.

This size leaves enough bits to flip, and keeps a hexdump short.
"""
CLIENTS_PER_BALANCER = 3
"""Several clients are needed, because `bad-digest-alarm` ignores the worst client's rejections."""
UNPROCESSED_CODES = frozenset({"ServiceUnavailable", "SlowDown", "400"})
"""Error codes for requests that were not processed.

boto3 reports the code `400` if a node could not even parse the request.
"""
WRONG = {
    "wrong": "was answered with other bytes than were written",
    "lost": "was answered as if it were not there",
}
"""Descriptions of wrong answers that a client accepted, by the ledger's verdict."""


class Traffic(Protocol):
    """One kind of traffic; a test can provide its own."""

    def step(self) -> Iterable[Answer]:
        """Send a little traffic, and return the answers that its clients got."""

    def reread(self) -> Iterable[Answer]:
        """Read the written data back after the fault was removed."""


class GossipTraffic:
    """One gossip exchange per step on `link`, started through the caller's control port."""

    def __init__(self, cluster: Cluster, link: Link) -> None:
        self._control = cluster.control(link.caller)
        self._callee = link.callee

    def step(self) -> Iterable[Answer]:
        """Run one exchange.

        Return no answers, because gossip has no clients. Raises ControlError.
        """
        self._control.exchange(self._callee)
        return ()

    def reread(self) -> Iterable[Answer]:
        """Return no answers, because gossip writes no objects."""
        return ()


class S3Traffic:
    """Writes and reads new keys with unmodified boto3, using the given balancers in turn.

    `name` is the prefix of every key, and must be used only once in a cluster's life.
    The bodies do not depend on `name`, so a replay flips the same bit of the same body.
    The clients send `checksum`. Each `client` number has its own connections.
    """

    def __init__(
        self,
        cluster: Cluster,
        balancers: Iterable[str],
        *,
        name: str,
        checksum: str = DEFAULT_CHECKSUM,
        client: int = 0,
    ) -> None:
        self._ledger = Ledger(cluster.spec.seed)
        self._clients: dict[str, LedgerClient] = {}
        for balancer in balancers:
            connect = partial(cluster.s3, balancer, checksum=checksum)
            s3 = cluster.keep(f"trial:{balancer}:{checksum}:{client}", connect)
            self._clients[balancer] = LedgerClient(s3, self._ledger, bucket=BUCKET)
        self._balancer_cycle = itertools.cycle(self._clients)
        self._numbers = itertools.count()
        self._key_prefix = name
        first_client = next(iter(self._clients.values()))
        first_client.create_bucket()

    def step(self) -> Iterator[Answer]:
        """Write one object and read it."""
        return self._write_and_read(next(self._numbers))

    def step_via(self, coordinator: str, nodes: Collection[str]) -> Iterator[Answer]:
        """Write and read an object that balancers send to `coordinator`, one of `nodes`."""
        while True:
            number = next(self._numbers)
            first_choice = holders(nodes, BUCKET, f"{self._key_prefix}/{number}")[0]
            if first_choice == coordinator:
                return self._write_and_read(number)

    def _write_and_read(self, number: int) -> Iterator[Answer]:
        key = f"{self._key_prefix}/{number}"
        balancer = next(self._balancer_cycle)
        reply = self._clients[balancer].put(key, self._ledger.payload("", OBJECT_BYTES, number))
        yield self._answer("PUT", key, balancer, reply)
        yield self._read(key, balancer)

    def reread(self) -> Iterator[Answer]:
        """Read every key that was written, through every balancer."""
        for key in sorted(self._ledger.keys()):
            for balancer in self._clients:
                yield self._read(key, balancer)

    def _read(self, key: str, balancer: str) -> Answer:
        stored = self._clients[balancer].get(key)
        return self._answer("GET", key, balancer, stored.reply, stored.verdict)

    def _answer(
        self, method: str, key: str, balancer: str, reply: Reply, verdict: str = ""
    ) -> Answer:
        is_lost = reply.is_lost or reply.code in UNPROCESSED_CODES
        # Avoid reporting an error twice: nodes log failed checksums, and the ledger judges a 404.
        is_explained = reply.code in INTEGRITY_CODES or (reply.status == 404 and verdict)
        return Answer(
            request=f"{method} /{BUCKET}/{key}",
            wrong=WRONG.get(verdict, ""),
            noticed_by="" if is_lost or is_explained else reply.refusal,
            lost=is_lost,
            link=str(Link(CLIENT, balancer)),
        )


class CustomerTraffic:
    """Traffic from several clients through several balancers, for comparing the balancers.

    Uses the balancers in the region of `balancer`, or all balancers if that region has only one.
    `name` is the key prefix, as in `S3Traffic`.
    Each step uses the next client and the next storage node,
    so that a few steps use every link of a balancer.
    """

    def __init__(self, cluster: Cluster, balancer: str, *, name: str, checksum: str) -> None:
        self._cluster = cluster
        topology = cluster.topology
        region = topology.service(balancer).region
        balancers = [
            other for other in cluster.endpoints() if topology.service(other).region == region
        ]
        if len(balancers) <= 1:
            balancers = list(cluster.endpoints())

        self._steps = itertools.count()
        self._clients: dict[str, list[S3Traffic]] = {}
        for other in balancers:
            self._clients[other] = []
            for number in range(CLIENTS_PER_BALANCER):
                prefix = f"{name}/{other}/{number}"
                client = S3Traffic(cluster, [other], name=prefix, checksum=checksum, client=number)
                self._clients[other].append(client)

    def step(self) -> Iterator[Answer]:
        """Write one object through each balancer that was not taken out, and read it."""
        step = next(self._steps)
        for balancer, clients in self._clients.items():
            if balancer not in self._cluster.endpoints():
                continue
            links = self._cluster.topology.links(balancer)
            storage_nodes = [link.callee for link in links if link.wire == "http1"]
            client = clients[step % len(clients)]
            coordinator = storage_nodes[step % len(storage_nodes)]
            yield from client.step_via(coordinator, storage_nodes)

    def reread(self) -> Iterator[Answer]:
        """Read every key that was written."""
        for client in itertools.chain(*self._clients.values()):
            yield from client.reread()


def traffic_for(
    cluster: Cluster, link: Link, *, name: str, checksum: str = DEFAULT_CHECKSUM
) -> Traffic:
    """Return traffic that sends messages over `link`. Its S3 clients send `checksum`."""
    services = {service.name: service for service in cluster.topology.services()}
    callee = services[link.callee]
    caller = services.get(link.caller)  # None for a client
    if caller is not None and ServiceKind.STORAGE not in (caller.kind, callee.kind):
        return GossipTraffic(cluster, link)

    if caller is not None and caller.kind is ServiceKind.BALANCER:
        balancers = [caller.name]
    elif callee.kind is ServiceKind.BALANCER:
        balancers = [callee.name]
    else:
        balancers = names_of_kind(cluster.topology, ServiceKind.BALANCER, callee.region)
    return S3Traffic(cluster, balancers, name=name, checksum=checksum)
