"""A loopback-only network namespace, so that a corrupted address cannot reach another host.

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

_CLONE_NEWNET = 0x40000000
_CLONE_NEWUSER = 0x10000000
_CLONE_NEWIPC = 0x08000000
"""A separate IPC namespace frees the shared memory of killed servers when this process exits."""
_SIOCSIFFLAGS = 0x8914
_IFF_UP = 1


def isolate() -> None:
    """Move this single-threaded process and its future children into a new namespace.

    Raises OSError.
    """
    user = os.geteuid()
    group = os.getegid()
    is_root = user == 0
    flags = _CLONE_NEWNET | _CLONE_NEWIPC
    if not is_root:  # other users need a user namespace to create these namespaces
        flags |= _CLONE_NEWUSER
    if ctypes.CDLL(None, use_errno=True).unshare(flags) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a network namespace")

    if not is_root:
        Path("/proc/self/setgroups").write_text("deny")
        Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
        Path("/proc/self/gid_map").write_text(f"{group} {group} 1")
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, _SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", _IFF_UP))


def can_isolate() -> bool:
    """Return whether `isolate` works here.

    The attempt is made in a subprocess, because a failure can leave a process without a network.
    """
    attempt = subprocess.run([sys.executable, "-I", __file__], capture_output=True, check=False)
    return attempt.returncode == 0


if __name__ == "__main__":
    isolate()
