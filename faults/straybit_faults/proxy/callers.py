"""Find the process at the other end of a connection within this machine.

On Linux, /proc is read directly (see proc_net(5)): the proxy's image has no psutil,
and psutil would parse the table of all sockets once for each process, while traffic waits.
"""

from __future__ import annotations

import os
import socket
import sys
from contextlib import suppress
from pathlib import Path

PROC = Path("/proc")


def find_caller(client: socket.SocketType) -> int | None:
    """Return the process group that opened an accepted connection.

    Return None if the caller has closed it, or is not in the proxy's session.
    """
    with suppress(OSError):
        ports = (client.getpeername()[1], client.getsockname()[1])
        if sys.platform != "linux":
            return _ask_psutil(ports)
        name = _name_of(*ports)
        for process in PROC.glob("[0-9]*") if name else ():
            with suppress(OSError):  # it has just ended
                if os.getsid(int(process.name)) == os.getsid(0) and _has_open(process, name):
                    return os.getpgid(int(process.name))
    return None


def _ask_psutil(ports: tuple[int, int]) -> int | None:
    """Ask for the sockets of each process, since macOS lists all sockets only for root."""
    import psutil  # noqa: PLC0415 - see the module

    method = "net_connections" if psutil.version_info >= (6,) else "connections"
    for pid in filter(None, psutil.pids()):  # 0 is the kernel
        with suppress(OSError, psutil.Error):  # it has just ended
            if os.getsid(pid) != os.getsid(0):
                continue
            for connection in getattr(psutil.Process(pid), method)("tcp"):
                if connection.raddr and (connection.laddr.port, connection.raddr.port) == ports:
                    return os.getpgid(pid)
    return None


def _name_of(port: int, peer: int) -> str:
    """Return the kernel's name for the socket between two ports, or an empty string."""
    for table in ("net/tcp", "net/tcp6"):
        for line in (PROC / table).read_text().splitlines():
            row = line.split()
            if row[1].endswith(f":{port:04X}") and row[2].endswith(f":{peer:04X}"):
                return f"socket:[{row[9]}]"
    return ""


def _has_open(process: Path, name: str) -> bool:
    for descriptor in (process / "fd").iterdir():
        with suppress(OSError):  # it has just been closed
            if descriptor.readlink().name == name:
                return True
    return False
