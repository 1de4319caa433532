"""Which service sends datagrams to which, for `straybit links`."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from ipaddress import ip_address
from typing import NamedTuple

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError
from straybit.targets.compose.containers.application import Application
from straybit_faults.attach.frames import SeenDatagrams
from straybit_faults.attach.link_set import stable_port
from straybit_faults.attach.sockets import UDP_TABLES, parse_sockets
from straybit_faults.toxics.transports import DATAGRAM

_TRACKED_FLOWS = "/proc/net/nf_conntrack"
_DESTINATION = re.compile(r"dst=(\S+) sport=\d+ dport=(\d+)")


class DatagramLink(NamedTuple):
    """A flow of UDP datagrams from the service `caller` to a port of the service `callee`.

    Port 0 stands for ephemeral ports.
    """

    caller: str
    callee: str
    port: int

    def __str__(self) -> str:
        return f"{self.caller} -> {self.callee}:{self.port or '*'}/udp"


def describe_samples(samples: Iterable[SeenDatagrams]) -> dict[DatagramLink, str]:
    """Return a phrase for each UDP flow in sampled datagrams, which names the flow's protocols."""
    descriptions = {}
    for seen in samples:
        wires = ", ".join(sorted(seen.kinds.keys() - {DATAGRAM}))
        description = f"datagrams ({wires})" if wires else "datagrams"
        if seen.passed_by:
            description += ", some out of reach of toxics"
        for port in seen.ports:
            descriptions[_link(seen.sender, seen.receiver, port)] = description
    return descriptions


def watch_datagrams(application: Application) -> tuple[set[DatagramLink], set[str]]:
    """Return the UDP flows between services, and the services that listen on UDP.

    Both come from the kernel's tables in each container. Those have connected sockets. They have
    other recent datagrams only if the kernel lists tracked flows, and the service runs as root.
    """
    owners = {
        address: application.service_in(summary)
        for summary in application.summaries("running")
        for address in summary.addresses
    }
    command = ["cat", *map(str, UDP_TABLES), _TRACKED_FLOWS]
    containers = application.containers()
    links = set()
    listeners = set()
    for name in containers:
        service = service_of(name)
        if service not in owners.values():
            continue
        tables = ""
        with suppress(EngineError):  # the container has exited
            tables = containers.execute(name, command, check=False)
        if any(not sock.peer_port for sock in parse_sockets(tables)):
            listeners.add(service)
        for address, port in find_destinations(tables):
            if address in owners and owners[address] != service:
                links.add(_link(service, owners[address], port))
    return links, listeners


def find_destinations(tables: str) -> Iterator[tuple[str, int]]:
    """Yield the destinations of UDP datagrams, from the kernel's socket and conntrack tables."""
    for sock in parse_sockets(tables):
        if sock.peer_port:
            yield sock.peer, sock.peer_port
    for line in tables.splitlines():
        if " udp " in line:
            used_directions = line.partition("[UNREPLIED]")[0]
            for address, port in _DESTINATION.findall(used_directions):
                yield str(ip_address(address)), int(port)


def _link(sender: str, receiver: str, port: int) -> DatagramLink:
    return DatagramLink(sender, receiver, stable_port(port))
