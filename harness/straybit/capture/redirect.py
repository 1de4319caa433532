"""Redirect the TCP connections of this process to links, without changing its configuration."""

from __future__ import annotations

import socket
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Any

from straybit.target import Address


def usual_name(host: str) -> str:
    """Return the same name for all names of this machine, since servers are told apart by name."""
    return {"localhost": "127.0.0.1", "": "127.0.0.1", "0.0.0.0": "127.0.0.1", "::": "::1"}.get(
        host, host
    )


_DIRECT: ContextVar[bool] = ContextVar("direct", default=False)


@contextmanager
def direct() -> Iterator[None]:
    """Do not redirect connections that this thread makes during the block."""
    token = _DIRECT.set(True)
    try:
        yield
    finally:
        _DIRECT.reset(token)


_connected: set[int] = set()
"""File descriptors of sockets that were redirected to a link; some may be closed."""


def acknowledge() -> None:
    """Make the kernel acknowledge received data at once, not up to 40 ms later,
    because receipts depend on it.
    """
    for descriptor in tuple(_connected) if hasattr(socket, "TCP_QUICKACK") else ():
        try:
            sock = socket.socket(fileno=descriptor)
        except OSError:  # closed, or something else by now
            _connected.discard(descriptor)
            continue
        with suppress(OSError):
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
        sock.detach()


class Redirect:
    """While installed, redirects every TCP connection of a Python client as `route` says.

    None leaves it unchanged.
    If `route` raises OSError, the client gets that error.
    This works for clients that use Python's sockets: redis-py, urllib3, asyncio and most drivers.
    It does not work for libpq and other C libraries, or for uvloop,
    which make their own connections.
    """

    def __init__(self, route: Callable[[str, int], Address | None]) -> None:
        self.route = route
        self.others: set[str] = set()
        """Descriptions of connections that no link can carry."""
        self._ours: set[Callable[..., Any]] = set()
        self._usual: dict[tuple[type, str], Any] = {}
        """The original method of each class of sockets; None if the class inherits it."""

    @property
    def is_installed(self) -> bool:
        """Whether a new socket's connection would be redirected."""
        return socket.socket.connect in self._ours

    def install(self) -> None:
        """Replace `connect` and `connect_ex` of all sockets, and record datagrams.

        Repeat this as often as you like.
        Others replace the same methods:
        gevent and eventlet bring their own class, pytest-socket restores the originals
        after each test. Their methods are then called with the new address.
        """
        kind = socket.socket
        for name, replace in (
            ("connect", self._wrap_connect),
            ("connect_ex", self._wrap_connect),
            ("sendto", self._wrap_sendto),
        ):
            method = getattr(kind, name)
            if method not in self._ours:
                self._usual.setdefault((kind, name), vars(kind).get(name))
                ours = replace(method)
                self._ours.add(ours)
                setattr(kind, name, ours)

    def remove(self) -> None:
        """Put the previous methods back."""
        for (kind, name), method in self._usual.items():
            if method is not None:
                setattr(kind, name, method)
            elif name in vars(kind):
                delattr(kind, name)
        self._usual.clear()

    def _wrap_connect(self, connect: Callable[..., Any]) -> Callable[..., Any]:
        def redirected(sock: socket.socket, address: Any) -> Any:  # noqa: ANN401 - as socket has it
            return connect(sock, self._translate(sock, address))

        return redirected

    def _wrap_sendto(self, sendto: Callable[..., Any]) -> Callable[..., Any]:
        def noted(sock: socket.socket, data: Any, *rest: Any) -> Any:  # noqa: ANN401 - flags may come first
            if sock.type != socket.SOCK_STREAM:
                self._translate(sock, rest[-1])
            return sendto(sock, data, *rest)

        return noted

    def _translate(self, sock: socket.socket, address: Any) -> Any:  # noqa: ANN401 - as socket has it
        if _DIRECT.get():
            return address
        if sock.family == socket.AF_UNIX:
            self.others.add(
                f"the Unix socket {address if isinstance(address, str) else '(unnamed)'}"
            )
            return address
        if sock.family not in (socket.AF_INET, socket.AF_INET6):
            return address
        host, port = usual_name(address[0]), address[1]
        if sock.type != socket.SOCK_STREAM:
            self.others.add(f"{host}:{port} over UDP")
            return address
        found = self.route(host, port)
        if found is None:
            return address
        _connected.add(sock.fileno())
        return found if sock.family == socket.AF_INET else (f"::ffff:{found[0]}", found[1], 0, 0)
