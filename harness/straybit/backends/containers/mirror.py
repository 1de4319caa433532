"""Make the published ports of a container appear on this machine, wherever the engine runs."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from ipaddress import ip_address

from straybit.backends.containers.bindings import PortBinding
from straybit.backends.containers.route import PortRoute


class PortMirror:
    """Keeps a route open for the TCP ports that one container has on the engine's loopback.

    `say` is told once of each port that has another number here.
    """

    def __init__(self, name: str, route: PortRoute, say: Callable[[str], None]) -> None:
        self._name = name
        self._route = route
        self._say = say
        self._published: dict[PortBinding, int] = {}
        self._announced: set[PortBinding] = set()

    def update(self, published: Mapping[PortBinding, int]) -> dict[PortBinding, int]:
        """Take the engine's current ports, and return those here. Raises EngineError."""
        for binding, port in self._published.items():
            if published.get(binding) != port:
                self._route.shut(binding.host, port, reserve=binding.is_fixed)
        self._published = {
            binding: port
            for binding, port in published.items()
            if self._carries(binding, published)
        }
        return {binding: self._open(binding, port) for binding, port in self._published.items()}

    def _carries(self, binding: PortBinding, all_bindings: Collection[PortBinding]) -> bool:
        if binding.protocol != "tcp":
            return False
        if self._route.is_direct:
            return True
        # Either machine may lack IPv6. A client that is refused there tries IPv4 next.
        hosts = {other.host for other in all_bindings if str(other) == str(binding)}
        is_duplicate = binding.host == "::1" and "127.0.0.1" in hosts
        return ip_address(binding.host).is_loopback and not is_duplicate

    def _open(self, binding: PortBinding, port: int) -> int:
        local_port = self._route.open(binding.host, port)
        if local_port != port and binding not in self._announced:
            self._announced.add(binding)
            self._say(
                f"The engine publishes {self._name} at port {port} of another machine. Here, that "
                f"port is taken or needs privileges, so straybit forwards port {local_port} "
                f"instead. A call to localhost:{port} may reach another program."
            )
        return local_port
