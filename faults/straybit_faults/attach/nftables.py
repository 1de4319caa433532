"""The nftables table of a sidecar; see nft(8) and libnftables(3)."""

from __future__ import annotations

import ctypes
import json
import socket
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

NFT_TABLE = "inet straybit"
NETLINK_NETFILTER = 12

_JSON_OUTPUT = 1 << 4


class RulesError(OSError):
    """Raised when the kernel refuses a rule, or nftables is not installed."""


class HostSet(NamedTuple):
    """The hosts that have one of `addresses`; with `is_negated`, all other hosts."""

    addresses: Sequence[str]
    is_negated: bool = False

    def matches(self, field: str) -> dict[str, str]:
        """Return the match on `saddr` or `daddr`, for each of `ip` and `ip6` that can match."""
        by_family: dict[str, list[str]] = {"ip": [], "ip6": []}
        for address in self.addresses:
            by_family["ip6" if ":" in address else "ip"].append(address)
        operator = "!=" if self.is_negated else "=="
        matches = {}
        for family, members in by_family.items():
            if members:
                matches[family] = f"{family} {field} {operator} {{ {', '.join(members)} }}"
            elif self.is_negated:
                matches[family] = "meta nfproto ipv4" if family == "ip" else "meta nfproto ipv6"
        return matches


class NftTable:
    """Creates the table. The kernel deletes it when the last copy of `owner_fd` is closed.

    Methods raise RulesError.
    """

    def __init__(self) -> None:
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
        self.run(f"create table {NFT_TABLE} {{ flags owner; }}")
        self.owner_fd = _find_netfilter_socket()

    def read(self, kind: str, name: str) -> dict[str, Any]:
        """Return a `set` or a `counter`, as described in libnftables-json(5)."""
        self._library.nft_ctx_output_set_flags(self._context, _JSON_OUTPUT)
        try:
            listing = json.loads(self.run(f"list {kind} {NFT_TABLE} {name}"))
        finally:
            self._library.nft_ctx_output_set_flags(self._context, 0)
        return dict(listing["nftables"][-1][kind])

    def run(self, commands: str) -> str:
        """Run commands, one on each line, as one transaction. Return their output."""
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
        socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER).close()
    except OSError as error:
        raise RulesError(f"the kernel has no nftables ({error.strerror})") from None


def _find_netfilter_socket() -> int:
    """Return the descriptor of the library's socket, for which it has no function."""
    for path in Path("/proc/self/fd").iterdir():
        fd = int(path.name)
        with suppress(OSError), socket.fromfd(fd, socket.AF_NETLINK, socket.SOCK_RAW) as copy:
            family = copy.getsockopt(socket.SOL_SOCKET, socket.SO_DOMAIN)
            protocol = copy.getsockopt(socket.SOL_SOCKET, socket.SO_PROTOCOL)
            if (family, protocol) == (socket.AF_NETLINK, NETLINK_NETFILTER):
                return fd
    raise RulesError("nftables has closed its socket")
