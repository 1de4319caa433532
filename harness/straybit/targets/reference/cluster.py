"""The interface to a running reference cluster, which is the same on every backend."""

from __future__ import annotations

import itertools
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Any, Protocol, Self, TypeVar

import msgspec

from straybit.backends import BackendError
from straybit.backends.clock import LIVE, Clock
from straybit.backends.observers import Follower, Observers
from straybit.backends.services import PROXY, Services
from straybit.backends.stalls import MAX_STALL_FRACTION, HostWatch
from straybit.backends.threads import DeferredSignals
from straybit.chaos.cluster import Cluster
from straybit.chaos.faults.host_faults import HostReceipt
from straybit.chaos.history.problems import Problem, sentences
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.network import ProxyPerLink, ResettingNetwork
from straybit.chaos.site import Site
from straybit.chaos.trial.trials import Trials
from straybit.chaos.workload.connections.s3 import object_store
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.probes import MAX_LOGGED_PROBES
from straybit.chaos.workload.recorder import OperationLog
from straybit.chaos.workload.s3_clients import CHECKSUMS, MODES, S3, Mode, S3Route
from straybit.environment import OwnBackend
from straybit.target import Exit
from straybit.targets.reference.beliefs import (
    Announcement,
    WrongValue,
)
from straybit.targets.reference.control import Control, ControlError, View
from straybit.targets.reference.inspector import (
    ViewInspector,
    error_messages,
    find_marks,
    find_not_running,
    without_errors,
)
from straybit.targets.reference.machines import ReferenceMachines
from straybit.targets.reference.object_rot import ModelDisks
from straybit.targets.reference.service_names import names_of_kind, service_names
from straybit_faults.client import ProxyError, ProxyServer
from straybit_faults.flip import Link
from straybit_nodes.gossip.messages import UP
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import CLIENT, Service, ServiceKind, Topology

MAX_CONTROL_CALLS = 8
"""Maximum number of concurrent control calls. More would not be faster on a few cores."""
OWN_BUCKET_PREFIX = "straybit-"
"""Name prefix of the buckets that trials and probes write to.

Their objects do not disturb other tests.
"""
WORKLOAD_BUCKET = f"{OWN_BUCKET_PREFIX}workload"


class Spec(msgspec.Struct, frozen=True, kw_only=True):
    """Everything that is needed to start a cluster.

    `ticks` turns the nodes' timers on. `keep` keeps their data after the cluster is closed.
    `keys` are the S3 access key and secret key.
    `slow_motion` is the factor by which `rules` were slowed; trials stretch their times to match.
    """

    topology: Topology
    defences: frozenset[str] = frozenset()
    rules: Rules = Rules()
    seed: int = 0
    ticks: bool = True
    keep: bool = False
    keys: tuple[str, str] = ("", "")
    slow_motion: int = 1


class Closeable(Protocol):
    """An object that is closed together with the cluster."""

    def close(self) -> None:
        """Release all resources."""


T = TypeVar("T")
C = TypeVar("C", bound=Closeable)


class OperatedSystem(InstrumentedSystem, ABC):
    """The part of a cluster's interface that needs probes, traffic or budgets."""

    trials: Trials

    @abstractmethod
    def restore(self, *, batch: int, within_s: float | str) -> None:
        """See `ReferenceCluster.restore`."""


class ReferenceCluster(Cluster, OwnBackend):
    """The model of S3. Every link passes through `proxy`, and every service has a control port.

    A cluster is thread-safe. Close it, or use it as a context manager.

    - `proxy` flips bits.
    - `network` applies network toxics. It is Toxiproxy if that runs in front, otherwise `proxy`.
    - `folder` contains `logs/<service>.ndjson`, and each process's output in `logs/<service>.err`.
    - `observers` read those logs, by default from their beginning.
    - `run` is the label of the containers, if there are any.
    - `serials` numbers the trials.
    - `struck` has the receipts of all host faults so far.
    """

    s3_network: Callable[..., Any] | None = None
    """A transport that replaces the real network for S3 clients; see `S3`."""
    restart_s = 0.4
    """Expected time to restart one service, from which time limits for restarts are derived."""

    def __init__(
        self,
        spec: Spec,
        folder: Path,
        *,
        backend: str,
        services: Services,
        controls: Mapping[str, Control],
        proxy: ProxyServer,
        network: ProxyServer | None = None,
        run: str = "",
        endpoints: Mapping[str, str],
        observers: Observers | None = None,
        clock: Clock = LIVE,
    ) -> None:
        self.spec = spec
        self.seed = spec.seed
        self.slow_motion = spec.slow_motion
        self.topology = spec.topology
        self.folder = folder
        self.backend = backend
        self.run = run
        self.proxy = proxy
        self.network = network or proxy
        log_files = {name: self.logs / f"{name}.ndjson" for name in controls}
        self.observers = observers or Observers(Follower(log_files, written_on=proxy.clock), clock)
        for control in controls.values():
            control.node_clock = proxy.clock
            control.slow_motion = spec.slow_motion
        self.clock = clock
        self.serials = itertools.count()

        self._member_of = {service.name: service.member for service in spec.topology.services()}
        self._services = services
        self._controls = dict(controls)
        self._endpoints = dict(endpoints)
        self._taken_out: set[str] = set()
        self._workload_runs = itertools.count()
        self._inspector = ViewInspector(self, spec.rules.heartbeat_interval_s)
        self._workers = clock.workers(MAX_CONTROL_CALLS, "straybit-control")
        self._resources: dict[str, Closeable] = {}
        self._lock = threading.Lock()
        self._closed = False

        regions: dict[str, list[str]] = {}
        for service in spec.topology.services():
            regions.setdefault(service.region, []).append(service.name)
        network_type = ResettingNetwork if backend == "sim" else ProxyPerLink
        machines = ReferenceMachines(spec.topology, services, self._inspector)
        storage_nodes = names_of_kind(spec.topology, ServiceKind.STORAGE)
        storage = {name: control for name, control in controls.items() if name in storage_nodes}
        self.struck: list[HostReceipt] = []
        self.disks = ModelDisks(storage, clock, self.struck.append)
        self.probe_log = OperationLog(limit=MAX_LOGGED_PROBES)
        self.probe_locks = {name: threading.Lock() for name in endpoints}
        site = Site(
            machines,
            network_type(self.network, spec.topology),
            regions,
            nodes=machines.names,
            clock=clock,
            disks=self.disks,
            s3=self,
            balancer_links=spec.topology.balancer_links,
            stores=self._stores,
            receipts=self.struck,
        )
        super().__init__(site)

    @property
    def system(self) -> OperatedSystem:
        """The system that trials run on; set by the code that started the cluster."""
        return self._system

    @system.setter
    def system(self, system: OperatedSystem) -> None:
        self._site.system = self._system = system

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def use_system(self, system: OperatedSystem) -> None:
        """Begin a new test, whose trials run on `system`."""
        self.system = system
        self._fault_log.clear()
        self._unjudged.clear()

    # S3

    def _connect(self, service: str, mode: Mode) -> S3:
        return S3(
            self.endpoint(service),
            mode,
            deadline_s=self.spec.rules.deadline_s,
            keys=self.spec.keys,
            answer=self.s3_network,
        )

    def routes(self, mode: Mode) -> dict[str, S3Route]:
        """Return the route to each balancer, for clients of one mode."""
        return {
            name: S3Route(str(Link(CLIENT, name)), partial(self._connect, name, mode))
            for name in self._endpoints
        }

    def _stores(self) -> list[Store]:
        by_region: dict[str, list[str]] = {}
        for name in self.endpoints():
            by_region.setdefault(self.topology.service(name).region, []).append(name)
        return [
            self.keep(f"the store behind {names}", partial(self._new_store, region, names))
            for region, names in by_region.items()
        ]

    def _new_store(self, region: str, balancers: list[str]) -> Store:
        def client_of(name: str, checksum: str) -> S3:
            new_client = partial(self._connect, name, CHECKSUMS[checksum])
            return self.keep(f"workload {name} {checksum}", new_client)

        timeout_s = self.spec.rules.deadline_s
        store = object_store(
            f"S3 in {region}", balancers, client_of, bucket=WORKLOAD_BUCKET, timeout_s=timeout_s
        )
        # Keys decide where objects go, and a run must be repeatable.
        store.new_run = partial(next, self._workload_runs)
        return store

    def harness_client(self, balancer: str, mode: Mode = MODES["today-default"]) -> S3:
        """Return a new client whose requests are not judged as a test's, unlike those of `s3`."""
        client = self._connect(balancer, mode)
        client.on_reply = self._keep_reply
        return client

    # Repairs

    def restore(self, *, batch: int = 2, within_s: float | str = 60.0) -> None:
        """Stop all services, clear their gossip state, and resume `batch` servers at a time.

        Objects are kept. Raises TrialFailed if a stage fails,
        or if all stages take longer than `within_s` seconds.
        """
        self._unjudged.settled_at = self.clock.now()
        self.system.restore(batch=batch, within_s=within_s)

    def take_out(self, balancer: str) -> None:
        """Remove a load balancer from `endpoints`, as an operator would remove it from DNS.

        Trials and probes then stop sending uploads to that balancer.
        Raises ValueError for an unknown balancer, and for the last one of its region.
        """
        self.endpoint(balancer)  # validates the name
        region = self.topology.service(balancer).region
        others = [name for name in self.endpoints() if name != balancer]
        if not any(self.topology.service(name).region == region for name in others):
            raise ValueError(
                f"{balancer} is the last load balancer of the region {region}, "
                "so it cannot be taken out"
            )
        self._taken_out.add(balancer)

    # Properties and clients

    @property
    def links(self) -> Topology:
        """The links of the cluster. Each has a proxy."""
        return self.topology

    def server(self, service: str) -> str:
        """Return the name of the gossip member that runs on the same server as `service`.

        For a client, return its own name.
        """
        return self._member_of.get(service, service)

    @property
    def fronted(self) -> bool:
        """Whether Toxiproxy runs in front of the proxy.

        If so, the proxy cannot tell whether a caller received a message.
        """
        return self.network is not self.proxy

    @property
    def defences(self) -> frozenset[str]:
        """Names of the defences that are on."""
        return self.spec.defences

    @property
    def logs(self) -> Path:
        """The folder of the services' logs."""
        return self.folder / "logs"

    @property
    def closed(self) -> bool:
        """Whether the cluster was closed."""
        return self._closed

    def control(self, name: str) -> Control:
        """Return the control port of a service.

        Raises ValueError for an unknown name, and lists the known ones.
        """
        return self._controls[self._checked_name(name)]

    def endpoint(self, balancer: str) -> str:
        """Return the URL at which clients reach a balancer through the proxy. Raises ValueError."""
        if balancer not in self._endpoints:
            names = ", ".join(self._endpoints) or "none"
            raise ValueError(f"{balancer!r} is not a balancer of this cluster; it has {names}")
        return self._endpoints[balancer]

    def watch_host(self) -> HostWatch:
        """Return a context manager that detects machine stalls long enough to cause timeouts."""
        stall_s = MAX_STALL_FRACTION * self.spec.rules.connect_timeout_s
        return self.clock.watch_host(stall_s, self.proxy)

    def endpoints(self) -> dict[str, str]:
        """Return the endpoint of every balancer that is in service and was not taken out."""
        return {
            name: url
            for name, url in self._endpoints.items()
            if self.in_service(name) and name not in self._taken_out
        }

    def services(self) -> tuple[Service, ...]:
        """Return the services that have not exited and are not paused."""
        services = self.topology.services()
        return tuple(service for service in services if self.in_service(service.name))

    def in_service(self, name: str) -> bool:
        """Return whether the service has not exited and is not paused."""
        return self._services.running(name)

    def side_by_side(self, work: Callable[[str], T], names: Iterable[str]) -> dict[str, T]:
        """Call `work` for each name concurrently, and return the results by name.

        Raises the first error.
        """
        names = list(names)
        results = self._workers.each(work, names)
        return dict(zip(names, results, strict=True))

    def each(
        self, call: Callable[[Control], T], names: Iterable[str] | None = None
    ) -> dict[str, T | ControlError]:
        """Make a control call to several services concurrently, and return results or errors.

        `names` defaults to all services that are in service.
        """

        def call_service(name: str) -> T | ControlError:
            try:
                return call(self._controls[name])
            except ControlError as error:
                return error

        if names is None:
            names = filter(self.in_service, service_names(self.topology))
        return self.side_by_side(call_service, names)

    # Health

    def views(self, names: Iterable[str] | None = None) -> dict[str, View | ControlError]:
        """Return the view of each named service (default: all in service), fetched concurrently.

        Each gap in a service's log is added to the `unwritten` count of its view.
        """
        return self._inspector.fetch_views(names)

    @property
    def said(self) -> Mapping[str, Announcement]:
        """What each member has announced about itself, now and earlier."""
        return self._inspector.announced

    def wrong(
        self, seen: Mapping[str, View | ControlError] | None = None
    ) -> tuple[WrongValue, ...]:
        """Return the values in any view that their owner never announced.

        For a paused service, its last view is used.
        A caller that has just called `views()` can pass the result as `seen`.
        """
        return self._inspector.find_wrong_values(self.views() if seen is None else seen)

    def disagreements(
        self,
        names: Collection[str] | None = None,
        *,
        tolerate_away: bool = False,
        seen: Mapping[str, View | ControlError] | None = None,
    ) -> tuple[str, ...]:
        """Return a line for each unresponsive service, and for each wrong or outdated value.

        `names` are the services to check and to expect in views (default: all).
        If `tolerate_away` is true, the services that `away()` lists are ignored.
        `seen` is as in `wrong`.
        """
        return sentences(self.find_disagreements(names, tolerate_away=tolerate_away, seen=seen))

    def find_disagreements(
        self,
        names: Collection[str] | None = None,
        *,
        tolerate_away: bool = False,
        seen: Mapping[str, View | ControlError] | None = None,
    ) -> tuple[Problem, ...]:
        """Return the problems behind `disagreements`."""
        views = self.views(names) if seen is None else seen
        return self._inspector.find_disagreements(views, names, tolerate_away=tolerate_away)

    def away(self) -> tuple[str, ...]:
        """Return a line for each service that has exited, or is paused, held or stopped."""
        views = self.views()
        return sentences([*self._inspector.find_out_of_service(), *find_not_running(views)])

    def doubts(self) -> tuple[str, ...]:
        """Return the reasons why no trial can begin.

        These are leftover toxics, services that are away or marked as failed, and wrong views.
        """
        reasons: list[str] = []
        try:
            reasons += self.proxy.doubts()
            if self.fronted:
                reasons += self.network.doubts()
        except ProxyError as error:
            return (*reasons, str(error))
        views = self.views()
        return (*reasons, *self.marks(views), *self.disagreements(seen=views))

    def marks(self, seen: Mapping[str, View | ControlError] | None = None) -> tuple[str, ...]:
        """Return a line for each member that another one has marked as failed."""
        return sentences(find_marks(self.views() if seen is None else seen))

    def traces(self) -> Iterator[str]:
        """Yield a line for each unresponsive service, and each change left by an earlier test."""
        views = self.views()
        storage_nodes = filter(self.in_service, names_of_kind(self.topology, ServiceKind.STORAGE))
        objects_by_node = self.each(lambda control: control.objects(), storage_nodes)
        yield from error_messages(views).values()
        yield from error_messages(objects_by_node).values()

        for view in without_errors(views).values():
            for change in view.changed:
                yield f"{view.name}: {change}"
        for name, announced in self.said.items():
            if announced.status != UP:
                yield f"{name} announces status {announced.status}"
        for name in sorted(self._taken_out):
            yield f"{name} was taken out"
        for name, objects in without_errors(objects_by_node).items():
            for bucket in sorted({stored.bucket for stored in objects}):
                if not bucket.startswith(OWN_BUCKET_PREFIX):
                    yield f"{name} keeps the bucket {bucket}"

    def prove_clean(self) -> bool:
        """Return whether this cluster is equivalent to a newly started one.

        If not, `doubts` and `traces` say why.
        """
        return not self._closed and not self.doubts() and not any(self.traces())

    # Starting and stopping

    def terminate(self, name: str) -> None:
        """Stop a service with SIGTERM and wait for it. Kill it if that takes too long."""
        self._by_hand.terminate(name)

    def pid(self, name: str) -> int:
        """Return the process id of a service, or of the proxy server if `name` is `proxy`."""
        if name != PROXY:
            name = self._checked_name(name)
        return self._services.pid(name)

    def exits(self) -> tuple[Exit, ...]:
        """Return the unexpected exits of services and of the proxy server, in order."""
        return self._services.exits()

    def keep(self, name: str, make: Callable[[], C]) -> C:
        """Return the shared resource called `name`, such as a client.

        `make` is called on first use to create the resource. Closing the cluster closes it too.
        """
        with self._lock:
            if name not in self._resources:
                self._resources[name] = make()
            return self._resources[name]  # type: ignore[return-value]  # callers use one type for each name

    def close(self, *, keep: bool | None = None) -> None:
        """Stop every service, then remove its data unless `keep` is set (default: as in the spec).

        Safe to call twice.
        KeyboardInterrupt is deferred until this has finished.
        If cleanup fails, `BackendError.left` describes what may be left behind.
        """
        with DeferredSignals():
            with self._lock:
                if self._closed:
                    return
                self._closed = True
            if keep is None:
                keep = self.spec.keep
            try:
                self._shut_down(keep)
            except BackendError as error:
                if not error.left:
                    error.left = f"containers of the run {self.run}" if self.run else "processes"
                raise

    def _shut_down(self, keep_data: bool) -> None:
        try:
            self._services.end()
        finally:
            self.observers.catch_up()
            self._workers.close()
            for resource in (*self._resources.values(), *self._controls.values()):
                resource.close()
            self._services.clean(keep_data)

    def _checked_name(self, name: str) -> str:
        """Return `name`. Raises ValueError if the cluster has no such service."""
        return self.topology.service(name).name
