"""The links of an attached application: their names, and the connections that bypass them."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Collection, Iterable
from itertools import product

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError
from straybit.engine.capture.proxy_links import OBSERVE
from straybit.targets.compose.attach.hub import HubContainer
from straybit.targets.compose.attach.outside import OutsideServers
from straybit.targets.compose.attach.sidecars import Sidecar, Sidecars
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.description.links import (
    ComposeLink,
    callees_first,
    owner_of,
    published_ports,
)
from straybit.targets.compose.network.traffic import TEST, link_ends, link_name
from straybit_faults.attach.frames import IncomingRoute
from straybit_faults.client import ProxyServer


class Attachment:
    """straybit's proxies on the links between an application's running containers.

    This implements `ApplicationProxies`. A link is created when its first connection arrives. Call
    `start` first, and `close` in any case.

    `may_damage` lists the outside servers that the services may call during faults. With
    `names_replicas`, each container of a service has links of its own, such as `web#2:db`. `hub` is
    the proxy's container, if that has been started already.
    """

    aims_at_paths = True

    def __init__(
        self,
        application: ContainerGroup,
        image: str,
        may_damage: Collection[str] = (),
        *,
        names_replicas: bool = False,
        hub: HubContainer | None = None,
    ) -> None:
        self._application = application
        self._outside = OutsideServers(application, may_damage)
        self._gate_addresses = application.gate_addresses()
        self._guesses = list(self._guess_links())
        self._names: dict[ComposeLink, str] = {}
        """The name of each link between two nodes."""
        self._reserved: set[str] = set()
        self._main_ports: dict[tuple[str, str], int] = {}
        self._naming = threading.Lock()
        self.used: set[ComposeLink] = set()
        """The links that have had a connection."""
        self.bypassed: set[ComposeLink] = set()
        """The links that have had a connection from before the proxies."""
        self.first_calls: dict[ComposeLink, float] = {}
        """When each link was first used, since its callee last started."""
        self._translated: set[ComposeLink] = set()
        self._gaps: set[str] = set()
        self.is_closed = False
        self.sidecars = Sidecars(
            application,
            image,
            on_route=self._route,
            on_release=self._remember,
            names_replicas=names_replicas,
            hub=hub,
        )

    @property
    def server(self) -> ProxyServer:
        """The API client that controls straybit's proxy, such as the faults on its links."""
        return self.sidecars.hub

    def start(self) -> None:
        """Put the proxy between the application's running containers.

        Raises CannotAttachError and EngineError.
        """
        self.sidecars.start()
        for sidecar, ports in self.sidecars.ask_each("listening"):
            if sidecar.service == TEST and ports:
                raise EngineError(
                    f"A server is called {TEST}, which is the name of the test. Rename or stop it."
                )

    def close(self) -> None:
        """Detach the proxies from the application, which closes all connections through them."""
        if not self.is_closed:
            self.is_closed = True
            self.sidecars.close()

    # -- names -------------------------------------------------------------------------------------

    def _guess_links(self) -> Iterable[ComposeLink]:
        model = self._application.model
        for link in sorted(self._application.guess_links()):
            yield ComposeLink(owner_of(model, link.caller), link.callee, link.port)
        for name, service in model["services"].items():
            yield from (ComposeLink(TEST, name, port) for port in published_ports(service))

    def add_guessed_links(self) -> None:
        """Create a proxy for each link that the compose file suggests, even if it is still unused.

        A fault can then be added to such a link before its first connection.
        """
        callers = sorted({TEST, *(sidecar.node for sidecar in self.sidecars)})
        for sidecar, ports in self.sidecars.ask_each("listening"):
            for link, caller in product(self._guesses, callers):
                is_possible = link.callee == sidecar.service and link.port in ports
                if is_possible and link.caller == service_of(caller):
                    self._find_or_create(ComposeLink(caller, sidecar.node, link.port), sidecar)

    def reserve_links(self, jobs: Collection[str] = ()) -> None:
        """Create a proxied link for each pair of nodes, so that unused links can get faults.

        The one-off services in `jobs` count as nodes. The port of such a link is 0 until its first
        connection. From now on, new links record no traffic.
        """
        nodes = sorted({*self.sidecars.book.services, *jobs})
        with self._naming:
            upstreams = {
                link_name(caller, callee): f"{service_of(callee)}:0"
                for caller, callee in product([*nodes, TEST], nodes)
                if caller != callee
            }
            existing = {*self._reserved, *self._names.values()}
            missing = {name: upstreams[name] for name in upstreams if name not in existing}
            if missing:
                self.sidecars.hub.ask("", "put_links", missing)
            self._reserved |= upstreams.keys()

    def _route(self, sidecar: Sidecar, route: IncomingRoute) -> None:
        link = ComposeLink(self._node_at(route.caller), sidecar.node, route.port)
        name = self._find_or_create(link, sidecar)
        self.used = self.used | {_between_services(link)}  # other threads may be reading
        self.first_calls = self.first_calls | {_between_services(link): LIVE.now()}
        self.sidecars.hub.ask("", "route", route.sidecar, route.caller, route.port, name)

    def _find_or_create(self, link: ComposeLink, sidecar: Sidecar) -> str:
        with self._naming:
            if link not in self._names:
                name = self._choose_name(link, sidecar)
                upstream = f"{sidecar.service}:{link.port}"
                if self._reserved:
                    self.sidecars.hub.ask("", "put_links", {name: upstream})
                else:
                    self.server.create(name, upstream, wire="auto", toxics=OBSERVE)
                self._names = self._names | {link: name}
            return self._names[link]

    def _choose_name(self, link: ComposeLink, sidecar: Sidecar) -> str:
        """Choose a link's name: `web:db` for the callee's main port, or else `web:db..PORT`.

        The main port is the first that the compose file suggests, or else the first that is used.
        """
        plain = link_name(link.caller, link.callee)
        ends = link_ends(plain)
        guessed = [guess.port for guess in self._guesses if (guess.caller, guess.callee) == ends]
        main_port = link.port
        if guessed and guessed[0] != link.port:
            listening = self.sidecars.listening(sidecar)
            main_port = next((port for port in guessed if port in listening), link.port)
        if main_port == link.port:
            self._main_ports.setdefault(ends, link.port)
        if self._main_ports.get(ends) == link.port:
            return plain
        return link_name(link.caller, link.callee, link.port)

    def _caller_at(self, address: str) -> str:
        return service_of(self._node_at(address))

    def _node_at(self, address: str) -> str:
        """Return the name of the node that has an IP address, or `test` if no node has it."""
        if address in self._gate_addresses:
            return TEST
        members = self._application.members()
        for summary in members:
            if address in summary.addresses:
                return self.sidecars.node_in(summary) or TEST
        # The engine lists an address only after the start, but `inspect` waits for that.
        for summary in members:
            details = self._application.inspect(summary.id)
            if details is not None and address in details.addresses:
                return self.sidecars.node_in(summary) or TEST
        return TEST

    def callers(self) -> list[str]:
        """Return the services that connect to other services, sorted with callees first."""
        links = self.used | self.bypassed
        callers = {link.caller for link in links} - {TEST}
        return [service for service in callees_first(links) if service in callers]

    # -- connections -------------------------------------------------------------------------------

    def proxied(self) -> Counter[ComposeLink]:
        """Count the open connections that pass the proxy."""
        counts: Counter[ComposeLink] = Counter()
        for link, count in self._count_by_node().items():
            counts[_between_services(link)] += count
        return counts

    def _count_by_node(self) -> Counter[ComposeLink]:
        counts = self.sidecars.hub.ask("", "count")
        return +Counter({link: counts.get(name, 0) for link, name in self._names.items()})

    def direct(self) -> Counter[ComposeLink]:
        """Count the open connections that bypass the proxy, since they predate its attachment."""
        counts: Counter[ComposeLink] = Counter()
        for sidecar, routes in self.sidecars.ask_each("direct"):
            for address, port, count in routes:
                counts[ComposeLink(self._caller_at(address), sidecar.service, port)] += count
        self.bypassed |= counts.keys()
        return counts

    def close_proxied(self, only: Collection[str] | None = None) -> Counter[ComposeLink]:
        """Close the open connections through straybit's proxy, and return their number by link.

        Detaching the proxy will close them, too. `only` limits this to the links of these names.
        """
        closed: Counter[ComposeLink] = Counter()
        for link, count in self._count_by_node().items():
            if only is None or self._names[link] in only:
                self.server.cut(self._names[link])
                closed[_between_services(link)] += count
        return closed

    def close_gaps(self) -> set[str]:
        """Close the connections that bypass the proxy, and return the services that opened them.

        A container's own firewall may keep them open.
        """
        if self.is_closed:
            return set()
        self.sidecars.update()
        links = self.direct()
        if links:
            self.sidecars.ask_each("close_direct")
        self._gaps = set()
        for sidecar in self.sidecars:
            sidecar.has_missed = False
        return {link.caller for link in links}

    def bypassing_callers(self) -> set[str]:
        """Return the services that still have a connection which bypasses the proxy."""
        return {link.caller for link in self.direct()} - {TEST}

    def gaps(self) -> set[str]:
        """Return the services whose traffic may have bypassed straybit's proxy.

        This covers the time since the connections that bypass it were last closed.
        """
        self.sidecars.update()
        missed = {sidecar.service for sidecar in self.sidecars if sidecar.has_missed}
        return self._gaps | missed | {link.callee for link in self.direct()}

    def unproxied_links(self) -> list[ComposeLink]:
        """Return the links whose traffic has bypassed straybit's proxy, also to outside servers."""
        outside = self._outside.links(self.sidecars)
        with self.sidecars.lock:
            for sidecar in self.sidecars:
                self._record_translated(sidecar)
            return sorted({*self.direct(), *self._translated, *outside})

    def check_outside(self) -> None:
        """Raise EngineError if a service has called a forbidden server outside the application."""
        self._outside.check(self.sidecars)

    def _record_translated(self, sidecar: Sidecar) -> None:
        for address, port in self.sidecars.hub.ask(sidecar.name, "translated"):
            self._translated.add(ComposeLink(self._caller_at(address), sidecar.service, port))

    def _remember(self, sidecar: Sidecar) -> None:
        """Save what the proxy's helper container knows about a container that has exited.

        That is which outside servers the container has called, and whether any of its traffic has
        bypassed the proxy.
        """
        self._outside.record(sidecar, self.sidecars.hub.ask(sidecar.name, "destinations"))
        self._record_translated(sidecar)
        if sidecar.has_missed:
            self._gaps = self._gaps | {sidecar.service}


def _between_services(link: ComposeLink) -> ComposeLink:
    return ComposeLink(service_of(link.caller), service_of(link.callee), link.port)
