"""Generate traffic on the link that a trial targets, and judge the answers that clients get."""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterable, Iterator
from functools import partial

from straybit.target import Answer
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.service_names import names_of_kind
from straybit.workload.s3_clients import DEFAULT_CHECKSUM
from straybit.workload.uploads import Traffic, Uploads
from straybit_faults.flip import Link
from straybit_nodes.storage.placement import holders
from straybit_nodes.topology import CLIENT, ServiceKind

BUCKET = "straybit-trial"
"""Trials use a separate bucket, because they may run at the same time as a workload."""
CLIENTS_PER_BALANCER = 3
"""Several clients are needed, because `bad-digest-alarm` ignores the worst client's rejections."""


class GossipTraffic:
    """One gossip exchange per step on `link`, started through the caller's control port."""

    def __init__(self, cluster: ReferenceCluster, link: Link) -> None:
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


class S3Traffic(Uploads):
    """Writes and reads new keys with unmodified boto3, using the given balancers in turn.

    `name` is the prefix of every key, and must be used only once in a cluster's life.
    The clients send `checksum`. Each `client` number has its own connections.
    """

    def __init__(
        self,
        cluster: ReferenceCluster,
        balancers: Iterable[str],
        *,
        name: str,
        checksum: str = DEFAULT_CHECKSUM,
        client: int = 0,
    ) -> None:
        clients = {}
        for balancer in balancers:
            connect = partial(cluster.s3, balancer, checksum=checksum)
            s3 = cluster.keep(f"trial:{balancer}:{checksum}:{client}", connect)
            clients[str(Link(CLIENT, balancer))] = s3
        super().__init__(clients, BUCKET, prefix=name, seed=cluster.spec.seed)
        first_client = next(iter(clients.values()))
        first_client.create_bucket(BUCKET)

    def step_via(self, coordinator: str, nodes: Collection[str]) -> Iterator[Answer]:
        """Write and read an object that balancers send to `coordinator`, one of `nodes`."""
        while True:
            number = next(self._numbers)
            first_choice = holders(nodes, BUCKET, f"{self._prefix}/{number}")[0]
            if first_choice == coordinator:
                return self._write_and_read(number)


class CustomerTraffic:
    """Traffic from several clients through several balancers, for comparing the balancers.

    Uses the balancers in the region of `balancer`, or all balancers if that region has only one.
    `name` is the key prefix, as in `S3Traffic`.
    Each step uses the next client and the next storage node,
    so that a few steps use every link of a balancer.
    """

    def __init__(
        self, cluster: ReferenceCluster, balancer: str, *, name: str, checksum: str
    ) -> None:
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
    cluster: ReferenceCluster, link: Link, *, name: str, checksum: str = DEFAULT_CHECKSUM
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
