"""The kernel's count of datagrams that reached this machine and that no program received."""

from __future__ import annotations

import ctypes
import struct
import sys
from pathlib import Path

_UDPSTAT = struct.Struct("16xI4xI")
"""`udps_noport` and `udps_fullsock` of macOS's `struct udpstat` (netinet/udp_var.h)."""
_MAX_UDPSTAT_BYTES = 4096


def count_drops(port: int) -> int | None:
    """Return a number that grows when a datagram for a local port is dropped.

    Return None if there is no such count, which on Linux means that no socket has the port.
    """
    if sys.platform == "linux":
        return _count_for_port(port)
    return _count_for_machine()


def _count_for_port(port: int) -> int | None:
    suffix = f":{port:04X}"
    tables = [path for path in (Path("/proc/net/udp"), Path("/proc/net/udp6")) if path.exists()]
    lines = [line.split() for table in tables for line in table.read_text().splitlines()[1:]]
    counts = [int(line[-1]) for line in lines if line[1].endswith(suffix)]
    return sum(counts) if counts else None


def _count_for_machine() -> int | None:
    """Return the one count that macOS has, which includes the losses of other programs."""
    buffer = ctypes.create_string_buffer(_MAX_UDPSTAT_BYTES)
    size = ctypes.c_size_t(len(buffer))
    status = ctypes.CDLL(None).sysctlbyname(
        b"net.inet.udp.stats", buffer, ctypes.byref(size), None, ctypes.c_size_t(0)
    )
    return sum(_UDPSTAT.unpack_from(buffer)) if status == 0 else None
