"""The sockets of a network namespace; see proc_net(5)."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from ipaddress import ip_address
from pathlib import Path
from typing import NamedTuple

TABLES = (Path("/proc/net/tcp"), Path("/proc/net/tcp6"))
UDP_TABLES = (Path("/proc/net/udp"), Path("/proc/net/udp6"))
LISTENING = "0A"
OPEN = ("01", "03")
"""The states ESTABLISHED and SYN_RECV."""

_IPV4_IN_IPV6 = bytes(10) + b"\xff\xff"


class TcpSocket(NamedTuple):
    """One socket. `peer` and `peer_port` are its other end, unless it is listening."""

    address: str
    port: int
    peer: str
    peer_port: int
    state: str

    @property
    def ends(self) -> tuple[int, str, int]:
        """What identifies a connection, whatever its state."""
        return self.port, self.peer, self.peer_port


def read_sockets(tables: Iterable[Path] = TABLES) -> list[TcpSocket]:
    """Return the sockets of this process's namespace."""
    return parse_sockets("".join(table.read_text() for table in tables if table.exists()))


def parse_sockets(tables: str) -> list[TcpSocket]:
    """Return the sockets in the content of `TABLES`, except for those on loopback.

    The tables also list connections that were closed in the last minute.
    """
    sockets = []
    for local, remote, state in re.findall(r"^\s*\d+: (\S+) (\S+) (\w\w)", tables, re.MULTILINE):
        address, port = parse_end(local)
        peer, peer_port = parse_end(remote)
        if not ip_address(address).is_loopback and not ip_address(peer).is_loopback:
            sockets.append(TcpSocket(address, port, peer, peer_port, state))
    return sockets


def parse_end(text: str) -> tuple[str, int]:
    """Return an address and a port that are written as in the kernel's tables."""
    address, _, port = text.partition(":")
    words = (bytes.fromhex(word)[::-1] for word in re.findall(".{8}", address))
    return str(ip_address(b"".join(words).removeprefix(_IPV4_IN_IPV6))), int(port, 16)


def listening_ports(sockets: Iterable[TcpSocket]) -> set[int]:
    """Return the ports on which other containers can connect."""
    return {sock.port for sock in sockets if sock.state == LISTENING}


def incoming(sockets: Sequence[TcpSocket]) -> Iterator[TcpSocket]:
    """Yield the open connections that came from elsewhere."""
    ports = listening_ports(sockets)
    for sock in sockets:
        if sock.port in ports and sock.state in OPEN and sock.peer != sock.address:
            yield sock


def outgoing(sockets: Sequence[TcpSocket]) -> Iterator[TcpSocket]:
    """Yield the connections that were opened here and lead elsewhere, also closed ones."""
    ports = listening_ports(sockets)
    for sock in sockets:
        if sock.port not in ports and sock.peer != sock.address:
            yield sock


def link_local_addresses() -> list[str]:
    """Return the link-local IPv6 addresses of this process's namespace."""
    table = Path("/proc/net/if_inet6")
    lines = table.read_text().splitlines() if table.exists() else []
    addresses = [ip_address(bytes.fromhex(line.split()[0])) for line in lines]
    return [str(address) for address in addresses if address.is_link_local]


def count_accepted() -> int:
    """Return how many connections the namespace has ever accepted."""
    lines = Path("/proc/net/snmp").read_text().splitlines()
    names, values = (line.split() for line in lines if line.startswith("Tcp:"))
    return int(values[names.index("PassiveOpens")])
