"""The rules and sockets with which a sidecar gives incoming datagrams to the hub.

Theory of operation.
To divert a datagram, a rule logs it to a netlink socket and drops it. The rule runs just before
delivery, when fragments have been joined. The hub reads that socket, applies the toxics, and
sends the result through a raw socket, with the original addresses and ports. It comes back over
loopback, which the rules ignore. Of all other datagrams, the hub only gets a few copies.

`redirect` would miss flows that exist already, and `tproxy` misses connected sockets.
"""

from __future__ import annotations

import fcntl
import os
import socket
import struct
from contextlib import suppress
from enum import StrEnum

from straybit_faults.attach.nflog import MAX_LOGGED, LogGroup, subscribe
from straybit_faults.attach.nftables import NFT_TABLE, HostSet, NftTable

SAMPLES_PER_S = 10
"""Limits the copies for each sender and port."""
MAX_SAMPLED = 1_024
"""Number of senders and ports that are sampled at the same time."""

_BATCH_MARK = 0x5B16FFFF
_SIOCGIFMTU = 0x8921


class Treatment(StrEnum):
    """What the rules did with a logged datagram. Only a diverted one was dropped."""

    DIVERTED = "diverted"
    SAMPLED = "sampled"
    MULTICAST = "multicast"
    """It cannot be diverted, because other hosts would get the injected copy."""
    UNUSUAL = "unusual"
    """It cannot be rebuilt: it is a batch (UDP_SEGMENT), too large, or has IPv6 extensions."""


def open_tap() -> dict[str, int]:
    """Return the descriptors for a `DatagramTap` in this namespace, by name. Raises OSError."""
    fds = {"log": subscribe(LogGroup.DATAGRAMS).detach(), **_open_family(socket.AF_INET, "")}
    with suppress(OSError):  # the kernel may have no IPv6
        fds |= _open_family(socket.AF_INET6, "6")
    return fds


def _open_family(family: int, suffix: str) -> dict[str, int]:
    fds = {f"raw{suffix}": socket.socket(family, socket.SOCK_RAW, socket.IPPROTO_RAW).detach()}
    for name in (f"udp{suffix}", f"snmp{suffix}"):
        fds[name] = os.open(f"/proc/net/{name}", os.O_RDONLY)
    return fds


class DiversionRules:
    """Logs the incoming datagrams of this namespace. Methods raise OSError."""

    def __init__(self, table: NftTable) -> None:
        self._table = table
        self._is_started = False

    def start(self) -> None:
        """Create the chains. Nothing is logged before the first call of `divert`."""
        commands = [
            f"add chain {NFT_TABLE} batches {{ type filter hook prerouting priority -450; }}",
            f"add chain {NFT_TABLE} datagrams {{ type filter hook input priority 310; }}",
        ]
        for treatment in (Treatment.SAMPLED, Treatment.MULTICAST, Treatment.UNUSUAL):
            commands += _sampling_chain(treatment)
        self._table.run("\n".join(commands))
        self._is_started = True

    def divert(self, senders: HostSet, outsiders: HostSet) -> None:
        """Divert the datagrams of `senders`, and sample all others.

        Replies from `outsiders`, such as name servers, belong to no link and are left alone.
        """
        rules = ["meta l4proto != udp return", "iif lo return"]
        rules += [
            f"{match} ct direction reply return" for match in outsiders.matches("saddr").values()
        ]
        rules += [
            f"meta pkttype != host goto log_{Treatment.MULTICAST}",
            f"meta mark {_BATCH_MARK} goto log_{Treatment.UNUSUAL}",
            f"meta length > {MAX_LOGGED} goto log_{Treatment.UNUSUAL}",
            f"ip6 nexthdr != udp goto log_{Treatment.UNUSUAL}",
        ]
        for match in senders.matches("saddr").values():
            rules.append(f"{match} {_log(Treatment.DIVERTED)} drop")
        rules.append(f"goto log_{Treatment.SAMPLED}")

        # Before fragments are joined, only a batch can be larger than the interface allows.
        marking = [
            f"iif {index} meta l4proto udp meta length > {_mtu(name)} meta mark set {_BATCH_MARK}"
            for index, name in socket.if_nameindex()
        ]
        self._table.run("\n".join([*_refill("batches", marking), *_refill("datagrams", rules)]))

    def stop(self) -> None:
        """Let all datagrams reach the service directly."""
        if self._is_started:
            self._table.run(f"flush chain {NFT_TABLE} datagrams")


def _sampling_chain(treatment: Treatment) -> list[str]:
    chain = f"log_{treatment}"
    commands = [f"add chain {NFT_TABLE} {chain}"]
    for family, address_type in (("ip", "ipv4_addr"), ("ip6", "ipv6_addr")):
        name = f"{treatment}_{family}"
        options = f"flags dynamic, timeout; timeout 2s; size {MAX_SAMPLED};"
        entry = f"{family} saddr . udp dport limit rate {SAMPLES_PER_S}/second"
        commands += [
            f"add set {NFT_TABLE} {name} {{ type {address_type} . inet_service; {options} }}",
            f"add rule {NFT_TABLE} {chain} update @{name} {{ {entry} }} {_log(treatment)}",
        ]
    return commands


def _log(treatment: Treatment) -> str:
    return f'log prefix "{treatment}" group {LogGroup.DATAGRAMS}'


def _refill(chain: str, rules: list[str]) -> list[str]:
    additions = [f"add rule {NFT_TABLE} {chain} {rule}" for rule in rules]
    return [f"flush chain {NFT_TABLE} {chain}", *additions]


def _mtu(interface: str) -> int:
    """Return the size of the largest packet on an interface; see netdevice(7)."""
    with socket.socket() as sock:
        reply = fcntl.ioctl(sock, _SIOCGIFMTU, struct.pack("40s", interface.encode()))
    return int(struct.unpack_from("16xi", reply)[0])
