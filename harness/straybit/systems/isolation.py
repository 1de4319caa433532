"""A network namespace with only loopback, in which a changed address reaches nobody.

See unshare(2), netdevice(7).
"""

from __future__ import annotations

import ctypes
import fcntl
import os
import socket
import struct
import subprocess
import sys
from pathlib import Path

_NEW_NETWORK, _NEW_USER = 0x40000000, 0x10000000
_NEW_IPC = 0x08000000
"""A separate IPC namespace frees the shared memory of killed servers when this process exits."""
_SET_FLAGS, _UP = 0x8914, 1


def isolate() -> None:
    """Move this single-threaded process and its future children into a new namespace.

    Raises OSError.
    """
    user, group = os.geteuid(), os.getegid()
    if ctypes.CDLL(None, use_errno=True).unshare(
        _NEW_NETWORK | _NEW_IPC | (_NEW_USER if user else 0)
    ):
        raise OSError(ctypes.get_errno(), "no network namespace can be created")
    if user:
        for name, text in (
            ("setgroups", "deny"),
            ("uid_map", f"{user} {user} 1"),
            ("gid_map", f"{group} {group} 1"),
        ):
            Path("/proc/self", name).write_text(text)
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, _SET_FLAGS, struct.pack("16sH22x", b"lo", _UP))


def can_isolate() -> bool:
    """Return whether `isolate` works here.

    Another process tries it, since a failure can leave no network at all.
    """
    return (
        subprocess.run(
            [sys.executable, "-I", __file__], capture_output=True, check=False
        ).returncode
        == 0
    )


if __name__ == "__main__":
    isolate()
