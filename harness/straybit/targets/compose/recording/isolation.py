"""Start a program in a network of its own, which has nothing but some ports of `localhost`.

Theory of operation. This module is also a small program. It moves into new namespaces for users
and for the network, which needs no privileges on most Linux systems. It listens on the ports there,
hands those sockets to its parent, and becomes the user's program. A socket stays in the network in
which it was made, so the parent accepts the program's connections, and nobody else can.
"""

from __future__ import annotations

import ctypes
import fcntl
import os
import socket
import struct
import subprocess
import sys
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

_CLONE_NEWUSER = 0x10000000
_CLONE_NEWNET = 0x40000000
_SIOCSIFFLAGS = 0x8914
_IFF_UP = 1


def start_isolated(
    command: Sequence[str], ports: Collection[int], environment: Mapping[str, str]
) -> tuple[subprocess.Popen[bytes], list[socket.socket]] | None:
    """Start a command in a network namespace that has only some ports of localhost.

    Return the process, and the listening sockets of those `ports`. Return None if this system
    allows no such namespace; the command has not run then.
    """
    if sys.platform != "linux":
        return None
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with ours:
        with theirs:
            arguments = [str(theirs.fileno()), ",".join(map(str, ports)), *command]
            program = [sys.executable, "-P", __file__, *arguments]
            process = subprocess.Popen(program, env=environment, pass_fds=[theirs.fileno()])
        listeners = list(_receive_sockets(ours))
    if not listeners:
        process.wait()
        return None
    return process, listeners


def _receive_sockets(channel: socket.socket) -> Iterator[socket.socket]:
    while descriptors := socket.recv_fds(channel, 1, 1)[1]:
        yield socket.socket(fileno=descriptors[0])


def _enter_new_network() -> None:
    user, group = os.geteuid(), os.getegid()
    if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWUSER | _CLONE_NEWNET):
        raise OSError(ctypes.get_errno(), "unshare")
    Path("/proc/self/setgroups").write_text("deny")
    Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
    Path("/proc/self/gid_map").write_text(f"{group} {group} 1")
    with socket.socket() as control:
        fcntl.ioctl(control, _SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", _IFF_UP))


def _listen(port: int) -> Iterator[socket.socket]:
    yield socket.create_server(("127.0.0.1", port))
    with suppress(OSError):  # a kernel may lack IPv6
        yield socket.create_server(("::1", port), family=socket.AF_INET6)


def _main(descriptor: str, ports: str, *command: str) -> None:
    with socket.socket(fileno=int(descriptor)) as channel:
        try:
            _enter_new_network()
            listeners = [one for port in ports.split(",") for one in _listen(int(port))]
        except OSError:
            return
        for listener in listeners:
            socket.send_fds(channel, [b"\0"], [listener.fileno()])
    os.execvp("env", ["env", *command])  # which also runs a script without a line of `#!`


if __name__ == "__main__":
    _main(*sys.argv[1:])
