"""The rules with which a sidecar redirects TCP connections; see nft(8)."""

from __future__ import annotations

from collections.abc import Iterator

from straybit_faults.attach.nflog import LogGroup
from straybit_faults.attach.nftables import NFT_TABLE, NftTable

FIRST_MARK = 0x5B170000
"""The packet mark of the first caller. It is arbitrary, and unlike those of known programs."""
RELAY_MARK = 0x5B16FFFE
REFUSE_MARK = 0x5B16FFFD
"""The packet marks of a SYN that the sidecar sends again; see `admission`."""
MAX_CALLERS = 4_096
"""Further callers appear to the service under its own address."""
DISGUISE_PORTS = "10000-32767"
"""Source ports for calls in the name of a caller. They lie below those that it would choose."""

_SYN = "tcp flags & (syn | ack) == syn"
# Connection tracking alone would take any packet of an older connection for new.
_NEW = f"{_SYN} ct state new"
_ENDS = "inet_service; flags dynamic; size 65535;"

# A SYN that the container's own rules have translated cannot be sent again, so it is only recorded.
_INCOMING = f"""
add chain {NFT_TABLE} incoming {{ type filter hook input priority 99; }}
add rule {NFT_TABLE} incoming iif lo return
add rule {NFT_TABLE} incoming ct status dnat return
add rule {NFT_TABLE} incoming {_NEW} meta pkttype host log group {LogGroup.OPENING} drop
add chain {NFT_TABLE} admitted {{ type nat hook output priority -101; }}
add chain {NFT_TABLE} disguise {{ type nat hook postrouting priority 99; }}
add set {NFT_TABLE} translated4 {{ type ipv4_addr . {_ENDS} }}
add set {NFT_TABLE} translated6 {{ type ipv6_addr . {_ENDS} }}
add chain {NFT_TABLE} translated {{ type filter hook prerouting priority 0; }}
add rule {NFT_TABLE} translated ct status & (dnat | confirmed) != dnat return
add rule {NFT_TABLE} translated {_NEW} add @translated4 {{ ip saddr . tcp dport }}
add rule {NFT_TABLE} translated {_NEW} add @translated6 {{ ip6 saddr . tcp dport }}
"""

# Name servers and time servers are not recorded, because they get none of the application's data.
_OUTGOING = f"""
add set {NFT_TABLE} called4 {{ type ipv4_addr . {_ENDS} }}
add set {NFT_TABLE} called6 {{ type ipv6_addr . {_ENDS} }}
add chain {NFT_TABLE} record
add rule {NFT_TABLE} record th dport {{ 53, 123 }} return
add rule {NFT_TABLE} record add @called4 {{ ip daddr . th dport }}
add rule {NFT_TABLE} record add @called6 {{ ip6 daddr . th dport }}
add chain {NFT_TABLE} outgoing {{ type filter hook output priority 0; }}
add rule {NFT_TABLE} outgoing oif != lo {_SYN} goto record
add rule {NFT_TABLE} outgoing oif != lo meta l4proto udp ct state new goto record
"""


class RedirectRules:
    """Redirects incoming TCP connections to one of two ports, and records outgoing ones.

    Methods raise RulesError.
    """

    def __init__(self, table: NftTable, *, relay_port: int, closed_port: int) -> None:
        self._table = table
        self._marks: dict[str, int] = {}
        relaying = _translation(RELAY_MARK, relay_port)
        refusing = _translation(REFUSE_MARK, closed_port)
        self._run("\n".join([_INCOMING, _OUTGOING, *relaying, *refusing]))

    def mark_for(self, caller: str) -> int:
        """Return a packet mark with which a local connection appears to come from `caller`."""
        if caller not in self._marks and len(self._marks) < MAX_CALLERS:
            mark = FIRST_MARK + len(self._marks)
            source = f"ip6 to [{caller}]" if ":" in caller else f"ip to {caller}"
            match = f"oif lo meta mark {mark} meta l4proto tcp"
            self._run(f"add rule {NFT_TABLE} disguise {match} snat {source}:{DISGUISE_PORTS}")
            self._marks[caller] = mark
        return self._marks.get(caller, 0)

    def destinations(self) -> Iterator[tuple[str, int]]:
        """Yield the address and port of everything that the container has tried to reach."""
        return self._recorded("called")

    def translated(self) -> Iterator[tuple[str, int]]:
        """Yield the caller and port of connections that the container has redirected itself."""
        return self._recorded("translated")

    def stop_redirecting(self) -> None:
        """Let new connections reach the service directly. Redirected ones keep working."""
        self._run(f"flush chain {NFT_TABLE} incoming")

    def _recorded(self, name: str) -> Iterator[tuple[str, int]]:
        for ip_version in (4, 6):
            for element in self._table.read("set", f"{name}{ip_version}").get("elem", ()):
                address, port = element["concat"]
                yield address, int(port)

    def _run(self, commands: str) -> None:
        self._table.run(commands)


def _translation(mark: int, port: int) -> list[str]:
    """Return the rules that change the port of a marked SYN."""
    # `redirect` would change the address to 127.0.0.1, from which no reply can leave.
    rule = f"add rule {NFT_TABLE} admitted meta mark {mark} meta l4proto tcp"
    return [f"{rule} dnat {family} to {family} daddr : {port}" for family in ("ip", "ip6")]
