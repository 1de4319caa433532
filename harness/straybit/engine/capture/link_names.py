"""Stable link names for servers with random ports, and checks of whether a port is in use."""

from __future__ import annotations

import errno
import socket
import sys
from collections.abc import Iterator
from contextlib import suppress
from itertools import count
from pathlib import Path

from straybit.engine.capture.allowlist import is_loopback
from straybit.engine.capture.redirect import direct

_LISTENING = "0A"
"""A socket's state in Linux's table of TCP connections."""

CONNECT_TIMEOUT_S = 2.0
"""How long a server on another machine may take to accept a connection."""

FIRST_EPHEMERAL_PORT = 32_768
"""Linux assigns ephemeral ports starting at this number (ip_local_port_range)."""


def link_names(host: str, port: int) -> Iterator[str]:
    """Yield the names that the link to a server may have, such as `127.0.0.1:6379`.

    The first free one is used.
    A port that the kernel chose is left out of the name: `127.0.0.1:any`, `127.0.0.1:any2`, ...
    The names contain only characters that are allowed in a flip id.
    """
    safe_host = "localhost6" if host == "::1" else host.replace(":", "-")
    if port < FIRST_EPHEMERAL_PORT:
        yield f"{safe_host}:{port}"
        return
    yield f"{safe_host}:any"
    for number in count(2):
        yield f"{safe_host}:any{number}"


def display_name(link: str) -> str:
    """Return the name of a link as reports show it.

    For example, `127.0.0.1:any2` becomes `127.0.0.1 (random port 2)`.
    """
    host, _, port = link.partition(":")
    if not port.startswith("any"):
        return link
    number = port.removeprefix("any")
    return f"{host} (random port {number})" if number else f"{host} (random port)"


def is_down(host: str, port: int) -> bool:
    """Return whether `host` is a loopback address and nothing listens on `port`."""
    return is_loopback(host) and not is_open(host, port)


def is_gone(host: str, port: int) -> bool:
    """Return whether a server has exited, even if its closed connections still block the port.

    This takes longer than `is_open` if there are many connections.
    A server on another machine is tested by connecting to it.
    """
    if not is_loopback(host):
        with suppress(OSError), direct(), socket.create_connection((host, port), CONNECT_TIMEOUT_S):
            return False
        return True
    if not is_open(host, port):
        return True
    sockets = list(_tcp_sockets())
    # macOS has no such tables, and needs none: there, closed connections do not block a port.
    return bool(sockets) and (port, _LISTENING) not in sockets


def _tcp_sockets() -> Iterator[tuple[int, str]]:
    """Yield the local port and the state of each TCP socket that Linux lists."""
    for table in (Path("/proc/net/tcp"), Path("/proc/net/tcp6")):
        if not table.exists():
            continue
        for row in table.read_text().splitlines()[1:]:
            _, local_address, _, state, *_ = row.split()
            yield int(local_address.rpartition(":")[2], 16), state


def is_open(host: str, port: int) -> bool:
    """Return whether something listens on that port of this machine.

    Try to bind the port instead of connecting, because a server might count connections.
    Ports that need privileges also seem to be open.
    """
    if _is_bound(host, port):
        return True
    # macOS lets a socket bind one address while a server listens on all of them.
    all_addresses = "::" if ":" in host else "0.0.0.0"
    return sys.platform != "linux" and _is_bound(all_addresses, port)


def _is_bound(host: str, port: int) -> bool:
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if host == "::" and sys.platform != "linux":  # a server for IPv4 alone does not count
            probe.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        try:
            probe.bind((host, port))
        except OSError as error:
            return error.errno != errno.EADDRNOTAVAIL  # such as `::1` in a container without IPv6
    return False
