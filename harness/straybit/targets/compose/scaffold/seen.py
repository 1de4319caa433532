"""What `init` has found out about an application, and the clusters that follow from it; pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from straybit.backends.containers.containers import service_of
from straybit.engine.capture.messages import CapturedMessage
from straybit.targets.compose.description.hints import Hints, S3Hint
from straybit.targets.compose.network.traffic import TEST, link_ends
from straybit.targets.compose.scaffold.knowledge import KnownStore, RoleMatch, StoreRole
from straybit.targets.stores.settings import StoreSettings

ROUTINE_S = 3.0
"""Messages that were sent for a shorter time, such as those of a join, may never come again."""


@dataclass(frozen=True)
class TriedCommand:
    """A command, and why it does not work; `error` is empty if it does."""

    text: str
    error: str = ""


@dataclass(frozen=True)
class TriedEndpoint:
    """The settings of an S3 endpoint. If there is an `error`, its keys are blanks."""

    hint: S3Hint
    error: str = ""


@dataclass(frozen=True)
class TriedStore:
    """The settings of a driver, and why they do not work. `is_rejected` blames the login."""

    settings: StoreSettings
    error: str = ""
    is_rejected: bool = False
    has_leader: bool = False


@dataclass(frozen=True)
class SeenCluster:
    """Services that work together. If their `store` is known, each has one of its `roles`."""

    services: tuple[str, ...]
    store: KnownStore | None = None
    roles: Mapping[str, StoreRole] = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class SeenApplication:
    """What was seen of an application, and tried on it."""

    hints: Hints
    """What its description already has."""
    services: Collection[str]
    """All services of the compose file."""
    images: Mapping[str, str]
    """The image of each running service."""
    nodes: Sequence[str]
    links: Mapping[str, str]
    """The wire of each link in use."""
    messages: Sequence[CapturedMessage] = ()
    known: Sequence[SeenCluster] = ()
    commands: Mapping[str, Mapping[str, TriedCommand]] = field(default_factory=dict)
    """The commands of known stores, by key and service."""
    stores: Sequence[TriedStore] = ()
    s3: Mapping[str, TriedEndpoint] = field(default_factory=dict)
    with_healthcheck: Collection[str] = ()
    """The services whose `healthcheck` has passed."""
    unkillable: Mapping[str, str] = field(default_factory=dict)
    """The services that must not be killed, each with the reason."""
    with_volumes: Sequence[str] = ()
    holders: Sequence[str] = ()
    """The nodes whose volumes get the workload's data."""
    why_no_rot: str = ""
    """Why the volumes could not be restored, even with the user's permission."""

    @cached_property
    def calls(self) -> list[tuple[str, str]]:
        """The caller and the callee of each link between services."""
        return calls_in(self.links)

    @cached_property
    def balancer(self) -> str | None:
        """The S3 endpoint that forwards requests to other software, if there is one."""
        return find_balancer(self.s3, self.links, self.images)

    @cached_property
    def clusters(self) -> list[SeenCluster]:
        """The known stores, and the other services that talk as peers; the largest first."""
        taken = {self.balancer, *(name for cluster in self.known for name in cluster.services)}
        peer_calls = []
        for caller, callee in self.calls:
            are_peers = (callee, caller) in self.calls or self.images[caller] == self.images[callee]
            if are_peers and taken.isdisjoint((caller, callee)):
                peer_calls.append((caller, callee))
        peers = {service for call in peer_calls for service in call}
        clusters = [*self.known, *map(SeenCluster, connected_sets(peers, peer_calls))]
        return sorted(clusters, key=lambda cluster: -len(self.nodes_of(cluster.services)))

    def nodes_of(self, services: Collection[str]) -> list[str]:
        """Return the nodes of these services."""
        return sorted(node for node in self.nodes if service_of(node) in services)

    def messages_within(self, cluster: SeenCluster) -> list[CapturedMessage]:
        """Return the messages between the nodes of a cluster."""
        services = set(cluster.services)
        return [message for message in self.messages if services >= set(link_ends(message.link))]

    def only_gossips(self, cluster: SeenCluster) -> bool:
        """Return whether a cluster keeps sending datagrams, and nothing else."""
        messages = self.messages_within(cluster)
        times_on_tcp = [message.at for message in messages if message.udp_port is None]
        has_datagrams = len(times_on_tcp) < len(messages)
        span_s = max(times_on_tcp, default=0.0) - min(times_on_tcp, default=0.0)
        return has_datagrams and span_s < ROUTINE_S

    def stores_objects(self, cluster: SeenCluster) -> bool:
        """Return whether the uploads of the workload go to a cluster."""
        if cluster.store is not None and cluster.store.s3_keys is None:
            return False
        behind = {callee for caller, callee in self.calls if caller in self.s3}
        return not {*self.s3, *behind}.isdisjoint(cluster.services)


def calls_in(links: Iterable[str]) -> list[tuple[str, str]]:
    """Return the caller and the callee of each link between services."""
    return sorted({ends for ends in map(link_ends, links) if TEST not in ends})


def find_balancer(
    candidates: Collection[str], links: Mapping[str, str], images: Mapping[str, str]
) -> str | None:
    """Return a candidate that sends HTTP to other software, which never calls it back."""
    calls = calls_in(links)
    for link, wire in sorted(links.items()):
        caller, callee = link_ends(link)
        is_one_way = caller in candidates and (callee, caller) not in calls
        if is_one_way and wire == "http1" and images[caller] != images.get(callee):
            return caller
    return None


def known_clusters(matches: Mapping[str, RoleMatch], links: Iterable[str]) -> list[SeenCluster]:
    """Group the services of each store by who talks to whom: a cache is no replica of a queue."""
    calls = [
        (caller, callee)
        for caller, callee in calls_in(links)
        if {caller, callee} <= matches.keys() and matches[caller].store is matches[callee].store
    ]
    clusters = []
    for services in connected_sets(matches, calls):
        roles = {service: matches[service].role for service in services}
        clusters.append(SeenCluster(services, matches[services[0]].store, roles))
    return clusters


def connected_sets(
    services: Iterable[str], calls: Iterable[tuple[str, str]]
) -> list[tuple[str, ...]]:
    """Split services into the sets that these calls connect."""
    set_of = {service: {service} for service in services}
    for caller, callee in calls:
        joined = set_of[caller] | set_of[callee]
        set_of |= dict.fromkeys(joined, joined)
    return sorted({tuple(sorted(members)) for members in set_of.values()})
