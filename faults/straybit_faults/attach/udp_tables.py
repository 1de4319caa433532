"""What the kernel's tables say about the delivery of datagrams; pure. See proc_net(5)."""

from __future__ import annotations

from typing import NamedTuple

from straybit_faults.attach.envelope import Envelope
from straybit_faults.attach.sockets import parse_end


class ReceiveQueue(NamedTuple):
    """The bytes that wait in a socket, and the number of datagrams that it has dropped."""

    waiting: int
    drops: int


def queues_for(envelope: Envelope, tables: str) -> dict[str, ReceiveQueue]:
    """Return the sockets in /proc/net/udp and udp6 that may take a datagram, by inode."""
    addresses = {envelope.destination, "::"}
    if not envelope.is_ipv6:
        addresses.add("0.0.0.0")
    sender = (envelope.source, envelope.source_port)
    queues = {}
    for line in tables.splitlines():
        _, local, remote, _, sizes, _, _, _, _, inode, *_, drops = line.split()
        if not local.endswith(f":{envelope.port:04X}"):
            continue
        address, _port = parse_end(local)
        accepts_sender = remote.endswith(":0000") or parse_end(remote) == sender
        if address in addresses and accepts_sender:
            queues[inode] = ReceiveQueue(int(sizes.partition(":")[2], 16), int(drops))
    return queues


def count_refused(statistics: str) -> int:
    """Return how many datagrams no socket took, according to /proc/net/snmp and snmp6."""
    rows = [line.split() for line in statistics.splitlines()]
    names, values = (row for row in rows if row[0] == "Udp:")
    counters = dict(zip(names, values, strict=True))
    counters |= {row[0]: row[1] for row in rows if row[0].startswith("Udp6")}
    refusals = ("NoPorts", "InErrors", "Udp6NoPorts", "Udp6InErrors")
    return sum(int(counters.get(name, 0)) for name in refusals)
