"""What `init` has found out about an application, and how its services group. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property

from straybit.backends.containers.containers import service_of
from straybit.chaos.history.survey import StoreSurvey
from straybit.engine.capture.messages import CapturedMessage
from straybit.stores.capabilities import CacheSign
from straybit.stores.facts import FailoverMode, KnownStore, StoreRole
from straybit.stores.roles import RoleMatch, has_process
from straybit.stores.settings import StoreSettings
from straybit.targets.compose.description.description import Description, S3Settings
from straybit.targets.compose.description.sites import Site
from straybit.targets.compose.drafting.data_places import DataPlace
from straybit.targets.compose.evidence.original_data import OriginalData
from straybit.targets.compose.network.traffic import TEST, link_ends

ROUTINE_S = 3.0
"""How long messages must keep coming to count as routine.

Those that were sent for a shorter time, such as those of a join, may never come again.
"""


@dataclass(frozen=True)
class TriedCommand:
    """A shell command that `init` has tried for the description, and its `error`, if it failed."""

    text: str
    error: str = ""


@dataclass(frozen=True)
class TriedEndpoint:
    """The settings that `init` has tried for an S3 endpoint.

    If there is an `error`, the access key and the secret key are blanks.
    """

    settings: S3Settings
    error: str = ""


@dataclass(frozen=True, kw_only=True)
class SuggestedBackup:
    """The commands that `init` suggests to back up and restore a store, or why there are none."""

    backup: str | Mapping[str, str] = ""
    restore_files: str | Mapping[str, str] = ""
    restore: str | Mapping[str, str] = ""
    user: str = ""
    """The user who runs the commands, unless that is root."""
    why_none: str = ""


UNTRIED_BACKUP = SuggestedBackup(why_none="straybit has not reached it with a driver")


@dataclass(frozen=True)
class TriedStore:
    """The driver settings that `init` has tried on a store, and its findings about that store.

    `error` says why the settings do not work, if they do not. `is_rejected` means that the login
    was refused.
    """

    settings: StoreSettings
    error: str = ""
    is_rejected: bool = False
    regression: str = ""
    """What works in the original store, but not in its restarted copy.

    The driver's settings are then not to blame.
    """
    has_leader: bool = False
    candidates: int = 0
    """How many of the store's nodes may become the leader."""
    is_unsupported: bool = False
    """Whether a server needs something that the driver lacks."""
    why_no_copy_test: str = ""
    """Why no test can make one of the store's nodes resync all its data, if none can."""
    is_forming: bool = False
    """Whether a server has answered that its cluster is not ready."""
    survey: StoreSurvey | None = None
    backup: SuggestedBackup = UNTRIED_BACKUP
    cache_sign: CacheSign | None = None
    fronts: Sequence[str] = ()
    """The services besides the store's nodes that speak its protocol, such as poolers."""
    unused_proxies: Sequence[str] = ()
    """A sentence for each of the `fronts` that gets no writes."""

    @property
    def is_cache(self) -> bool:
        """Whether a store is only a cache, as the description says or `init` has found."""
        return self.settings.cache or bool(self.cache_sign and self.cache_sign.is_certain)


@dataclass(frozen=True)
class TriedCaller:
    """How tests can tell whether a service works, as `init` has found by trying probes on it.

    It becomes the service's `CallerSettings`. In `requests`, each store goes by its first node.
    """

    requests: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    pages: Sequence[str] = ()
    ports: Sequence[int] = ()
    has_healthcheck: bool = False
    is_optional: bool = False
    address: str = ""
    """The URL at which the visitor reaches the service, if it publishes a port for HTTP."""
    unchecked: Sequence[str] = ()
    """The stores that the service may use, and that are not in `requests`."""
    why_unchecked: str = ""
    """Why those stores are unchecked, if there is a special reason."""
    unreached_sites: Sequence[Site] = ()
    """For a proxy, a route to each service that has answered none of its `pages`."""

    @property
    def is_checked(self) -> bool:
        """Whether a probe can show that a service works, and not just that its container runs."""
        return not self.is_optional and bool(self.requests or self.ports or self.has_healthcheck)


@dataclass(frozen=True)
class SeenCluster:
    """Services that `init` has seen working together, such as the nodes of one store.

    If they run a known `store`, `roles` has the role of each.
    """

    services: tuple[str, ...]
    store: KnownStore | None = None
    roles: Mapping[str, StoreRole] = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class SeenApplication:
    """All that `straybit init` has learned by watching an application and trying commands on it."""

    description: Description
    """What the application's description already has."""
    services: Collection[str]
    """All services of the compose file."""
    images: Mapping[str, str]
    """The image of each running service."""
    nodes: Sequence[str]
    links: Mapping[str, str]
    """The protocol of each link in use."""
    messages: Sequence[CapturedMessage] = ()
    known: Sequence[SeenCluster] = ()
    commands: Mapping[str, Mapping[str, TriedCommand]] = field(default_factory=dict)
    """The commands of known stores, by key and service."""
    stores: Sequence[TriedStore] = ()
    callers: Mapping[str, TriedCaller] = field(default_factory=dict)
    """The services that are no stores, and do not stand in front of one."""
    callees: Collection[str] = ()
    """The services that another one has called, or names in a setting."""
    ports: Mapping[str, Collection[int]] | None = None
    """The TCP ports on which each service listens, if that is known."""
    with_policy: Collection[str] = ()
    """The services that have a `restart` policy."""
    s3: Mapping[str, TriedEndpoint] = field(default_factory=dict)
    with_healthcheck: Collection[str] = ()
    """The services whose `healthcheck` has passed."""
    unkillable: Mapping[str, str] = field(default_factory=dict)
    """The services that must not be killed, each with the reason."""
    with_volumes: Sequence[str] = ()
    holders: Sequence[str] = ()
    """The nodes whose volumes get the workload's data."""
    why_no_rot: Mapping[str, str] = field(default_factory=dict)
    """The services with data that no fault of a disk can reach, and why."""
    unmounted: Sequence[tuple[str, str]] = ()
    """Each container with data outside all mounts, and that folder."""
    processes: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The command lines in each container."""
    failed: Collection[str] = ()
    """The containers that have exited with an error."""
    backed_up: Collection[str] = ()
    """The stores, groups and services that the description names under `backups`."""
    backup_jobs: Sequence[str] = ()
    """The services that look as if they took backups, also those with a profile."""
    data_places: Sequence[DataPlace] = ()
    """The places where the copy keeps data, first those that `down` and `up` lose."""
    gaps: Sequence[str] = ()
    """A sentence for each service or piece of data that the copy lacks."""
    idle_services: Sequence[str] = ()
    """The services that were left out of the copy, and whose absence cannot affect tests."""
    risks: Sequence[str] = ()
    """Those of the `gaps` that are defects of the application."""
    written_images: Mapping[str, str] = field(default_factory=dict)
    """The `image` of each service that the compose file does not build."""
    original: OriginalData = field(default_factory=OriginalData)
    """The user's own containers, as opposed to those of the copy."""
    start_s: float = 0.0
    """How long the copy took to start, or 0 without a copy."""

    @cached_property
    def calls(self) -> list[tuple[str, str]]:
        """The calling and the called service of each link that `init` has seen in use."""
        return calls_in(self.links)

    @cached_property
    def balancer(self) -> str | None:
        """The service that balances S3 requests across the servers behind it, if there is one."""
        return find_balancer(self.s3, self.links, self.images)

    @cached_property
    def clusters(self) -> list[SeenCluster]:
        """The groups of services that `init` drafts tests for: known stores, and other peers.

        The largest come first. A coordinator such as etcd, through which another store elects its
        leader, comes last.
        """
        taken = {self.balancer, *(name for cluster in self.known for name in cluster.services)}
        calls = (call for call in self.calls if taken.isdisjoint(call))
        peer_calls = [call for call in calls if self._are_peers(*call)]
        peers = {service for call in peer_calls for service in call}
        clusters = [*self.known, *map(SeenCluster, connected_sets(peers, peer_calls))]
        by_size = sorted(clusters, key=lambda cluster: -len(self.nodes_of(cluster.services)))
        return sorted(by_size, key=self.is_coordinator)

    def _are_peers(self, caller: str, callee: str) -> bool:
        """Return whether a service and one that it calls are peers, like two nodes of one store.

        Peers call each other. Services with the same image are peers too if they listen on the same
        port, or if both listen and their link is not HTTP. The image alone is not enough, since a
        worker often has that of its API.
        """
        if (callee, caller) in self.calls:
            return True
        if self.images[caller] != self.images[callee]:
            return False
        if self.ports is None:
            return True
        own, others = set(self.ports.get(caller, ())), self.ports.get(callee, ())
        wires = {wire for link, wire in self.links.items() if link_ends(link) == (caller, callee)}
        return not own.isdisjoint(others) or (bool(own) and "http1" not in wires)

    @property
    def drafted_callers(self) -> dict[str, TriedCaller]:
        """The services that the drafted description lists as `callers`.

        A service that nothing can probe and that has no restart policy is left out, since it may be
        a slow one-off job.
        """
        return {
            name: one
            for name, one in self.callers.items()
            if one.is_checked or one.is_optional or name in self.with_policy
        }

    @property
    def checked_callers(self) -> list[str]:
        """The callers that have a probe, so that tests can tell whether they have recovered.

        The probe may come from the user's description or from `init`.
        """
        own = (name for name, one in self.description.callers.items() if not one.optional)
        return [*own, *(name for name, one in self.callers.items() if one.is_checked)]

    @property
    def with_lasting_files(self) -> set[str]:
        """The services that have a volume, or data that survives `docker compose down`.

        A volume also counts if its service has not written to it yet.
        """
        places = (place.service for place in self.data_places if place.survives)
        return {*self.with_volumes, *places}

    @property
    def ways_in(self) -> list[str]:
        """The callers that listen on a port, so that a test could write data through them."""
        return [name for name in self.checked_callers if (self.ports or {}).get(name)]

    def queues(self) -> Iterator[tuple[str, SeenCluster]]:
        """Yield each worker, meaning a caller that listens on no port, with each store it uses."""
        for worker in self.checked_callers:
            is_server = worker in self.ways_in
            for cluster in () if is_server else self.known:
                if any((worker, service) in self.calls for service in cluster.services):
                    yield worker, cluster

    def tried_store(self, cluster: SeenCluster) -> TriedStore | None:
        """Return what `init` has learned by trying a store's driver, if it has tried one."""
        return next((one for one in self.stores if one.settings.nodes[0] in cluster.services), None)

    def failover_of(self, cluster: SeenCluster) -> FailoverMode | None:
        """Return how a store is meant to replace a failed leader, or None if that is unknown.

        It is unknown if the store's driver has failed.
        """
        tried = self.tried_store(cluster)
        if cluster.store is None or (tried and (tried.error or tried.candidates < 2)):
            return None
        has_commands = not self.description.write.keys().isdisjoint(cluster.services)
        has_leader_command = not self.description.leader.keys().isdisjoint(cluster.services)
        if not (tried or (has_commands and has_leader_command)):
            return None
        has_leader = tried.has_leader if tried else True
        lines = [line for service in cluster.services for line in self.processes.get(service, ())]
        voters = [service for service, role in cluster.roles.items() if role.files or role.has_vote]
        for mode in cluster.store.failovers:
            has_voters = len(self.nodes_of(voters)) >= mode.min_voters
            if has_voters and mode.has_leader == has_leader and has_process(mode.process, lines):
                return mode
        return None

    def coordinators_of(self, cluster: SeenCluster) -> list[SeenCluster]:
        """Return the coordinators, such as etcd, that a store uses to elect its leader."""
        failover = self.failover_of(cluster)
        if failover is None or not failover.lease_s:
            return []
        callees = {callee for caller, callee in self.calls if caller in cluster.services}
        able = (other for other in self.known if other.store and other.store.can_coordinate)
        return [other for other in able if not callees.isdisjoint(other.services)]

    def is_coordinator(self, cluster: SeenCluster) -> bool:
        """Return whether a store elects the leader of another one, as etcd does for Patroni."""
        return any(cluster in self.coordinators_of(other) for other in self.known)

    def with_callees(self, services: Iterable[str]) -> list[str]:
        """Return the given services, and all services that they call, directly or not."""
        reached = set(services)
        while further := {callee for caller, callee in self.calls if caller in reached} - reached:
            reached |= further
        return sorted(reached)

    def nodes_of(self, services: Collection[str]) -> list[str]:
        """Return the names of the given services' nodes, one for each of their containers."""
        return sorted(node for node in self.nodes if service_of(node) in services)

    def messages_within(self, cluster: SeenCluster) -> list[CapturedMessage]:
        """Return the network messages that `init` has captured within a group of services."""
        services = set(cluster.services)
        return [message for message in self.messages if services >= set(link_ends(message.link))]

    def only_gossips(self, cluster: SeenCluster) -> bool:
        """Return whether a group of nodes keep sending each other UDP datagrams, but no TCP."""
        messages = self.messages_within(cluster)
        times_on_tcp = [message.at for message in messages if message.udp_port is None]
        has_datagrams = len(times_on_tcp) < len(messages)
        span_s = max(times_on_tcp, default=0.0) - min(times_on_tcp, default=0.0)
        return has_datagrams and span_s < ROUTINE_S

    def stores_objects(self, cluster: SeenCluster) -> bool:
        """Return whether a given group of services stores the workload's S3 uploads."""
        if cluster.store is not None and cluster.store.s3_keys is None:
            return False
        behind = {callee for caller, callee in self.calls if caller in self.s3}
        return not {*self.s3, *behind}.isdisjoint(cluster.services)


def calls_in(links: Iterable[str]) -> list[tuple[str, str]]:
    """Return the calling and the called service of each of the given links between services."""
    return sorted({ends for ends in map(link_ends, links) if TEST not in ends})


def find_balancer(
    candidates: Collection[str], links: Mapping[str, str], images: Mapping[str, str]
) -> str | None:
    """Return the service among `candidates` that acts as an HTTP load balancer, or None.

    That is one that sends HTTP to a service with another image, which never calls it back.
    """
    calls = calls_in(links)
    for link, wire in sorted(links.items()):
        caller, callee = link_ends(link)
        is_one_way = caller in candidates and (callee, caller) not in calls
        if is_one_way and wire == "http1" and images[caller] != images.get(callee):
            return caller
    return None


def known_clusters(matches: Mapping[str, RoleMatch], links: Iterable[str]) -> list[SeenCluster]:
    """Group the services that run the same kind of store into separate stores, by who calls whom.

    Two servers that never talk, such as a cache and a queue, are separate stores.
    """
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
    """Split services into groups that are connected by calls, given pairs of caller and callee."""
    set_of = {service: {service} for service in services}
    for caller, callee in calls:
        joined = set_of[caller] | set_of[callee]
        set_of |= dict.fromkeys(joined, joined)
    return sorted({tuple(sorted(members)) for members in set_of.values()})
