"""The parts that a target supplies for a cluster, and the protocol of fault values."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import Any, Protocol, runtime_checkable

from straybit.backends.clock import LIVE
from straybit.backends.services import Machines
from straybit.chaos.backups import Backups
from straybit.chaos.disks import Disks
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.faults.fault import Fault
from straybit.chaos.instruments import InstrumentedSystem, Tracer
from straybit.chaos.maintenance import Maintenance
from straybit.chaos.network import ClusterNetwork
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.leader import find_follower, find_leader
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.endpoints import S3Endpoints
from straybit.chaos.workload.pacer import WorkloadClock
from straybit.chaos.workload.s3_clients import Mode, S3Route
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives


class S3Service(Protocol):
    """The addresses of a target's services that speak S3.

    Methods raise ValueError for the name of any other service.
    """

    def endpoint(self, service: str, /) -> str:
        """Return the URL at which a client reaches an S3 service through straybit's proxy."""

    def endpoints(self) -> dict[str, str]:
        """Return the URL of each S3 service that is in use."""

    def routes(self, mode: Mode) -> Mapping[str, S3Route]:
        """Return the connection settings for each S3 service, to suit a client's checksum mode."""


class NodeCommands:
    """The interface for running commands in a target's nodes, and for reaching their ports.

    By default, both are unsupported. A target overrides what it can do.
    """

    leader_advice = "only a compose file can say which node is the leader"

    def run(self, node: str, command: str | Sequence[str], timeout_s: float) -> str:
        """Run a command in a node, and return its output. Raises BackendError."""
        raise UnsupportedError("cluster.exec is for the containers of a compose file")

    def address(self, node: str, port: int) -> tuple[str, int]:
        """Return a host and a port through which this machine reaches a node's port."""
        raise UnsupportedError("cluster.address is for the containers of a compose file")


@dataclass(eq=False)
class Site:
    """The parts of a running target that faults act on, such as its machines and network.

    A part that it lacks raises UnsupportedError when it is used.
    """

    machines: Machines
    network: ClusterNetwork
    groups: Mapping[str, Collection[str]]
    _: KW_ONLY
    nodes: Callable[[], Collection[str]] = tuple
    """Returns the names of all services."""
    described_nodes: Callable[[], Collection[str]] = tuple
    """Returns the services that a description covers, without helper services."""
    clock: WorkloadClock = LIVE
    system: InstrumentedSystem | None = None
    """The system that trials drive and observe.

    Without it, faults work, but nothing judges them.
    """
    disks: Disks = field(default_factory=Disks)
    maintenance: Maintenance = field(default_factory=Maintenance)
    backups: Backups = field(default_factory=Backups)
    commands: NodeCommands = field(default_factory=NodeCommands)
    tracer: Tracer | None = None

    s3: S3Service = field(default_factory=S3Endpoints)
    balancer_links: Callable[[], Mapping[str, Collection[str]]] = dict
    """Returns the HTTP links on which each load balancer forwards requests."""
    stores: Callable[[], Sequence[Store]] = tuple
    """Returns the stores of the target."""
    admit: Callable[[Store], None] = lambda _: None
    """Raises TargetError if the workload cannot use a store of the user's."""
    learn_application: Callable[[Store], None] | None = None
    """Tries out a user's client that writes through a whole application. Raises TargetError."""
    retire_topics: Callable[[], None] = lambda: None
    """Lets the next test have new topics in all brokers."""
    keep_data: Callable[[], None] = lambda: None
    """Keeps the drivers' data in the stores after the run, as evidence of a failure."""

    instance_of: Callable[[str], str] = lambda _: ""
    """Returns an id of a service that changes when the test replaces it, as for an upgrade."""
    require_stoppable: Callable[[str], None] = lambda _: None
    """Raises FlipIdError if stopping a service would destroy something."""
    require_described: Callable[[Iterable[str]], None] = lambda _: None
    """Raises UndescribedError if the description of one of these services or groups has a blank."""
    start_rank: Callable[[str], Sequence[int]] = lambda _: ()
    """Returns the key by which services are sorted when several start again."""
    probe_node: Callable[[str], str] = lambda _: ""
    """Returns the health probe's failure for a stopped service at once; "" without a probe."""
    check_replacements: Callable[[WorkloadSet | None], None] = lambda _: None
    """Raises TrialFailed if a container replaced outside any trial harmed the last workload."""

    receipts: list[Any] = field(default_factory=list)
    """The `HostReceipt` of each fault of a host so far."""

    def members(self, name: str) -> list[str]:
        """Return the services that a name stands for: one service, or the members of a group.

        Raises FlipIdError for any other name.
        """
        nodes = self.nodes()
        if name in nodes:
            return [name]
        if name in self.groups:
            return list(self.groups[name])
        suggestion = suggest_alternatives(name, nodes, "there are")
        raise FlipIdError(f"there is no service {name!r}; {suggestion}")

    def single_nodes(self, names: str | Iterable[str]) -> list[str]:
        """Expand one or more names of services or groups to a sorted list of nodes.

        A service with replicas stands for each of them.
        """
        nodes: list[str] = []
        for name in [names] if isinstance(names, str) else names:
            nodes += self.groups.get(name) or self.members(name)
        return sorted(set(nodes))

    def store_with_leader(self, among: Collection[str] | None = None) -> Store:
        """Return the first of the cluster's stores in which straybit can tell which node leads.

        With `among`, one of those nodes must be able to lead it. Raises UnsupportedError.
        """
        for store in self.stores():
            if any(among is None or node in among for node in store.nodes_with(Kind.LEADER)):
                return store
        raise UnsupportedError(self.commands.leader_advice)

    def leader(self, among: Collection[str] | None = None, *, cut_off: Collection[str] = ()) -> str:
        """Return the leading node of the first store in the cluster that has a leader.

        Raises InvalidTrial if no node leads within the time limit.
        """
        store = self.store_with_leader(among)
        others = set() if among is None else store.nodes.keys() - set(among)
        return find_leader(store, self.clock, skip=others.union(cut_off))

    def follower(self, among: Collection[str] | None, *, cut_off: Collection[str]) -> str:
        """Return a follower in the first store that has a leader.

        Raises InvalidTrial and UnsupportedError.
        """
        store = self.store_with_leader(among)
        find_leader(store, self.clock, skip=cut_off)  # during an election, any node may win
        others = set() if among is None else store.nodes.keys() - set(among)
        return find_follower(store, self.clock, skip=others.union(cut_off))


@runtime_checkable
class FaultValue(Protocol):
    """A description of a fault, such as `Isolate("eu")`, that tests pass to `cluster.trial`.

    Any number of tests can share one.
    """

    def bind(self, site: Site) -> Fault | Sequence[Fault]:
        """Turn a test's description of a fault into objects that can apply it to this cluster.

        Raises FlipIdError if the fault is impossible there.
        """
