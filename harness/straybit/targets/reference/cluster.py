"""A running reference cluster, as trials, scenarios and users see it.

It is the same for every backend.
"""

from __future__ import annotations

import itertools
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any, Protocol, Self, TypeVar

import msgspec

from straybit.backends import BackendError
from straybit.backends.clock import LIVE, Clock
from straybit.backends.observers import Follower, Observers
from straybit.backends.services import PROXY, Services
from straybit.backends.stalls import STALL, HostWatch
from straybit.backends.threads import HeldBack
from straybit.compat.clusters import ClusterMethods, compares_versions
from straybit.target import Exit, System
from straybit.targets.reference.beliefs import (
    Oracle,
    Originated,
    Wrong,
    disagreements,
    wrong_values,
)
from straybit.targets.reference.control import Control, ControlError, View
from straybit.targets.reference.host_faults import (
    HostFault,
    HostReceipt,
    StorageFault,
    inject_host_fault,
)
from straybit.targets.reference.network_toxics import Shown, network_toxic
from straybit.targets.reference.partition import Partition, cut_links
from straybit.targets.reference.service_names import names_of_kind
from straybit.targets.reference.with_blocks import WithBlocks
from straybit.workload.s3_clients import CHECKSUMS, DEFAULT_CHECKSUM, MODES, S3, checksum_name
from straybit_faults.client import ProxyError, ProxyServer, Stream
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives
from straybit_nodes.gossip.messages import UP
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import Service, ServiceKind, Topology

if TYPE_CHECKING:
    from straybit.targets.reference.faulty_balancer import FaultyBalancer
    from straybit.trial.trial import Trial
    from straybit_faults.flip import Flip

WORKERS = 8
"""Maximum number of concurrent control calls; on few cores, more would only wait for each other."""
OWN_BUCKETS = "straybit-"
"""Name prefix of the buckets that trials and probes write to.

Their objects do not disturb other tests.
"""


class Spec(msgspec.Struct, frozen=True, kw_only=True):
    """The specification that a cluster is started from."""

    topology: Topology
    defences: frozenset[str] = frozenset()
    rules: Rules = Rules()
    seed: int = 0
    ticks: bool = True
    keep: bool = False
    keys: tuple[str, str] = ("", "")


class Closeable(Protocol):
    """An object that is closed together with the cluster."""

    def close(self) -> None:
        """Release all resources."""


T = TypeVar("T")
C = TypeVar("C", bound=Closeable)


class OperatedSystem(System, ABC):
    """The part of a cluster's interface that needs probes, traffic or budgets."""

    with_blocks: WithBlocks
    """The context managers that the cluster returned to the current test."""

    @abstractmethod
    def trial(
        self,
        *flips: Flip | FaultyBalancer,
        title: str = "",
        aftershock: bool = False,
        checksum: str | None = DEFAULT_CHECKSUM,
    ) -> Trial:
        """See `Cluster.trial`."""

    @abstractmethod
    def restore(self, *, batch: int, within_s: float | str) -> None:
        """See `Cluster.restore`."""

    @abstractmethod
    def expect_recovery(
        self, *, within_s: float | str | None, budget: str
    ) -> AbstractContextManager[None]:
        """See `Cluster.expect_recovery`."""


class Cluster(ClusterMethods):
    """A running cluster. Every link passes through `proxy`, and every service has a control port.

    `run` is the label of its containers, if it has any.
    `proxy` flips bits. `network` injects network toxics:
    it is Toxiproxy if that runs in front, otherwise `proxy`.
    `folder` contains `logs/<service>.ndjson`,
    and `logs/<service>.err` with the standard streams of a process.
    `observers` read those logs, by default from their beginning.
    `serials` numbers its trials, and `struck` has the receipts of all host faults.
    Usable from several threads; close it, or use it as a context manager.
    """

    system: OperatedSystem
    """The system that trials run on; set by the code that started the cluster."""
    s3_network: Callable[..., Any] | None = None
    """What answers the requests of S3 clients instead of the machine's own network; see `S3`."""
    restart_s = 0.4
    """Expected time to restart one service, for the time limits of operations that restart many."""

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
        self.topology = spec.topology
        self.folder = folder
        self.backend = backend
        self.run = run
        self.proxy = proxy
        self.network = network or proxy
        self.observers = observers or Observers(
            Follower({n: self.logs / f"{n}.ndjson" for n in controls}), clock
        )
        self.clock = clock
        self._servers = {service.name: service.member for service in spec.topology.services()}
        self.serials = itertools.count()
        self.struck: list[HostReceipt] = []
        self._services = services
        self._controls = dict(controls)
        self._endpoints = dict(endpoints)
        self._taken_out: set[str] = set()
        self._oracle = Oracle(spec.rules.heartbeat_interval_s)
        self._frozen: dict[str, View] = {}
        self._workers = clock.workers(WORKERS, "straybit-control")
        self._kept: dict[str, Closeable] = {}
        self._lock = threading.Lock()
        self._closed = False

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def trial(
        self,
        *flips: Flip | FaultyBalancer,
        title: str = "",
        aftershock: bool = False,
        checksum: str | None = DEFAULT_CHECKSUM,
    ) -> Trial:
        """Return a trial of these faults, for use in a `with` block.

        `checksum` is what the trial's own S3 clients send with their uploads, as for `s3`.
        With `aftershock`, the trial ends by restarting every service, which reveals latent damage.
        Raises FlipIdError for an impossible fault, and ValueError for an unknown checksum.
        """
        return self.system.trial(*flips, title=title, aftershock=aftershock, checksum=checksum)

    def expect_recovery(
        self, *, within_s: float | str | None = None, budget: str = "recovered"
    ) -> AbstractContextManager[None]:
        """Return a context manager that times the repair in its block.

        On entry, it waits until something is wrong with the cluster,
        and raises InvalidTrial if nothing is.
        On exit, it waits until requests succeed, all views agree and no server is marked as failed.
        It raises TrialFailed if that took longer than `within_s`,
        which defaults to the budget called `budget`.
        A time is a number of seconds, or text such as `"10ms"`.
        """
        manager = self.system.expect_recovery(within_s=within_s, budget=budget)
        return self.system.with_blocks.track("expect_recovery", manager)

    def restore(self, *, batch: int = 2, within_s: float | str = 60.0) -> None:
        """Stop all services, clear what they know about each other,
        and start them again, `batch` servers at a time.

        Objects are kept. Raises TrialFailed if a stage fails,
        or if all stages take longer than `within_s` seconds.
        """
        self.system.restore(batch=batch, within_s=within_s)

    def take_out(self, balancer: str) -> None:
        """Take a load balancer out of `endpoints`, as out of DNS:
        trials and probes send it no more uploads.

        Raises ValueError for an unknown balancer, and for the last one of its region.
        """
        self.endpoint(balancer)
        region = self.topology.service(balancer).region
        others = [name for name in self.endpoints() if name != balancer]
        if not any(self.topology.service(name).region == region for name in others):
            raise ValueError(
                f"{balancer} is the last load balancer of the region {region}, "
                "so it cannot be taken out"
            )
        self._taken_out.add(balancer)

    def fault(self, fault: HostFault) -> AbstractContextManager[HostReceipt]:
        """Return a context manager that applies a fault to a host, such as `Pause("gossip-3")`.

        On entry, it raises FlipIdError if the host cannot have this fault:
        only storage nodes have a disk and a clock.
        """
        return self.system.with_blocks.track("fault", self._inject(fault))

    @contextmanager
    def _inject(self, fault: HostFault) -> Iterator[HostReceipt]:
        storage_nodes = names_of_kind(self.topology, ServiceKind.STORAGE)
        if isinstance(fault, StorageFault) and fault.host not in storage_nodes:
            hint = suggest_alternatives(fault.host, storage_nodes, "there are")
            raise FlipIdError(f"{type(fault).__name__} needs a storage node; {hint}")
        with inject_host_fault(self, fault) as receipt:
            self.struck.append(receipt)
            yield receipt

    def toxic(
        self, kind: str, *links: str, stream: Stream = "upstream", **attributes: object
    ) -> AbstractContextManager[tuple[Shown, ...]]:
        """Return a context manager that adds a toxic to links:
        `toxic("latency", "lb-1:storage-1", latency=200)`.
        """
        manager = network_toxic(self.network, kind, attributes, links, stream=stream)
        return self.system.with_blocks.track("toxic", manager)

    def partition(self, *links: str) -> AbstractContextManager[Partition]:
        """Return a context manager that cuts links:
        `partition("gossip-1:gossip-2", "gossip-2:gossip-1")`.

        Their proxies on `network` are disabled on entry, which closes their connections,
        and enabled again on exit.
        The simulator resets each connection instead.
        A link is directed: cut both to separate two services.
        The name of a region, such as `eu`, stands for all links between that region and the others.
        The context manager returns an object whose `heal()` ends the partition early.
        Raises ValueError for an unknown link, before anything is cut.
        """
        manager = cut_links(self.network, self.topology, links, is_simulated=self.backend == "sim")
        return self.system.with_blocks.track("partition", manager)

    @property
    def links(self) -> Topology:
        """The links of the cluster. Each has a proxy."""
        return self.topology

    def server(self, service: str) -> str:
        """Return the name of the member on the service's machine.

        A client has a machine of its own.
        """
        return self._servers.get(service, service)

    @property
    def fronted(self) -> bool:
        """Whether Toxiproxy runs in front of the proxy,
        which hides whether a caller received a message.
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
        return self._controls[self._named(name)]

    def endpoint(self, balancer: str) -> str:
        """Return the URL at which clients reach a balancer through the proxy. Raises ValueError."""
        if balancer not in self._endpoints:
            names = ", ".join(self._endpoints) or "none"
            raise ValueError(f"{balancer!r} is no balancer of this cluster; it has {names}")
        return self._endpoints[balancer]

    def s3(
        self, balancer: str, mode: str = "today-default", *, checksum: str | None = DEFAULT_CHECKSUM
    ) -> S3:
        """Return a new boto3 client for a balancer, with the timeout of the cluster's rules.

        Raises ValueError.
        `checksum` is the only checksum that it sends with uploads:
        `md5`, `crc32`, `crc32c`, `sha256`, or None.
        By default, it sends what boto3 does today: a CRC32 and a signed SHA-256.
        Instead of that, `mode` can name one of the clients of the scenario `june-2008`.
        """
        name = checksum_name(checksum)
        if mode not in MODES:
            raise ValueError(f"unknown mode {mode!r}; pass a checksum such as checksum='md5'")
        kind = MODES[mode] if name == DEFAULT_CHECKSUM else CHECKSUMS[name]
        url, deadline_s = self.endpoint(balancer), self.spec.rules.deadline_s
        return S3(url, kind, deadline_s=deadline_s, keys=self.spec.keys, answer=self.s3_network)

    def watch_host(self) -> HostWatch:
        """Return a watch on the machine, with a limit that depends on the cluster's timeouts."""
        return self.clock.watch_host(STALL * self.spec.rules.connect_timeout_s)

    def endpoints(self) -> dict[str, str]:
        """Return the endpoint of every balancer that is in service and was not taken out."""
        usable = (
            name
            for name in self._endpoints
            if self.in_service(name) and name not in self._taken_out
        )
        return {name: self._endpoints[name] for name in usable}

    def services(self) -> tuple[Service, ...]:
        """Return the services that have not ended and are not paused."""
        return tuple(s for s in self.topology.services() if self.in_service(s.name))

    def in_service(self, name: str) -> bool:
        """Return whether the service has not ended and is not paused."""
        return self._services.running(name)

    def side_by_side(self, work: Callable[[str], T], names: Iterable[str]) -> dict[str, T]:
        """Call `work` for each name concurrently, and return the results by name.

        Raises the first error.
        """
        chosen = list(names)
        return dict(zip(chosen, self._workers.each(work, chosen), strict=True))

    def each(
        self, call: Callable[[Control], T], names: Iterable[str] | None = None
    ) -> dict[str, T | ControlError]:
        """Make a call to each named service concurrently (default:
        all in service), and return results or errors.
        """

        def one(name: str) -> T | ControlError:
            try:
                return call(self._controls[name])
            except ControlError as error:
                return error

        return self.side_by_side(one, [s.name for s in self.services()] if names is None else names)

    def views(self, names: Iterable[str] | None = None) -> dict[str, View | ControlError]:
        """Return the view of each named service (default: all in service), fetched concurrently.

        Each gap in a service's log counts as a line that could not be written.
        """

        def look(control: Control) -> View:
            view = control.view()
            return msgspec.structs.replace(
                view, unwritten=view.unwritten + self.observers.gaps[view.name]
            )

        views = self.each(look, names)
        for view in views.values():
            if isinstance(view, View) and view.originated is not None:
                self._oracle.hear(view.name, view.originated, view.now)
        return views

    @property
    def said(self) -> Mapping[str, Originated]:
        """What each member last said about itself, and everything that it said before."""
        return self._oracle.said

    def wrong(self, seen: Mapping[str, View | ControlError] | None = None) -> tuple[Wrong, ...]:
        """Return the values in any view that their owner never announced.

        For a paused service, its last view is used.
        `seen` are the current views of all services in service, if the caller already has them.
        """
        seen = self.views() if seen is None else seen
        views = {name: view for name, view in seen.items() if isinstance(view, View)}
        entries = {name: view.entries for name, view in (self._frozen | views).items()}
        return tuple(self._confirm(lambda said: wrong_values(entries, said)))

    @compares_versions
    def disagreements(
        self, names: Collection[str] | None = None, *, tolerate_away: bool = False
    ) -> tuple[str, ...]:
        """Return a line for each service that does not answer,
        and for each value that its owner does not say now.

        `names` are the services to check and to expect (default: all).
        With `tolerate_away`, services that are `away` are ignored.
        """
        views = self.views(names)
        expected = [m.name for m in self.topology.members() if names is None or m.name in names]
        lines = [str(view) for view in views.values() if isinstance(view, ControlError)]
        lines += [
            f"{name} has not announced itself yet" for name in expected if name not in self.said
        ]
        if not tolerate_away:
            lines += self._away(views, names)

        def compare(said: Mapping[str, Originated]) -> list[str]:
            known = {name: said[name] for name in expected if name in said}
            running = (
                view
                for view in views.values()
                if isinstance(view, View) and view.state == "running"
            )
            return [
                line for view in running for line in disagreements(view.name, view.entries, known)
            ]

        return (*lines, *self._confirm(compare))

    def away(self) -> tuple[str, ...]:
        """Return a line for each service that takes no part:
        it has ended, or it is paused, held or stopped.
        """
        return tuple(self._away(self.views(), None))

    def _away(
        self, views: Mapping[str, View | ControlError], names: Collection[str] | None
    ) -> Iterator[str]:
        if names is None:
            yield from (
                f"{s.name} is not in service"
                for s in self.topology.services()
                if not self.in_service(s.name)
            )
        for name, view in views.items():
            if isinstance(view, View) and view.state != "running":
                yield f"{name} is {view.state}"

    def _confirm(self, compare: Callable[[Mapping[str, Originated]], Sequence[T]]) -> Sequence[T]:
        """Return the findings of `compare`.

        If there are any, ask the owners again and compare once more.
        """
        found = compare(self.said)
        if found:
            members = self.views(m.name for m in self.topology.members() if self.in_service(m.name))
            answered = {name for name, view in members.items() if isinstance(view, View)}
            found = compare(self._oracle.allowing(answered, self.clock.now()))
        return found

    def doubts(self) -> tuple[str, ...]:
        """Return the reasons why no trial can begin:
        toxics, services that are away or marked, and wrong views.
        """
        lines: list[str] = []
        try:
            for server in dict.fromkeys((self.proxy, self.network)):
                lines += server.doubts()
        except ProxyError as error:
            return (*lines, str(error))
        return (*lines, *self.marks(), *self.disagreements())

    def marks(self) -> tuple[str, ...]:
        """Return a line for each member that another one has marked as failed."""
        views = [view for view in self.views().values() if isinstance(view, View)]
        return tuple(
            f"{view.name} has marked {peer} as failed" for view in views for peer in view.marked
        )

    def traces(self) -> Iterator[str]:
        """Yield a line for each change that an earlier test left behind,
        and for each service that does not answer.
        """
        stores = (
            s.name
            for s in self.topology.services()
            if s.kind is ServiceKind.STORAGE and self.in_service(s.name)
        )
        views, stored = self.views(), self.each(lambda control: control.objects(), stores)
        yield from (
            str(answer)
            for answer in (*views.values(), *stored.values())
            if isinstance(answer, ControlError)
        )
        yield from (
            f"{v.name}: {change}"
            for v in views.values()
            if isinstance(v, View)
            for change in v.changed
        )
        yield from (
            f"{name} announces status {s.status}" for name, s in self.said.items() if s.status != UP
        )
        yield from (f"{name} was taken out" for name in sorted(self._taken_out))
        for name, objects in stored.items():
            buckets = (
                set() if isinstance(objects, ControlError) else {each.bucket for each in objects}
            )
            yield from (
                f"{name} keeps the bucket {b}"
                for b in sorted(buckets)
                if not b.startswith(OWN_BUCKETS)
            )

    def prove_clean(self) -> bool:
        """Return whether this cluster is as good as a new one.

        If not, `doubts` and `traces` say why.
        """
        return not self._closed and not self.doubts() and not any(self.traces())

    def kill(self, name: str) -> None:
        """Kill a service immediately, as SIGKILL does, and return when it is gone."""
        self._take_last_view(name)
        self._services.kill(name)

    def pause(self, name: str) -> None:
        """Suspend a service; its connections stay open, but it does not answer."""
        self._frozen |= self._take_last_view(name)
        self._services.pause(name)

    def unpause(self, name: str) -> None:
        """Resume a paused service."""
        self._services.unpause(self._named(name))
        self._frozen.pop(name, None)

    def terminate(self, name: str) -> None:
        """Stop a service with SIGTERM, or kill it if that takes too long.

        Return when it is gone.
        """
        self._take_last_view(name)
        self._services.terminate(name)

    def restart(self, name: str) -> None:
        """Stop a service, whatever its state, and start it again with the same ports and data,
        but empty memory.

        Returns when its control port reports that it is running. Raises BackendError.
        """
        self.terminate(name)
        self._services.start(name)

    def _take_last_view(self, name: str) -> dict[str, View]:
        """Record what a service says before it stops answering,
        and return its view if there is one.
        """
        self._frozen.pop(self._named(name), None)
        views = self.views([name] if self.in_service(name) else [])
        return {name: view for name, view in views.items() if isinstance(view, View)}

    def pid(self, name: str) -> int:
        """Return the process id of a service, or of the proxy server if `name` is `proxy`."""
        return self._services.pid(name if name == PROXY else self._named(name))

    def exits(self) -> tuple[Exit, ...]:
        """Return the services that ended without being asked to, in order.

        This includes the proxy server.
        """
        return self._services.exits()

    def keep(self, name: str, make: Callable[[], C]) -> C:
        """Return the object called `name`.

        On first use, create it with `make`; it is closed with this cluster.
        """
        with self._lock:
            if name not in self._kept:
                self._kept[name] = make()
            return self._kept[name]  # type: ignore[return-value]  # callers use one type for each name

    def close(self, *, keep: bool | None = None) -> None:
        """Stop every service, then remove its data unless `keep` is set (default: as in the spec).

        Safe to call twice.
        KeyboardInterrupt is deferred until this has finished.
        If it fails, BackendError.left says what may remain.
        """
        with HeldBack():
            with self._lock:
                if self._closed:
                    return
                self._closed = True
            try:
                self._take_down(self.spec.keep if keep is None else keep)
            except BackendError as error:
                error.left = error.left or (
                    f"containers of the run {self.run}" if self.run else "processes"
                )
                raise

    def _take_down(self, keep: bool) -> None:
        try:
            self._services.end()
        finally:
            self.observers.catch_up()
            self._workers.close()
            for kept in (*self._kept.values(), *self._controls.values()):
                kept.close()
            self._services.clean(keep)

    def _named(self, name: str) -> str:
        return self.topology.service(name).name
