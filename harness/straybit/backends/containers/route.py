"""The way from this process to the ports that an engine publishes on its loopback."""

from __future__ import annotations

from collections.abc import Callable

HOST = "127.0.0.1"


class PortRoute:
    """The direct way, for an engine whose loopback is ours. `PortTunnel` is the other one.

    `on_trouble` is told, on any thread, when the route itself may have failed a client.
    `failure` says why the route has ended for good, and `on_failure` is told of that.
    """

    is_direct = True

    def __init__(self) -> None:
        self.on_trouble: Callable[[str], None] = lambda _: None
        self.on_failure: Callable[[str], None] = lambda _: None
        self.failure = ""

    def open(self, host: str, port: int) -> int:
        """Return the port of `host` here that leads to the engine's. Raises EngineError."""
        return port

    def shut(self, host: str, port: int, *, reserve: bool = False) -> None:
        """Refuse new connections. With `reserve`, the next `open` returns the same port."""

    def settle(self) -> None:
        """Wait until any trouble so far has been reported."""

    def close(self) -> None:
        """Release all ports."""
