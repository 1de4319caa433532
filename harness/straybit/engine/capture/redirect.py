"""Redirect the TCP connections of this process to links, without changing its configuration."""

from __future__ import annotations

import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Any

from straybit.target import Address

_LOOPBACK_ALIASES = {"localhost": "127.0.0.1", "": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}


def canonical_host(host: str) -> str:
    """Return the same name for all names of this machine, since servers are told apart by name."""
    return _LOOPBACK_ALIASES.get(host, host)


_DIRECT: ContextVar[bool] = ContextVar("direct", default=False)


@contextmanager
def direct() -> Iterator[None]:
    """Do not redirect connections that this thread makes during the block."""
    token = _DIRECT.set(True)
    try:
        yield
    finally:
        _DIRECT.reset(token)


_redirected_descriptors: set[int] = set()
"""File descriptors of sockets that were redirected to a link; some may be closed."""


def acknowledge() -> None:
    """Make the kernel acknowledge received data now, and not up to 40 ms later.

    A flip counts as delivered only when it was acknowledged.
    """
    if not hasattr(socket, "TCP_QUICKACK"):
        return
    for descriptor in tuple(_redirected_descriptors):
        try:
            sock = socket.socket(fileno=descriptor)
        except OSError:  # closed, or no longer a socket
            _redirected_descriptors.discard(descriptor)
            continue
        with suppress(OSError):
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
        sock.detach()


class Redirect:
    """While installed, sends every TCP connection to the address that `route` returns.

    If `route` returns None, the connection is not redirected. If `route` raises OSError, the client
    gets that error.

    This works for clients that use Python's sockets: redis-py, urllib3, asyncio and most drivers.
    It does not work for libpq and other C libraries, or for uvloop, which make their own
    connections.
    """

    def __init__(self, route: Callable[[str, int], Address | None]) -> None:
        self.route = route
        self.others: set[str] = set()
        """Descriptions of connections that no link can carry."""
        self._wrappers: set[Callable[..., Any]] = set()
        self._originals: dict[tuple[type, str], Any] = {}
        """The original method of each class of sockets; None if the class inherits it."""

    @property
    def is_installed(self) -> bool:
        """Whether a new socket's connection would be redirected."""
        return socket.socket.connect in self._wrappers

    def install(self) -> None:
        """Replace `connect` and `connect_ex` of all sockets, and record datagrams.

        It is safe to call this again, and often necessary, because libraries replace the same
        methods: gevent and eventlet bring their own class, and pytest-socket restores the originals
        after each test. Their methods are then called with the new address.
        """
        socket_class = socket.socket
        wrap_by_name = {
            "connect": self._wrap_connect,
            "connect_ex": self._wrap_connect,
            "sendto": self._wrap_sendto,
        }
        for name, wrap in wrap_by_name.items():
            method = getattr(socket_class, name)
            if method not in self._wrappers:
                self._originals.setdefault((socket_class, name), vars(socket_class).get(name))
                wrapper = wrap(method)
                self._wrappers.add(wrapper)
                setattr(socket_class, name, wrapper)

    def remove(self) -> None:
        """Restore the original methods."""
        for (socket_class, name), method in self._originals.items():
            if method is not None:
                setattr(socket_class, name, method)
            elif name in vars(socket_class):
                delattr(socket_class, name)
        self._originals.clear()

    def _wrap_connect(self, connect: Callable[..., Any]) -> Callable[..., Any]:
        def redirected(sock: socket.socket, address: Any) -> Any:  # noqa: ANN401 - as in socket
            return connect(sock, self._translate(sock, address))

        return redirected

    def _wrap_sendto(self, sendto: Callable[..., Any]) -> Callable[..., Any]:
        def recorded(sock: socket.socket, data: Any, *rest: Any) -> Any:  # noqa: ANN401 - flags may come first
            if sock.type != socket.SOCK_STREAM:
                self._translate(sock, rest[-1])
            return sendto(sock, data, *rest)

        return recorded

    def _translate(self, sock: socket.socket, address: Any) -> Any:  # noqa: ANN401 - as in socket
        if _DIRECT.get():
            return address
        if sock.family == socket.AF_UNIX:
            path = address if isinstance(address, str) else "(unnamed)"
            self.others.add(f"the Unix socket {path}")
            return address
        if sock.family not in (socket.AF_INET, socket.AF_INET6):
            return address
        host, port = canonical_host(address[0]), address[1]
        if sock.type != socket.SOCK_STREAM:
            self.others.add(f"{host}:{port} over UDP")
            return address
        link_address = self.route(host, port)
        if link_address is None:
            return address
        _redirected_descriptors.add(sock.fileno())
        return link_address if sock.family == socket.AF_INET else _as_ipv6(link_address)


def _as_ipv6(address: Address) -> tuple[str, int, int, int]:
    """Return a link's IPv4 address as an IPv4-mapped IPv6 address."""
    host, port = address
    return (f"::ffff:{host}", port, 0, 0)
