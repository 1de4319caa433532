"""Keep connections open between operations."""

from __future__ import annotations

import threading
from collections import defaultdict, deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from straybit.chaos.workload.connections.connection import Connection

Connect = Callable[[str, float], Connection]
"""Returns a new connection to a node, whose operations have a timeout in seconds."""

MAX_IDLE = 32
"""The most idle connections that are kept for each node and timeout."""


class ConnectionPool:
    """A pool of open connections, each lent to one borrower at a time. Thread-safe.

    Idle connections are lent in turn, because a balancer may choose a server for each connection.
    """

    def __init__(self, connect: Connect) -> None:
        self.is_closed = False
        self._connect = connect
        self._idle: dict[tuple[str, float], deque[Connection]] = defaultdict(deque)
        self._lock = threading.Lock()

    @contextmanager
    def lend(self, node: str, timeout_s: float) -> Iterator[Connection]:
        """Lend a connection to a node for exclusive use during the `with` block."""
        with self._lock:
            idle = self._idle[node, timeout_s]
            connection = idle.popleft() if idle else None
        connection = connection or self._connect(node, timeout_s)
        try:
            yield connection
        finally:
            with self._lock:
                is_kept = not self.is_closed and len(idle) < MAX_IDLE
                if is_kept:
                    idle.append(connection)
            if not is_kept:
                connection.close()

    def close(self) -> None:
        """Close a pool's idle connections now, and each borrowed one when it is returned."""
        with self._lock:
            self.is_closed = True
        self.close_idle()

    def close_idle(self) -> None:
        """Close the pool's connections that nobody has borrowed."""
        with self._lock:
            connections = [connection for idle in self._idle.values() for connection in idle]
            for idle in self._idle.values():
                idle.clear()
        for connection in connections:
            connection.close()
