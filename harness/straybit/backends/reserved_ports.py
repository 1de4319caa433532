"""Keep ports of 127.0.0.1 for services that may be killed and started again.

A port is held by an idle TCP connection that starts from it.
The kernel never assigns such a port to an outgoing connection or to a bind to port 0.
New connections to it are refused, as if the machine were dead,
until a service binds it with SO_REUSEADDR and listens.

A socket that is only bound would do on Linux. On macOS it would keep the service from binding:
there, SO_REUSEADDR shares an address only with connected sockets (`in_pcbbind` in XNU).
"""

from __future__ import annotations

import os
import socket

CONNECT_TIMEOUT_S = 10.0


class ReservedPorts:
    """Holds ports with plain file descriptors, which a forked child can safely close."""

    def __init__(self) -> None:
        self._descriptors: dict[int, tuple[int, int]] = {}

    def reserve(self, count: int) -> list[int]:
        """Reserve free ports, and return them. Raises OSError."""
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(CONNECT_TIMEOUT_S)
            return [self._reserve_one(listener) for _ in range(count)]

    def release(self, port: int) -> None:
        """Make a reserved port free again."""
        other_end, holder = self._descriptors.pop(port)
        os.close(other_end)  # the end that closes first stays in TIME_WAIT
        os.close(holder)

    def close(self) -> None:
        """Release all ports."""
        for port in list(self._descriptors):
            self.release(port)

    def _reserve_one(self, listener: socket.socket) -> int:
        with socket.socket() as holder:
            holder.settimeout(CONNECT_TIMEOUT_S)
            holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            holder.bind(("127.0.0.1", 0))
            holder.connect(listener.getsockname())
            other_end, caller = listener.accept()
            while caller != holder.getsockname():  # a client of an earlier server on that port
                other_end.close()
                other_end, caller = listener.accept()
            port: int = caller[1]
            self._descriptors[port] = (other_end.detach(), holder.detach())
        return port
