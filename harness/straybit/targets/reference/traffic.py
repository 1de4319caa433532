"""Traffic over the link on which a trial changes a message,
and the answers that its clients get.
"""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterable, Iterator
from functools import partial
from typing import Protocol

from straybit.target import Answer
from straybit.targets.reference.cluster import Cluster
from straybit.workload.checked_client import LedgerClient
from straybit.workload.ledger import Ledger
from straybit.workload.s3_clients import DEFAULT_CHECKSUM, Reply
from straybit_faults.flip import Link
from straybit_nodes.storage.errors import INTEGRITY_CODES
from straybit_nodes.storage.placement import holders
from straybit_nodes.topology import CLIENT, ServiceKind

BUCKET = "straybit-trial"
"""A bucket of its own, because a trial may run beside a workload."""
SIZE = 512
"""Size of the objects that a trial writes, in bytes:
enough bits to flip, and still short as a hexdump.
"""
CLIENTS_PER_BALANCER = 3
"""`bad-digest-alarm` ignores the rejections of the worst client, so it needs more than one."""
NO_ANSWER = frozenset({"ServiceUnavailable", "SlowDown", "400"})
"""Codes of replies that are no answer to the request. boto3 returns `400`
if a node could not even read it.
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
        """Read again what was written, after the fault was removed."""


class GossipTraffic:
    """Gossip exchanges from `caller` to `callee`, one per step,
    started through the caller's control port.
    """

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
    """Writes and reads of new keys through the given balancers in turn, with unmodified boto3.

    `name` is the prefix of every key, and must be used only once in a cluster's life.
    The written bytes do not
    depend on it, so a replay on another cluster flips the same bit of the same body.
    The clients send `checksum`. Traffic with another `client` number uses other connections.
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
        self._turns = itertools.cycle(self._clients)
        self._numbers = itertools.count()
        self._name = name
        next(iter(self._clients.values())).create_bucket()

    def step(self) -> Iterator[Answer]:
        """Write one object and read it."""
        return self._write_and_read(next(self._numbers))

    def step_via(self, coordinator: str, nodes: Collection[str]) -> Iterator[Answer]:
        """Write and read an object with a key for
        which balancers ask `coordinator` before the other `nodes`.
        """
        fitting = (
            n
            for n in self._numbers
            if holders(nodes, BUCKET, f"{self._name}/{n}")[0] == coordinator
        )
        return self._write_and_read(next(fitting))

    def _write_and_read(self, number: int) -> Iterator[Answer]:
        key = f"{self._name}/{number}"
        balancer = next(self._turns)
        reply = self._clients[balancer].put(key, self._ledger.payload("", SIZE, number))
        yield self._answer("PUT", key, balancer, reply)
        yield self._read(key, balancer)

    def reread(self) -> Iterator[Answer]:
        """Read every key that was written, through every balancer."""
        yield from (
            self._read(key, balancer)
            for key in sorted(self._ledger.keys())
            for balancer in self._clients
        )

    def _read(self, key: str, balancer: str) -> Answer:
        found = self._clients[balancer].get(key)
        return self._answer("GET", key, balancer, found.reply, found.verdict)

    def _answer(
        self, method: str, key: str, balancer: str, reply: Reply, verdict: str = ""
    ) -> Answer:
        is_lost = reply.is_lost or reply.code in NO_ANSWER
        is_explained = reply.code in INTEGRITY_CODES or (
            reply.status == 404 and verdict
        )  # by a node, or by the ledger
        return Answer(
            request=f"{method} /{BUCKET}/{key}",
            wrong=WRONG.get(verdict, ""),
            noticed_by="" if is_lost or is_explained else reply.refusal,
            lost=is_lost,
            link=str(Link(CLIENT, balancer)),
        )


class CustomerTraffic:
    """Writes and reads of several clients through `balancer` and others,
    so that the balancers can be compared.

    The others are those of its region, or all if it is alone there. `name` is as for `S3Traffic`.
    Each step uses the next client and the next storage node,
    so that a few steps use every link of a balancer.
    """

    def __init__(self, cluster: Cluster, balancer: str, *, name: str, checksum: str) -> None:
        self._cluster = cluster
        topology = cluster.topology
        region = topology.service(balancer).region
        near = [other for other in cluster.endpoints() if topology.service(other).region == region]
        self._steps = itertools.count()
        self._clients: dict[str, list[S3Traffic]] = {}
        for other in near if len(near) > 1 else cluster.endpoints():
            self._clients[other] = [
                S3Traffic(
                    cluster,
                    [other],
                    name=f"{name}/{other}/{number}",
                    checksum=checksum,
                    client=number,
                )
                for number in range(CLIENTS_PER_BALANCER)
            ]

    def step(self) -> Iterator[Answer]:
        """Write one object through each balancer that was not taken out, and read it."""
        step = next(self._steps)
        for balancer, clients in self._clients.items():
            if balancer in self._cluster.endpoints():
                nodes = [
                    link.callee
                    for link in self._cluster.topology.links(balancer)
                    if link.wire == "http1"
                ]
                yield from clients[step % len(clients)].step_via(nodes[step % len(nodes)], nodes)

    def reread(self) -> Iterator[Answer]:
        """Read every key that was written."""
        for client in itertools.chain(*self._clients.values()):
            yield from client.reread()


def traffic_for(
    cluster: Cluster, link: Link, *, name: str, checksum: str = DEFAULT_CHECKSUM
) -> Traffic:
    """Return traffic that sends messages over `link`. Its S3 clients send `checksum`."""
    services = {service.name: service for service in cluster.topology.services()}
    caller, callee = services.get(link.caller), services[link.callee]
    if (
        caller is not None
        and caller.kind is not ServiceKind.STORAGE
        and callee.kind is not ServiceKind.STORAGE
    ):
        return GossipTraffic(cluster, link)
    hit = next(
        (s.name for s in (caller, callee) if s is not None and s.kind is ServiceKind.BALANCER), None
    )
    near = [
        s.name
        for s in services.values()
        if s.kind is ServiceKind.BALANCER and s.region == callee.region
    ]
    return S3Traffic(cluster, [hit] if hit else near, name=name, checksum=checksum)
