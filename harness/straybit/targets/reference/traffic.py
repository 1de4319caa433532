"""Generate traffic on the link that a trial targets."""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterable, Iterator
from functools import partial

from straybit.chaos.workload.generators import (
    BalancerAim,
    Batches,
    KeySpace,
    small_objects,
    through_balancer,
)
from straybit.chaos.workload.s3_clients import CHECKSUMS, DEFAULT_CHECKSUM
from straybit.chaos.workload.traffic import GeneratedTraffic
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


def key_space(
    cluster: ReferenceCluster,
    balancers: Iterable[str],
    *,
    name: str,
    checksum: str = DEFAULT_CHECKSUM,
    client: int = 0,
) -> KeySpace:
    """Return new keys for unmodified boto3, which uses the given balancers in turn.

    `name` is the prefix of every key, and must be used only once in a cluster's life.
    The clients send `checksum`. Each `client` number has its own connections;
    the first one creates the bucket.
    """
    clients = {}
    for balancer in balancers:
        connect = partial(cluster.harness_client, balancer, CHECKSUMS[checksum])
        s3 = cluster.keep(f"trial:{balancer}:{checksum}:{client}", connect)
        clients[str(Link(CLIENT, balancer))] = s3
    space = KeySpace(clients, BUCKET, prefix=name, seed=cluster.spec.seed)
    if client == 0:
        clients[space.link].create_bucket(BUCKET)
    return space


def plan_customers(
    traffic: GeneratedTraffic,
    cluster: ReferenceCluster,
    faulty: Collection[str],
    *,
    flips: Collection[Flip],
    name: str,
    checksum: str,
) -> tuple[str, ...]:
    """Add several clients of several balancers, to compare those. Return what failed in rehearsal.

    The first step delivers the `flips`. Each step then uses the next client of every balancer.
    """
    rehearsals = []
    for balancer in _comparable_balancers(cluster, faulty):
        spaces = []
        for number in range(CLIENTS_PER_BALANCER):
            prefix = f"{name}/{balancer}/{number}"
            space = key_space(cluster, [balancer], name=prefix, checksum=checksum, client=number)
            spaces.append(traffic.add(space))
        turns: Iterator[Batches] = itertools.cycle(map(small_objects, spaces))
        if balancer in faulty:
            # All from one client, which the alarm ignores, so that they do not inflate a low rate.
            rehearsal, aimed = through_balancer(spaces[0], _aim_at(cluster, balancer, flips))
            rehearsals.append(rehearsal)
            turns = itertools.chain([aimed], itertools.islice(turns, 1, None))
        traffic.generators.append(_unless_taken_out(cluster, balancer, turns))
    traffic.has_unsent_kinds = True
    return tuple(filter(None, map(traffic.rehearse, rehearsals)))


def _comparable_balancers(cluster: ReferenceCluster, faulty: Collection[str]) -> list[str]:
    """Return the balancers in the regions of the faulty ones, or all if that is only one."""
    region_of = {other: cluster.topology.service(other).region for other in cluster.endpoints()}
    regions = {region_of[balancer] for balancer in faulty}
    balancers = [other for other, region in region_of.items() if region in regions]
    return balancers if len(balancers) > 1 else list(region_of)


def _aim_at(cluster: ReferenceCluster, balancer: str, flips: Collection[Flip]) -> BalancerAim:
    nodes = [Link.parse(link).callee for link in cluster.topology.balancer_links()[balancer]]
    return BalancerAim(
        [flip for flip in flips if flip.link.caller == balancer],
        server_of=lambda key: nodes.index(holders(nodes, BUCKET, key)[0]),
    )


def _unless_taken_out(
    cluster: ReferenceCluster, balancer: str, turns: Iterator[Batches]
) -> Batches:
    for batches in turns:
        yield next(batches) if balancer in cluster.endpoints() else []


def balancers_for(cluster: ReferenceCluster, link: Link) -> list[str]:
    """Return the balancers whose requests pass `link`; none if it carries gossip."""
    services = {service.name: service for service in cluster.topology.services()}
    callee = services[link.callee]
    caller = services.get(link.caller)  # None for a client
    if caller is not None and ServiceKind.STORAGE not in (caller.kind, callee.kind):
        return []
    if caller is not None and caller.kind is ServiceKind.BALANCER:
        return [caller.name]
    if callee.kind is ServiceKind.BALANCER:
        return [callee.name]
    return names_of_kind(cluster.topology, ServiceKind.BALANCER, callee.region)
