"""A TCP port on loopback that stands in for a port which moves."""

from __future__ import annotations

import selectors
import socket
import struct
import sys
import threading
from collections.abc import Callable
from contextlib import suppress

CHUNK_BYTES = 256 * 1024
CONNECT_TIMEOUT_S = 10.0
MAX_CONNECTIONS = 1024
"""Further connections are closed at once. Each one takes two threads."""
CAN_RESERVE = sys.platform == "linux"
"""On macOS, connections to a port that is only bound time out instead of being refused."""

_RESET_ON_CLOSE = struct.pack("ii", 1, 0)


def tcp_socket(host: str) -> socket.socket:
    """Return a new socket of the family of a numeric address."""
    return socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)


def reserve_port(host: str, port: int) -> socket.socket:
    """Return a socket that is bound to a port, and does not listen yet. Raises OSError."""
    sock = tcp_socket(host)
    try:
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        sock.bind((host, port))
    except OSError:
        sock.close()
        raise
    return sock


class PortForwarder:
    """Reserves a port, which refuses connections until `forward` is called. Raises OSError.

    The engine takes its ports from the range that outgoing connections use, too.
    Without the reservation, one of those could get the port while the container is down.
    """

    def __init__(self, host: str, port: int) -> None:
        self._host = host
        self._listener = reserve_port(host, port)
        self._stop_reader, self._stop_writer = socket.socketpair()
        self._acceptor: threading.Thread | None = None
        self._connections: dict[socket.socket, socket.socket] = {}
        self._lock = threading.Lock()
        self.target: int | None = None

    @property
    def port(self) -> int:
        """The port that is reserved."""
        return int(self._listener.getsockname()[1])

    def forward(self, target: int) -> None:
        """Pass all connections on to another port of the same address. Call this only once."""
        self.target = target
        self.forward_to(lambda: (self._host, target))

    def forward_to(self, find_target: Callable[[], tuple[str, int]]) -> None:
        """Like `forward`, but ask where each connection goes. An OSError ends that one."""
        self._find_target = find_target
        self._listener.listen(socket.SOMAXCONN)
        self._listener.setblocking(False)
        self._acceptor = threading.Thread(target=self._accept, name="straybit-port", daemon=True)
        self._acceptor.start()

    def close(self) -> None:
        """Release the port, and end its connections."""
        self._stop_writer.send(b"\0")
        if self._acceptor is not None:
            self._acceptor.join()
        for own in (self._listener, self._stop_reader, self._stop_writer):
            own.close()
        with self._lock:
            for client, server in self._connections.items():
                _shut_down(client)
                _shut_down(server)

    def _accept(self) -> None:
        with selectors.DefaultSelector() as selector:
            selector.register(self._listener, selectors.EVENT_READ)
            selector.register(self._stop_reader, selectors.EVENT_READ)
            while all(key.fileobj is self._listener for key, _ in selector.select()):
                with suppress(OSError):  # the client has given up
                    client, _ = self._listener.accept()
                    self._admit(client)

    def _admit(self, client: socket.socket) -> None:
        with self._lock:
            if len(self._connections) >= MAX_CONNECTIONS:
                client.close()
                return
            server = self._connections[client] = tcp_socket(self._host)
        threading.Thread(target=self._serve, args=(client, server), daemon=True).start()

    def _serve(self, client: socket.socket, server: socket.socket) -> None:
        with client, server:
            with suppress(OSError):
                self._relay(client, server)
            with self._lock:
                del self._connections[client]

    def _relay(self, client: socket.socket, server: socket.socket) -> None:
        server.settimeout(CONNECT_TIMEOUT_S)
        server.connect(self._find_target())
        for end in (client, server):
            end.settimeout(None)
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        replies = threading.Thread(target=_copy, args=(server, client), daemon=True)
        replies.start()
        _copy(client, server)
        replies.join()


def _copy(source: socket.socket, sink: socket.socket) -> None:
    """Copy one direction of a connection, including the way in which it ends."""
    with suppress(OSError):  # the sink is gone; the other direction passes on its last bytes
        while data := _receive(source):
            sink.sendall(data)
        if data is None:
            sink.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET_ON_CLOSE)
            sink.shutdown(socket.SHUT_RD)  # wakes the other direction, and sends nothing
        else:
            sink.shutdown(socket.SHUT_WR)


def _receive(source: socket.socket) -> bytes | None:
    """Return the next bytes, or None if the connection was reset."""
    try:
        return source.recv(CHUNK_BYTES)
    except OSError:
        return None


def _shut_down(end: socket.socket) -> None:
    with suppress(OSError):  # it is not connected
        end.shutdown(socket.SHUT_RDWR)
