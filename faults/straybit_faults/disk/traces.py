"""What a file says about the processes and the addresses of the machine that wrote it; pure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from ipaddress import AddressValueError, IPv4Address, IPv4Network

MAX_FILE_BYTES = 256 * 1024
"""A larger file has no traces. The `nodes.conf` of a thousand Redis nodes is smaller."""

PROCESS_FILE_ENDINGS = ("pid", "pidfile", "lock")

_ADDRESS = re.compile(r"(?<![\w.])\d{1,3}(?:\.\d{1,3}){3}(?!\w|\.\d)", re.ASCII)
_PROCESS_ID = re.compile(rb"\s*[1-9]\d{0,6}\s*(?:\n|$)")


def may_have_traces(path: str, size: int) -> bool:
    """Return whether a file is worth reading for the other functions."""
    return size <= MAX_FILE_BYTES and (is_named_for_process(path) or path.endswith(".conf"))


def is_named_for_process(path: str) -> bool:
    """Return whether a file has the usual name of one that marks a running process."""
    return path.lower().endswith(PROCESS_FILE_ENDINGS)


def is_pid_file(path: str, content: bytes) -> bool:
    """Return whether a file looks as if it named a running process. Only a start can prove it."""
    return is_named_for_process(path) and bool(_PROCESS_ID.match(content))


def is_address_file(path: str, content: bytes, subnets: Iterable[str]) -> bool:
    """Return whether a configuration file names an address in one of the subnets.

    Servers such as Sentinel keep the addresses of their peers there.
    Any other file may be data, and must stay as it is.
    """
    if not path.endswith(".conf"):
        return False
    networks = list(map(IPv4Network, subnets))
    addresses = filter(None, map(_parse, _ADDRESS.findall(content.decode("latin-1"))))
    return any(address in network for address in addresses for network in networks)


def move_addresses(text: str, subnets: Mapping[str, str]) -> str:
    """Move each address in a key of `subnets` to the same place in its value, if that has room."""
    moves = {IPv4Network(old): IPv4Network(new) for old, new in subnets.items()}

    def move(match: re.Match[str]) -> str:
        address = _parse(match[0])
        for old, new in moves.items():
            if address is not None and address in old:
                offset = int(address) - int(old.network_address)
                return str(new[offset]) if offset < new.num_addresses else match[0]
        return match[0]

    return _ADDRESS.sub(move, text)


def move_addresses_in_file(content: bytes, subnets: Mapping[str, str]) -> bytes:
    """Like `move_addresses`, for the bytes of a file."""
    return move_addresses(content.decode("latin-1"), subnets).encode("latin-1")


def _parse(text: str) -> IPv4Address | None:
    try:
        return IPv4Address(text)
    except AddressValueError:
        return None
