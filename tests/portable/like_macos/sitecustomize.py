"""Make Linux look like macOS to straybit, in every Python that has this folder on its PYTHONPATH.

What only Linux has is hidden. What macOS has instead is imitated, according to the source of XNU.
Other libraries, psutil among them, still see Linux. Neither kqueue nor BSD's TCP is imitated.
"""

import ctypes
import errno
import fcntl
import os
import pathlib
import resource
import select
import socket
import struct
import sys
import termios

LINUX_FOLDERS = ("/proc/", "/sys/")
LINUX_NAMES = {
    os: ("splice", "pipe2", "pidfd_open", "sched_getaffinity", "eventfd", "memfd_create", "waitid"),
    resource: ("prlimit",),
    select: ("epoll",),
    socket: ("TCP_INFO", "TCP_QUICKACK", "TCP_KEEPIDLE", "TCP_USER_TIMEOUT", "SOCK_NONBLOCK"),
}
SO_NWRITE = 0x1024
PlainSocket = socket.SocketType
plain_access = os.access
listed_ports = set()


def is_straybit_asking():
    """Return whether the hook's nearest caller outside the standard library is straybit."""
    frame = sys._getframe(1).f_back
    while frame is not None:
        package = frame.f_globals.get("__package__") or frame.f_globals.get("__name__", "")
        if package.partition(".")[0] not in sys.stdlib_module_names:
            return package.startswith("straybit")
        frame = frame.f_back
    return False


def error(number):
    return OSError(number, os.strerror(number))


class Platform(str):
    """`sys.platform`, which equals "darwin" in straybit's own modules."""

    __hash__ = str.__hash__

    def __eq__(self, other):
        return other == self._seen_by(sys._getframe(1))

    def __ne__(self, other):
        return other != self._seen_by(sys._getframe(1))

    def _seen_by(self, frame):
        package = frame.f_globals.get("__package__") or ""
        return "darwin" if package.startswith("straybit") else "linux"


def audit(event, arguments):
    if event in {"open", "os.listdir", "os.scandir"}:
        if f"{arguments[0]}/".startswith(LINUX_FOLDERS) and is_straybit_asking():
            raise error(errno.ENOENT)
    elif event == "fcntl.ioctl" and is_straybit_asking():
        raise error(errno.ENOTTY)
    elif event == "ctypes.dlsym" and arguments[1] in {"prctl", "unshare"}:
        raise AttributeError(arguments[1])


def stat(path, **options):
    if f"{path}/".startswith(LINUX_FOLDERS) and is_straybit_asking():
        raise error(errno.ENOENT)
    return os.stat(path, **options)  # noqa: PTH116 - this is Path.stat


def access(path, *arguments, **options):
    if f"{path}/".startswith((*LINUX_FOLDERS, "/dev/shm/")) and is_straybit_asking():
        return False
    return plain_access(path, *arguments, **options)


def getsockopt(sock, *arguments):
    if arguments == (socket.SOL_SOCKET, SO_NWRITE):
        return struct.unpack("i", fcntl.ioctl(sock, termios.TIOCOUTQ, bytes(4)))[0]
    return PlainSocket.getsockopt(sock, *arguments)


def bind(sock, address):
    """Loopback has one address, and SO_REUSEADDR shares a port only with connected sockets."""
    if sock.family == socket.AF_INET:
        host, port = address
        if host.startswith("127.") and host != "127.0.0.1":
            raise error(errno.EADDRNOTAVAIL)
        if port and sock.type == socket.SOCK_STREAM and is_only_bound(address):
            raise error(errno.EADDRINUSE)
    PlainSocket.bind(sock, address)


def is_only_bound(address):
    """Such a socket takes its port, and is missing in the kernel's table."""
    with socket.socket() as probe:
        try:
            PlainSocket.bind(probe, address)
        except OSError:
            return not is_listed(address[1])
    return False


def is_listed(port):
    """Reading the table is slow, and may skip a row while other sockets come and go."""
    for _ in range(3):
        if port not in listed_ports:
            rows = pathlib.Path("/proc/net/tcp").read_text().splitlines()[1:]
            listed_ports.update(int(row.split()[1][-4:], 16) for row in rows)
    return port in listed_ports


def sysctlbyname(_library, name, buffer, *_):
    assert name == b"net.inet.udp.stats"
    lines = pathlib.Path("/proc/net/snmp").read_text().splitlines()
    names, values = (line.split() for line in lines if line.startswith("Udp:"))
    counts = dict(zip(names, values, strict=True))
    no_port, full = int(counts["NoPorts"]), int(counts["RcvbufErrors"])
    struct.pack_into("7I", buffer, 0, int(counts["InDatagrams"]), 0, 0, 0, no_port, 0, full)
    return 0


def imitate():
    for module, names in LINUX_NAMES.items():
        for name in names:
            vars(module).pop(name, None)
    del sys.modules["selectors"]  # it has chosen epoll
    socket.socket.bind = bind
    socket.socket.getsockopt = getsockopt
    socket.SocketType = type("SocketType", (PlainSocket,), {"getsockopt": getsockopt})
    os.access = access
    pathlib.Path.stat = stat
    ctypes.CDLL.sysctlbyname = sysctlbyname
    sys.platform = Platform(sys.platform)
    sys.addaudithook(audit)


if sys.platform == "linux":
    imitate()
