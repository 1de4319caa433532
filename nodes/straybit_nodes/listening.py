"""A TCP listener that does not lose accepted connections when it closes."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

_BACKLOG = 256
_ACCEPT_TURNS = 3
"""Turns of the event loop between accepting a connection and creating its protocol."""


class Listener:
    """Accepts TCP connections."""

    _server: asyncio.Server | None = None

    @property
    def port(self) -> int:
        """Return the port that the listener uses, even if it was given as 0."""
        assert self._server is not None, "await open() first"
        port: int = self._server.sockets[0].getsockname()[1]
        return port

    async def listen(self, make: Callable[[], asyncio.BaseProtocol], host: str, port: int) -> None:
        """Accept connections and call `make` for the protocol of each.

        Raises OSError if the port is taken.
        """
        loop = asyncio.get_running_loop()
        self._server = await loop.create_server(
            make, host, port, reuse_address=True, backlog=_BACKLOG
        )

    async def close(self) -> None:
        """Stop accepting connections, wait until accepted ones have their protocols, and close.

        A server that is closed at once loses connections accepted in the turn before:
        creating their transport
        asserts that the server is open (base_events.Server._attach),
        and the socket stays open without an owner.
        """
        if self._server is None:
            return
        for listening in self._server.sockets:
            asyncio.get_running_loop().remove_reader(listening)
        for _ in range(_ACCEPT_TURNS):
            await asyncio.sleep(0)
        self._server.close()
