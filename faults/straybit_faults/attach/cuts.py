"""The rules with which a sidecar drops the packets of a partition, or a share of them.

Theory of operation.
Packets are cut at both ends, so that a cut holds while one end restarts and has no sidecar.
The receiver drops them. The sender cannot: its kernel would tell the program, as EPERM, and TCP
would not back off as it does after a loss. So the sender gives them a multicast source address,
and the next host discards them silently (RFC 1122, 3.2.1.3; RFC 4291, 2.7).

A cut with a rate below 1 must be given to only one end, or each packet would be at risk twice.
It draws with `meta random`, because small kernels have neither `numgen` nor netem.

Neighbour discovery passes, like ARP. Without it, senders would get "no route to host".
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from straybit_faults.attach.nftables import NFT_TABLE, HostSet, NftTable

_INVALID_SOURCE = {"ip": "224.0.0.0", "ip6": "ff02::"}
_RANDOM_VALUES = 2**32

# The first chain runs before connection tracking, and the second after address translation.
# Multicast may have receivers that are not cut off, so only receivers drop it.
_CHAINS = f"""
add chain {NFT_TABLE} cut_in {{ type filter hook prerouting priority -310; }}
flush chain {NFT_TABLE} cut_in
add rule {NFT_TABLE} cut_in iif lo return
add rule {NFT_TABLE} cut_in icmpv6 type 130-143 return
add rule {NFT_TABLE} cut_in ip saddr {_INVALID_SOURCE["ip"]} drop
add chain {NFT_TABLE} cut_out {{ type filter hook postrouting priority 310; }}
flush chain {NFT_TABLE} cut_out
add rule {NFT_TABLE} cut_out oif lo return
add rule {NFT_TABLE} cut_out icmpv6 type 130-143 return
add rule {NFT_TABLE} cut_out ip daddr 224.0.0.0/3 return
add rule {NFT_TABLE} cut_out ip6 daddr ff00::/8 return
"""


class PacketCut(NamedTuple):
    """Drops each packet from `senders` or to `receivers` with the probability `rate`."""

    senders: HostSet
    receivers: HostSet
    rate: float


Cuts = Mapping[int, PacketCut]
"""The cuts of one container, by number."""


class CutRules:
    """The cuts of one network namespace, by number. Methods raise RulesError."""

    def __init__(self, table: NftTable) -> None:
        self._table = table
        self._cuts: Cuts = {}

    def put(self, number: int, cut: PacketCut) -> None:
        """Add or replace a cut. An existing cut keeps its count."""
        self._install({**self._cuts, number: cut})

    def count(self, number: int) -> int:
        """Return how many packets a cut has dropped; 0 if there is no such cut."""
        if number not in self._cuts:
            return 0
        return int(self._table.read("counter", f"cut{number}")["packets"])

    def remove(self, number: int) -> int:
        """Remove a cut if it exists, and return its final count."""
        if number not in self._cuts:
            return 0
        self._install({other: cut for other, cut in self._cuts.items() if other != number})
        count = int(self._table.read("counter", f"cut{number}")["packets"])
        self._table.run(f"delete counter {NFT_TABLE} cut{number}")
        return count

    def remove_all(self) -> None:
        """Let all packets pass."""
        if self._cuts:
            self._install({})

    def _install(self, cuts: Cuts) -> None:
        self._table.run(_commands_for(cuts))
        self._cuts = cuts


def _commands_for(cuts: Cuts) -> str:
    """Return the commands that replace all rules.

    Each full cut counts before any of them drops. The others draw from the packets that are left.
    """
    counting = []
    dropping = []
    drawing = []
    for number, cut in cuts.items():
        counting.append(f"add counter {NFT_TABLE} cut{number}")
        count = f"counter name cut{number}"
        for rule, drop in _rules_for(cut):
            if cut.rate == 1:
                counting.append(f"{rule} {count}")
                dropping.append(f"{rule} {drop}")
            else:
                threshold = int(cut.rate * _RANDOM_VALUES)
                drawing.append(f"{rule} meta random <= {threshold} {count} {drop}")
    return "\n".join([_CHAINS, *counting, *dropping, *drawing])


def _rules_for(cut: PacketCut) -> Iterator[tuple[str, str]]:
    """Yield the beginning of each rule, with the statements that drop its packets."""
    for match in cut.senders.matches("saddr").values():
        yield f"add rule {NFT_TABLE} cut_in {match}", "drop"
    for family, match in cut.receivers.matches("daddr").items():
        invalidate = f"{family} saddr set {_INVALID_SOURCE[family]} return"
        yield f"add rule {NFT_TABLE} cut_out {match}", invalidate
