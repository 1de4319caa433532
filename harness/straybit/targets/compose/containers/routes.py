"""The way from this process to any port of a container, by its name.

Theory of operation.
A container's address is looked up when it is needed, since containers that start in another order
swap theirs. If the engine's networks are not on this machine, a tunnel leads to the engine's host,
which no fault hits.
A server that only trusts its own loopback needs a tunnel into its container's network. That one
dies with the container, and is started again after it.
In a sealed copy, the engine's host has no address, so a tunnel leads to the copy's gate.
"""

from __future__ import annotations

import threading
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack, closing
from functools import cached_property

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.forwarder import PortForwarder
from straybit.backends.containers.reach import has_bridge_here
from straybit.backends.containers.route import HOST
from straybit.backends.containers.tunnel import PortTunnel, open_tunnel, open_tunnel_in
from straybit.target import Address
from straybit.targets.compose.containers.compose_containers import ComposeContainers

DETAILS_LIFETIME_S = 1.0
"""How long a container's details are cached.

The engine reports a start at once, but a container can also move to another network.
"""
_GATE = "the gate"
"""The name of the tunnel to the gate, which no container can have."""


class NodeRoutes:
    """Finds or opens a TCP route from this process to any port of an application's containers.

    `image` returns an image with Python, for tunnels. `gate` is the id of a container in their
    networks, if Docker's host has no address there. Thread-safe.
    """

    def __init__(
        self, containers: ComposeContainers, image: Callable[[], str], *, gate: str = ""
    ) -> None:
        self._containers = containers
        self._image = image
        self._details: dict[str, tuple[int, float, ContainerDetails]] = {}
        self._tunnels: dict[str, tuple[str, PortTunnel]] = {}
        self._with_clients: set[str] = set()
        self._lasting: dict[tuple[str, int, bool], Address] = {}
        self._locks: dict[str, threading.Lock] = defaultdict(threading.Lock)
        self._cleanup = ExitStack()
        self._gate = gate

    def current(self, name: str, port: int, *, from_inside: bool = False) -> Address:
        """Return an address that leads to a container's port until that container exits.

        Raises ConnectionError.
        """
        try:
            details = self._running(name)
            if from_inside:
                return HOST, self.tunnel_into(name).open_to(HOST, port)
        except EngineError as error:
            raise ConnectionError(str(error)) from None
        return self.to_container(details, port, name=name)

    def to_container(self, details: ContainerDetails, port: int, *, name: str = "it") -> Address:
        """Return a host and port at which this process can reach a port of a running container.

        Raises ConnectionError.
        """
        try:
            address = self._address_of(name, details)
            if gate := self._gate:
                return HOST, self._tunnel(_GATE, gate, gate).open_to(address, port)
            if self._is_direct:
                return address, port
            return HOST, self._tunnel("", "", "").open_to(address, port)
        except EngineError as error:
            raise ConnectionError(str(error)) from None

    def lasting(self, name: str, port: int, *, from_inside: bool = False) -> Address:
        """Return a loopback address that leads to a container's port until `close`."""
        place = name, port, from_inside
        with self._locks[f"{name}:{port}"]:
            if place not in self._lasting:
                forwarder = self._cleanup.enter_context(closing(PortForwarder(HOST, 0)))
                forwarder.forward_to(lambda: self._lead_client(name, port, from_inside=from_inside))
                self._lasting[place] = HOST, forwarder.port
            return self._lasting[place]

    def _lead_client(self, name: str, port: int, *, from_inside: bool) -> Address:
        self._with_clients.add(name)
        return self.current(name, port, from_inside=from_inside)

    def has_had_client(self, name: str) -> bool:
        """Return whether any client has connected through a local port forwarded to a container."""
        return name in self._with_clients

    def hosts_of(self, name: str) -> set[str]:
        """Return the names and addresses by which other containers may know a container."""
        hosts = {service_of(name)}
        try:
            details = self._running(name)
        except (ConnectionError, EngineError):
            details = self._containers.details[name]
        for network in details.network_settings.networks.values():
            hosts.update(network.aliases)
        return hosts | {details.name, details.config.hostname, *details.addresses}

    def tunnel_into(self, name: str) -> PortTunnel:
        """Return a TCP tunnel from this process into a container's network. Raises EngineError."""
        details = self._containers.inspect(name)
        return self._tunnel(name, details.id, details.state.started_at)

    def close(self) -> None:
        """Close the local ports and the tunnels that lead to the application's containers."""
        self._cleanup.close()
        while self._tunnels:
            _, (_, tunnel) = self._tunnels.popitem()
            tunnel.close()

    @cached_property
    def _is_direct(self) -> bool:
        return has_bridge_here(self._containers.application.engine)

    def _running(self, name: str) -> ContainerDetails:
        containers = self._containers
        incarnation, now = containers.incarnations[name], time.monotonic()
        seen_in, seen_at, details = self._details.get(name, (-1, now, None))
        if details is not None and seen_in == incarnation and now < seen_at + DETAILS_LIFETIME_S:
            return details
        if containers.ended(name) is not None:
            raise ConnectionRefusedError(f"{name} is not running")
        details = containers.inspect(name)
        if not details.state.running or details.state.restarting:
            raise ConnectionRefusedError(f"{name} is not running")
        self._details[name] = incarnation, now, details
        return details

    def _address_of(self, name: str, details: ContainerDetails) -> str:
        mode = details.host_config.network_mode
        if mode.startswith("container:"):
            owner = self._containers.application.inspect(mode.removeprefix("container:"))
            details = owner or details
        for network in details.network_settings.networks.values():
            if network.ipv4_address:
                return network.ipv4_address
        raise ConnectionError(f"{name} has no IPv4 address")

    def _tunnel(self, name: str, container_id: str, started_at: str) -> PortTunnel:
        """Return the TCP tunnel into a container's network; to Docker's host if `name` is empty.

        Each start of a container has a new network, and so gets a new tunnel.
        """
        with self._locks[name]:
            made_for, tunnel = self._tunnels.get(name, ("", None))
            if tunnel is not None and made_for == started_at and not tunnel.failure:
                return tunnel
            if tunnel is not None:
                del self._tunnels[name]
                tunnel.close()
            if name == _GATE:
                tunnel = open_tunnel_in(container_id)
            else:
                tunnel = open_tunnel(self._image(), container=container_id)
            self._tunnels[name] = started_at, tunnel
            return tunnel
