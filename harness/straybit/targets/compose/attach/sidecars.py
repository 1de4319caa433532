"""Keep one sidecar in the network namespace of each running container."""

from __future__ import annotations

import secrets
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from queue import Empty, SimpleQueue
from typing import Any, Protocol

from docker import APIClient
from docker.types import CancellableStream

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of_hook
from straybit.backends.containers.details import ContainerDetails, ContainerSummary
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.owner import RUN
from straybit.targets.compose.attach.addresses import AddressBook
from straybit.targets.compose.attach.hub import HubConnection, HubContainer, Notice
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.containers.succession import SUBSTITUTES
from straybit.targets.compose.errors import CannotAttachError
from straybit.targets.compose.network.node_names import node_of
from straybit_faults.attach.frames import Attached, IncomingRoute, Lost
from straybit_faults.client import ProxyError

ATTACH_TIMEOUT_S = 30.0
MAX_STARTS_AT_ONCE = 8
"""How many sidecars start at a time. The Docker SDK keeps ten connections to the engine."""


@dataclass(kw_only=True)
class Sidecar:
    """A helper container (a sidecar) that redirects one running container's traffic to the proxy.

    Each start of a container gets a new sidecar. `started_at` is that start, as a Unix timestamp.
    `has_missed` means that the service may have accepted connections before the sidecar was ready.
    `was_late` means the same, but stays true when those connections have been closed.
    """

    name: str
    service: str
    node: str
    container_id: str
    addresses: set[str]
    started_at: float
    declares_ports: bool
    has_missed: bool = False
    was_late: bool = False
    greetings: SimpleQueue[Attached] = field(default_factory=SimpleQueue)


class SidecarFollower(Protocol):
    """The interface of objects that maintain firewall rules as containers start and exit.

    They install the rules through each container's helper (its sidecar).
    Their methods are called while `Sidecars.lock` is held.
    """

    def refresh(self) -> None:
        """Update firewall rules after a container has started, or has changed its IP address."""

    def release(self, sidecar: Sidecar) -> None:
        """Clean up the firewall rules of a container that has exited.

        The helper container in its network namespace (its sidecar) still takes calls.
        """


class Sidecars:
    """Runs straybit's proxy, and the helper containers that redirect traffic to it.

    The proxy is called the hub. Each running container has one helper, called its sidecar. Pass a
    `hub` that was started earlier, or else it is started now. With `names_replicas`, each container
    is a node. Otherwise a node is a whole service.

    `on_route` is called on a separate thread when a connection arrives whose link the hub does not
    know. `on_release` is called with each sidecar whose container has exited, while the sidecar
    still takes calls. Methods raise BackendError and ProxyError.
    """

    def __init__(
        self,
        application: ContainerGroup,
        image: str,
        *,
        on_route: Callable[[Sidecar, IncomingRoute], None],
        on_release: Callable[[Sidecar], None],
        names_replicas: bool = False,
        hub: HubContainer | None = None,
    ) -> None:
        containers = application.by_name() if names_replicas else {}
        self._nodes = {
            summary.name: node_of(name, containers) for name, summary in containers.items()
        }
        self._application = application
        self._engine = application.engine
        self._image = image
        self._on_route = on_route
        self._on_release = on_release
        hub = hub or HubContainer(image, application.run_label)
        self._labels = hub.labels
        self._hub_name = hub.name
        self.lock = threading.RLock()
        """A lock that keeps other threads from adding or removing a sidecar."""
        self.followers: list[SidecarFollower] = []
        self.book = AddressBook()
        self._sidecars: dict[str, Sidecar] = {}
        self._routes: SimpleQueue[IncomingRoute | None] = SimpleQueue()
        self._events: CancellableStream[dict[str, Any]] | None = None
        self._threads: list[threading.Thread] = []
        self.addresses: set[str] = set()
        """All addresses that the application's containers have had."""
        self.hub = HubConnection(hub, self._handle_notice)

    def __iter__(self) -> Iterator[Sidecar]:
        return iter(list(self._sidecars.values()))

    def start(self) -> None:
        """Attach the proxy to the running containers, and to all that start later.

        Raises CannotAttachError.
        """
        try:
            self.hub.await_start()
        except ProxyError as error:
            raise CannotAttachError(str(error)) from None
        filters = {"type": "container", "event": ["start", "die"]}
        if self._application.label:
            filters["label"] = self._application.label
        # The engine replies before the subscription takes effect.
        since = int(self.hub.clock.unix_now())
        self._events = self._engine.ask(
            lambda api: api.events(since=since, filters=filters, decode=True),
            "events cannot be followed",
        )
        self._start_thread(self._serve_routes)
        self.update()
        self._start_thread(self._follow_events)

    def close(self) -> None:
        """Detach the proxy from all containers."""
        self.hub.close()
        self._routes.put(None)
        if self._events is not None:
            self._events.close()
        for thread in self._threads:
            thread.join()
        for _ in self._events or ():
            pass  # the SDK releases the socket only at the end of the stream

    def ask_each(self, method: str, *arguments: object) -> list[tuple[Sidecar, Any]]:
        """Call a method in each of the proxy's helper containers, and return the results."""
        with self.lock:
            return [(sidecar, self.hub.ask(sidecar.name, method, *arguments)) for sidecar in self]

    def node_in(self, summary: ContainerSummary) -> str:
        """Return the name of the node that a container runs, or "" if it belongs to no service."""
        name = summary.labels.get(SUBSTITUTES, summary.name)
        node = self._nodes.get(name) or self._application.service_in(summary)
        return node or service_of_hook(summary)

    def listening(self, sidecar: Sidecar) -> list[int]:
        """Return the ports on which a service listens; none if it has just exited."""
        with suppress(ProxyError):
            return list(self.hub.ask(sidecar.name, "listening"))
        return []

    def update(self) -> None:
        """Start a proxy helper for each newly started container, and remove outdated ones.

        A helper (a sidecar) is outdated once its container has exited or restarted.
        """
        with self.lock:
            wanted = {sidecar.name: sidecar for sidecar in self._wanted()}
            for sidecar in self:
                if sidecar.name not in wanted:
                    self._release(sidecar)
            new = [sidecar for name, sidecar in wanted.items() if name not in self._sidecars]
            self._sidecars |= {sidecar.name: sidecar for sidecar in new}
            attaching = [partial(self._attach, sidecar) for sidecar in new]
            LIVE.together(attaching, at_once=MAX_STARTS_AT_ONCE)

            moved = [old for old in self if old.addresses != wanted[old.name].addresses]
            for sidecar in self:
                sidecar.addresses = wanted[sidecar.name].addresses
                self.book.assign(sidecar.node, sidecar.container_id, sidecar.addresses)
            if new or moved:
                for follower in self.followers:
                    follower.refresh()

    def learn_link_local(self) -> None:
        """Look up each container's link-local IP addresses, and record which node has them."""
        for sidecar, addresses in self.ask_each("link_local"):
            self.book.assign_link_local(sidecar.node, addresses)

    # -- which containers need one -----------------------------------------------------------------

    def _wanted(self) -> Iterator[Sidecar]:
        """Yield the helper containers that should exist to redirect traffic to straybit's proxy.

        There is one for each running container of a service with a network namespace of its own.
        """
        for summary in self._application.members():
            is_over = summary.state in ("exited", "dead")
            details = None if is_over else self._application.inspect(summary.id)
            if details is None or not _is_running(details):
                continue
            self.addresses |= details.addresses
            service = self._application.service_in(summary)
            mode = details.host_config.network_mode
            if service and mode not in ("host", "none") and not mode.startswith("container:"):
                yield _describe(service, self.node_in(summary), details)

    # -- one sidecar -------------------------------------------------------------------------------

    def _attach(self, sidecar: Sidecar) -> None:
        try:
            self._engine.ask(partial(self._run, sidecar), f"{sidecar.service} cannot get a proxy")
            self._await_greeting(sidecar)
        except EngineError as error:
            del self._sidecars[sidecar.name]
            details = self._application.inspect(sidecar.container_id)
            if details is not None and _is_running(details) and _name_of(details) == sidecar.name:
                raise CannotAttachError(str(error)) from None

    def _run(self, sidecar: Sidecar, api: APIClient) -> None:
        host_config = api.create_host_config(
            network_mode=f"container:{sidecar.container_id}",
            ipc_mode=f"container:{self._hub_name}",
            cap_drop=["ALL"],
            cap_add=["NET_ADMIN", "NET_RAW"],
            security_opt=["no-new-privileges"],
            auto_remove=True,
        )
        created = api.create_container(
            self._image,
            entrypoint=["python3", "-P", "-S", "-m", "straybit_faults.attach.sidecar"],
            command=[sidecar.name],
            name=f"{self._hub_name}-{sidecar.service}-{secrets.token_hex(2)}",
            user="0",
            labels=self._labels,
            host_config=host_config,
        )
        api.start(created)

    def _await_greeting(self, sidecar: Sidecar) -> None:
        deadline = time.monotonic() + ATTACH_TIMEOUT_S
        while not self.hub.failure and time.monotonic() < deadline:
            with suppress(Empty):
                greeting = sidecar.greetings.get(timeout=0.2)
                if greeting.error:
                    raise EngineError(greeting.error)
                sidecar.has_missed = sidecar.was_late = greeting.has_missed
                return
        if self.hub.failure:
            raise ProxyError(self.hub.failure)
        raise EngineError(f"the proxy of {sidecar.service} did not start in {ATTACH_TIMEOUT_S:g} s")

    def _release(self, sidecar: Sidecar) -> None:
        self._on_release(sidecar)
        for follower in self.followers:
            follower.release(sidecar)
        self.hub.ask("", "release", sidecar.name)
        del self._sidecars[sidecar.name]
        # The container's network may have gone before the proxy could pass its last packets on.
        self.ask_each("disconnect", sorted(sidecar.addresses))

    # -- other threads -----------------------------------------------------------------------------

    def _handle_notice(self, notice: Notice) -> None:
        sidecar = self._sidecars.get(notice.sidecar)
        if sidecar is None:
            return
        match notice:
            case Attached():
                sidecar.greetings.put(notice)
            case IncomingRoute():
                self._routes.put(notice)
            case Lost():
                self.hub.fail(f"another program stopped the proxy of {sidecar.service}")

    def _serve_routes(self) -> None:
        while route := self._routes.get():
            if sidecar := self._sidecars.get(route.sidecar):
                self._on_route(sidecar, route)

    def _follow_events(self) -> None:
        assert self._events is not None
        for event in self._events:
            if event["Actor"]["Attributes"].get(RUN) != self._application.run_label:
                self.hub.ask("", "forget_routes")
                self.update()
        raise EngineError("the Docker engine no longer reports events")

    def _start_thread(self, work: Callable[[], None]) -> None:
        """Start a background thread whose failure makes all later calls to the proxy fail."""

        def run() -> None:
            try:
                work()
            except (BackendError, ProxyError) as error:
                self.hub.fail(str(error))
            except Exception as error:
                self.hub.fail(f"the containers cannot be watched: {error!r}")

        thread = threading.Thread(target=run, name="straybit-sidecars", daemon=True)
        thread.start()
        self._threads.append(thread)


def _is_running(details: ContainerDetails) -> bool:
    state = details.state
    return (state.running or state.paused) and not state.restarting


def _name_of(details: ContainerDetails) -> str:
    """Return a name for a container that changes each time it starts.

    Each start has a network namespace of its own.
    """
    return f"{details.id[:12]}@{details.state.started_at}"


def _describe(service: str, node: str, details: ContainerDetails) -> Sidecar:
    return Sidecar(
        name=_name_of(details),
        service=service,
        node=node,
        container_id=details.id,
        addresses=details.addresses,
        started_at=datetime.fromisoformat(details.state.started_at).timestamp(),
        declares_ports=any(port.endswith("/tcp") for port in details.config.exposed_ports),
    )
