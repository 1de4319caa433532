"""Find the process at the other end of a connection within this machine; see proc_net(5)."""

from __future__ import annotations

import os
import socket
from contextlib import suppress
from pathlib import Path

PROC = Path("/proc")


def find_caller(client: socket.SocketType) -> int | None:
    """Return the process group that opened an accepted connection.

    Return None if the caller has closed it, or is not in the proxy's session,
    or if there is no /proc.
    """
    with suppress(OSError):
        name = _name_of(client.getpeername()[1], client.getsockname()[1])
        for process in PROC.glob("[0-9]*") if name else ():
            with suppress(OSError):  # it has just ended
                if os.getsid(int(process.name)) == os.getsid(0) and _has_open(process, name):
                    return os.getpgid(int(process.name))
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
