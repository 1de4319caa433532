"""The nftables rules of a sidecar; see nft(8) and libnftables(3)."""

from __future__ import annotations

import ctypes
import json
import socket
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

NFT_TABLE = "inet straybit"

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
create table {table} {{ flags owner; }}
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
_JSON_OUTPUT = 1 << 4
_NETLINK_NETFILTER = 12


class RulesError(OSError):
    """Raised when the kernel refuses a rule, or nftables is not installed."""


class RedirectRules:
    """Redirects incoming TCP connections to `relay_port`, and records outgoing ones.

    Methods raise RulesError.
    """

    def __init__(self, relay_port: int) -> None:
        try:
            self._library = ctypes.CDLL("libnftables.so.1")
        except OSError:
            raise RulesError("the proxy's image has no nftables") from None
        self._library.nft_ctx_new.restype = ctypes.c_void_p
        self._library.nft_ctx_get_output_buffer.restype = ctypes.c_char_p
        self._library.nft_ctx_get_error_buffer.restype = ctypes.c_char_p
        _require_netfilter()
        self._context = ctypes.c_void_p(self._library.nft_ctx_new(0))
        self._library.nft_ctx_buffer_output(self._context)
        self._library.nft_ctx_buffer_error(self._context)
        self._marks: dict[str, int] = {}
        self._run(_RULES.format(table=NFT_TABLE, syn=_SYN, relay_port=relay_port))
        self._library.nft_ctx_output_set_flags(self._context, _JSON_OUTPUT)
        self.owner_fd = _find_netfilter_socket()
        """The socket that owns the rules."""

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
        for name in ("ipv4", "ipv6"):
            listing = json.loads(self._run(f"list set {NFT_TABLE} {name}"))
            for element in listing["nftables"][-1]["set"].get("elem", ()):
                address, port = element["concat"]
                yield address, int(port)

    def stop_redirecting(self) -> None:
        """Let new connections reach the service directly. Redirected ones keep working."""
        self._run(f"flush chain {NFT_TABLE} incoming")

    def _run(self, commands: str) -> str:
        status = self._library.nft_run_cmd_from_buffer(self._context, commands.encode())
        output: bytes = self._library.nft_ctx_get_output_buffer(self._context)
        error: bytes = self._library.nft_ctx_get_error_buffer(self._context)
        if status:
            reason, _, rest = error.decode(errors="replace").partition("\n")
            command = rest.partition("\n")[0]
            raise RulesError(f"nftables refused `{command}` ({reason.removeprefix('Error: ')})")
        return output.decode()


def _require_netfilter() -> None:
    """Raise RulesError if the kernel has no netfilter. The library would exit the process."""
    try:
        socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_NETFILTER).close()
    except OSError as error:
        raise RulesError(f"the kernel has no nftables ({error.strerror})") from None


def _find_netfilter_socket() -> int:
    """Return the descriptor of the library's socket, for which it has no function."""
    for path in Path("/proc/self/fd").iterdir():
        fd = int(path.name)
        with suppress(OSError), socket.fromfd(fd, socket.AF_NETLINK, socket.SOCK_RAW) as copy:
            family = copy.getsockopt(socket.SOL_SOCKET, socket.SO_DOMAIN)
            protocol = copy.getsockopt(socket.SOL_SOCKET, socket.SO_PROTOCOL)
            if (family, protocol) == (socket.AF_NETLINK, _NETLINK_NETFILTER):
                return fd
    raise RulesError("nftables has closed its socket")
