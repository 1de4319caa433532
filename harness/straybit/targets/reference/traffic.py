"""Generate traffic on the link that a trial targets, and judge the answers that clients get."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from functools import partial

from straybit.chaos.workload.balancer_uploads import BalancerUploads
from straybit.chaos.workload.s3_clients import CHECKSUMS, DEFAULT_CHECKSUM
from straybit.chaos.workload.upload_traffic import UploadTraffic
from straybit.chaos.workload.uploads import Traffic, Uploads
from straybit.target import Answer
from straybit.targets.reference.cluster import ReferenceCluster
from straybit.targets.reference.service_names import names_of_kind
from straybit_faults.flip import Flip, Link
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
            connect = partial(cluster.harness_client, balancer, CHECKSUMS[checksum])
            s3 = cluster.keep(f"trial:{balancer}:{checksum}:{client}", connect)
            clients[str(Link(CLIENT, balancer))] = s3
        super().__init__(clients, BUCKET, prefix=name, seed=cluster.spec.seed)
        first_client = next(iter(clients.values()))
        first_client.create_bucket(BUCKET)


class CustomerTraffic(UploadTraffic):
    """Traffic from several clients through several balancers, for comparing the balancers.

    Uses the balancers in the regions of the `faulty` ones, or all balancers if that is only one.
    `name` is the key prefix, as in `S3Traffic`.
    The first step delivers the `flips`. Each step then uses the next client of every balancer.
    """

    def __init__(
        self,
        cluster: ReferenceCluster,
        faulty: Collection[str],
        *,
        flips: Collection[Flip],
        name: str,
        checksum: str,
    ) -> None:
        super().__init__()
        self._cluster = cluster
        region_of = {other: cluster.topology.service(other).region for other in cluster.endpoints()}
        regions = {region_of[balancer] for balancer in faulty}
        balancers = [other for other, region in region_of.items() if region in regions]
        if len(balancers) <= 1:
            balancers = list(region_of)

        for other in balancers:
            self._clients[other] = []
            for number in range(CLIENTS_PER_BALANCER):
                prefix = f"{name}/{other}/{number}"
                client = S3Traffic(cluster, [other], name=prefix, checksum=checksum, client=number)
                self._clients[other].append(client)
        self._faulty = {balancer: self._aim_at(balancer, flips) for balancer in faulty}

    def _aim_at(self, balancer: str, flips: Collection[Flip]) -> BalancerUploads:
        links = self._cluster.topology.balancer_links()[balancer]
        nodes = [Link.parse(link).callee for link in links]
        # All from one client, which the alarm ignores, so that they do not inflate a low rate.
        return BalancerUploads(
            self._clients[balancer][0],
            [flip for flip in flips if flip.link.caller == balancer],
            server_of=lambda key: nodes.index(holders(nodes, BUCKET, key)[0]),
        )

    def _step_through(self, endpoint: str, number: int) -> Iterable[Answer]:
        if endpoint not in self._cluster.endpoints():  # it was taken out
            return ()
        if number == 0 and endpoint in self._faulty:
            return self._faulty[endpoint].step()
        return self._clients[endpoint][number % CLIENTS_PER_BALANCER].step()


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
