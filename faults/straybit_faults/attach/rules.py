"""The rules with which a sidecar redirects TCP connections; see nft(8)."""

from __future__ import annotations

from collections.abc import Iterator

from straybit_faults.attach.nftables import NFT_TABLE, NftTable

FIRST_MARK = 0x5B170000
"""The packet mark of the first caller. It is arbitrary, and unlike those of known programs."""
MAX_CALLERS = 4_096
"""Further callers appear to the service under its own address."""
DISGUISE_PORTS = "10000-32767"
"""Source ports for calls in the name of a caller. They lie below those that it would choose."""

# `socket transparent 0` matches if an ordinary socket listens, so closed ports stay closed.
# Only a SYN is redirected: connection tracking takes any packet of an older connection for new.
# Name servers and time servers are not recorded, because they get none of the application's data.
_RULES = """
add chain {table} incoming {{ type nat hook prerouting priority -101; }}
add rule {table} incoming {syn} socket transparent 0 redirect to :{relay_port}
add chain {table} disguise {{ type nat hook postrouting priority 99; }}
add set {table} ipv4 {{ type ipv4_addr . inet_service; flags dynamic; size 65535; }}
add set {table} ipv6 {{ type ipv6_addr . inet_service; flags dynamic; size 65535; }}
add chain {table} record
add rule {table} record th dport {{ 53, 123 }} return
add rule {table} record add @ipv4 {{ ip daddr . th dport }}
add rule {table} record add @ipv6 {{ ip6 daddr . th dport }}
add chain {table} outgoing {{ type filter hook output priority 0; }}
add rule {table} outgoing oif != lo {syn} goto record
add rule {table} outgoing oif != lo meta l4proto udp ct state new goto record
"""
_SYN = "tcp flags & (syn | ack) == syn"


class RedirectRules:
    """Redirects incoming TCP connections to `relay_port`, and records outgoing ones.

    Methods raise RulesError.
    """

    def __init__(self, table: NftTable, relay_port: int) -> None:
        self._table = table
        self._marks: dict[str, int] = {}
        self._table.run(_RULES.format(table=NFT_TABLE, syn=_SYN, relay_port=relay_port))

    def mark_for(self, caller: str) -> int:
        """Return a packet mark with which a local connection appears to come from `caller`."""
        if caller not in self._marks and len(self._marks) < MAX_CALLERS:
            mark = FIRST_MARK + len(self._marks)
            source = f"ip6 to [{caller}]" if ":" in caller else f"ip to {caller}"
            match = f"oif lo meta mark {mark} meta l4proto tcp"
            self._table.run(f"add rule {NFT_TABLE} disguise {match} snat {source}:{DISGUISE_PORTS}")
            self._marks[caller] = mark
        return self._marks.get(caller, 0)

    def destinations(self) -> Iterator[tuple[str, int]]:
        """Yield the address and port of everything that the container has tried to reach."""
        for name in ("ipv4", "ipv6"):
            for element in self._table.read("set", name).get("elem", ()):
                address, port = element["concat"]
                yield address, int(port)

    def stop_redirecting(self) -> None:
        """Let new connections reach the service directly. Redirected ones keep working."""
        self._table.run(f"flush chain {NFT_TABLE} incoming")
