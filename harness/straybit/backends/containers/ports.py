"""Keep the published addresses of a container working across its restarts.

Theory of operation.
A port that the engine chose (`-P`, `127.0.0.1::80`, Testcontainers) is released when its container
exits, and the next start gets another one. Clients still have the first address.
So this process reserves that address while the container is down,
and forwards it to the current port while the container runs.
A fixed port only moves if the container is replaced, and is then forwarded in the same way.
"""

from __future__ import annotations

import errno
import threading
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import ip_address

from straybit.backends.containers.bindings import PortBinding, outer_ports
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.forwarder import CAN_RESERVE, PortForwarder, tcp_socket
from straybit.backends.containers.mirror import PortMirror
from straybit.backends.containers.route import PortRoute


@dataclass
class _FirstPort:
    """The outer port at which a binding was first seen.

    `is_local` means that it is a TCP port of this machine.
    """

    binding: PortBinding
    number: int
    is_local: bool
    forwarder: PortForwarder | None = None

    @property
    def can_be_kept(self) -> bool:
        return self.is_local and ip_address(self.binding.host).is_loopback

    def lead_to(self, current: int | None) -> None:
        """Forward to the current port; refuse connections if there is none. Raises OSError."""
        if self.forwarder is not None and self.forwarder.target == current:
            return
        self.release()
        if current is None and CAN_RESERVE and not self.binding.is_fixed:
            with suppress(OSError):  # the engine may not have released it yet
                self.forwarder = PortForwarder(self.binding.host, self.number)
        elif current is not None and current != self.number:
            self.forwarder = PortForwarder(self.binding.host, self.number)
            self.forwarder.forward(current)

    def release(self) -> None:
        if self.forwarder is not None:
            self.forwarder.close()
            self.forwarder = None


class PortKeeper:
    """The published ports of one container. Call `update` after each exit and start. Thread-safe.

    `inspect` returns the container's details. `say` is told once of each port that moves.
    """

    def __init__(
        self,
        name: str,
        inspect: Callable[[], ContainerDetails],
        say: Callable[[str], None],
        route: PortRoute,
    ) -> None:
        self._name = name
        self._inspect = inspect
        self._say = say
        self._route = route
        self._mirror = PortMirror(name, route, say)
        self._first: dict[PortBinding, _FirstPort] = {}
        self._announced: set[str] = set()
        self._lock = threading.RLock()
        self._is_closed = False
        self.update()

    def address(self, inner: int) -> tuple[str, int]:
        """Return the lasting address of a TCP port, with IPv4 if possible. Raises EngineError."""
        with self._lock:
            ports = [port for port in self._first.values() if str(port.binding) == f"{inner}/tcp"]
        if not ports and not self._inspect().state.running:
            raise EngineError(f"{self._name} is not running, so its port {inner} has no address.")
        if not ports:
            raise EngineError(
                f"{self._name} does not publish its port {inner}. "
                f'Add "127.0.0.1::{inner}" to its `ports`, and run `docker compose up -d`.'
            )
        for port in sorted(ports, key=lambda port: ip_address(port.binding.host).version):
            if port.can_be_kept or (port.is_local and port.binding.is_fixed):
                return port.binding.host, port.number
        raise EngineError(
            f"Port {inner} of {self._name} has no lasting address on this machine. "
            "Publish it on 127.0.0.1."
        )

    def lost_by_restart(self) -> list[PortBinding]:
        """Return the bindings that would move, and whose first address cannot be kept."""
        with self._lock:
            moving = [port for port in self._first.values() if not port.binding.is_fixed]
        kept = {str(port.binding) for port in moving if self._stays_for_clients(port)}
        lost = [port.binding for port in moving if not self._stays_for_clients(port)]
        # The engine also lists an IPv6 address on a machine whose loopback has none.
        return [binding for binding in lost if binding.host != "::1" or str(binding) not in kept]

    def update(self) -> None:
        """Make the first addresses behave like the current ones. Raises EngineError."""
        with self._lock:
            if self._is_closed:
                return
            details = self._inspect()
            published = outer_ports(details)
            here = self._mirror.update(published)
            current = published | here
            for binding, number in current.items():
                if binding not in self._first:
                    is_local = binding in here and _is_taken(binding.host, number)
                    self._first[binding] = _FirstPort(binding, number, is_local)
            for binding, port in self._first.items():
                self._follow(port, _current_port(binding, current), details.name)

    def close(self) -> None:
        """Stop forwarding."""
        with self._lock:
            self._is_closed = True
            for port in self._first.values():
                port.release()

    def _stays_for_clients(self, port: _FirstPort) -> bool:
        # Clients may call a public port of another machine by its name, as Testcontainers does.
        return port.can_be_kept and (self._route.is_direct or not port.binding.is_public)

    def _follow(self, port: _FirstPort, current: int | None, container: str) -> None:
        move = (
            f"The engine moved port {port.binding} of {self._name} from {port.number} to {current}"
        )
        if port.can_be_kept:
            try:
                port.lead_to(current)
            except OSError as error:
                raise EngineError(
                    f"{move}, and straybit cannot keep the old one ({error.strerror}). "
                    "Publish it at a fixed port."
                ) from None
        if current not in (None, port.number) and str(port.binding) not in self._announced:
            self._announced.add(str(port.binding))
            fate = "works on loopback until straybit ends" if port.can_be_kept else "is gone"
            cause = "Its container is new" if port.binding.is_fixed else "Every start moves it"
            self._say(
                f"{move}. The old port {fate}. "
                f"{cause}; `docker port {container}` shows the current one."
            )


def _current_port(binding: PortBinding, current: Mapping[PortBinding, int]) -> int | None:
    """Return the outer port of a binding. A new container may publish it in another way."""
    if binding in current:
        return current[binding]
    for other, number in current.items():
        if str(other) == str(binding) and other.host == binding.host:
            return number
    return None


def _is_taken(host: str, port: int) -> bool:
    """Return whether a TCP port is in use here. The engine may list one that is not."""
    try:
        with tcp_socket(host) as probe:
            probe.bind((host, port))
    except OSError as error:
        return error.errno in (errno.EADDRINUSE, errno.EACCES)  # only root may try low ports
    return False
