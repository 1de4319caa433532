"""Names of links, which must be the same in every run although some servers take a random port."""

from __future__ import annotations

import errno
import socket
from collections.abc import Iterator
from contextlib import suppress
from itertools import count
from pathlib import Path

from straybit.capture.allowlist import is_loopback
from straybit.capture.redirect import direct

_LISTENING = "0A"
"""A socket's state in Linux's table of TCP connections."""

CONNECT_S = 2.0
"""How long a server on another machine may take to accept a connection."""

EPHEMERAL = 32_768
"""Linux assigns ports from here on to servers that ask for any port (ip_local_port_range)."""


def link_names(host: str, port: int) -> Iterator[str]:
    """Yield the names that the link to a server may have, such as `127.0.0.1:6379`.

    The first free one is used.
    A port that the kernel chose is left out of the name: `127.0.0.1:any`, `127.0.0.1:any2`, ...
    The names contain only characters that are allowed in a flip id.
    """
    place = "localhost6" if host == "::1" else host.replace(":", "-")
    if port < EPHEMERAL:
        yield f"{place}:{port}"
        return
    yield f"{place}:any"
    yield from (f"{place}:any{number}" for number in count(2))


def display_name(link: str) -> str:
    """Return a link's name for people,
    such as `127.0.0.1 (random port 2)` instead of `127.0.0.1:any2`.
    """
    host, _, port = link.partition(":")
    if not port.startswith("any"):
        return link
    return f"{host} (random port {port.removeprefix('any')}".rstrip() + ")"


def is_down(host: str, port: int) -> bool:
    """Return whether that is a port of this machine on which nothing listens."""
    return is_loopback(host) and not is_open(host, port)


def is_gone(host: str, port: int) -> bool:
    """Return whether a server has ended,
    although connections that it closed may still block its port.

    This takes longer than `is_open` if there are many connections.
    A server on another machine gets a connection.
    """
    if not is_loopback(host):
        with suppress(OSError), direct(), socket.create_connection((host, port), CONNECT_S):
            return False
        return True
    if not is_open(host, port):
        return True
    tables = [path for path in map(Path, ("/proc/net/tcp", "/proc/net/tcp6")) if path.exists()]
    sockets = [line.split()[1:4] for path in tables for line in path.read_text().splitlines()[1:]]
    listening = {
        int(local.rpartition(":")[2], 16) for local, _, state in sockets if state == _LISTENING
    }
    return bool(sockets) and port not in listening


def is_open(host: str, port: int) -> bool:
    """Return whether something listens on that port of this machine, without connecting:
    a server might count that.

    This tries to bind the port, which fails if there is a listener.
    Ports that need privileges also seem to be open.
    """
    with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((host, port))
        except OSError as error:
            return error.errno != errno.EADDRNOTAVAIL  # such as `::1` in a container without IPv6
    return False
