"""A TCP connection that carries gossip frames, as an asyncio protocol."""

from __future__ import annotations

import asyncio
from typing import Protocol

from straybit_nodes.gossip.codec import Bad, Framer, ValidFrame

_UNREAD_MAX = 4 << 20
"""Maximum number of bytes waiting for a peer that does not read; beyond that, it is disconnected."""


class ConnectionOwner(Protocol):
    """The owner of connections."""

    def on_open(self, connection: GossipConnection) -> None:
        """Handle a new connection."""

    def on_frames(self, connection: GossipConnection, frames: list[ValidFrame | Bad]) -> None:
        """Handle received frames; a `Bad` is always the last."""

    def on_close(self, connection: GossipConnection) -> None:
        """Handle the end of a connection."""


class GossipConnection(asyncio.Protocol):
    """`id` is the owner's number for the connection; `checked` requires checksums on received frames."""

    __slots__ = ("_framer", "_owner", "id", "open", "transport")

    def __init__(self, owner: ConnectionOwner, *, checked: bool, number: int = 0) -> None:
        self._owner = owner
        self._framer = Framer(checked=checked)
        self.id = number
        self.open = False
        self.transport: asyncio.Transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """See asyncio.Protocol."""
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport
        self.open = True
        self._owner.on_open(self)

    def data_received(self, data: bytes) -> None:
        """See asyncio.Protocol."""
        frames = self._framer.feed(data)
        if frames:
            self._owner.on_frames(self, frames)

    def eof_received(self) -> bool:
        """See asyncio.Protocol."""
        bad = self._framer.end()
        if bad is not None:
            self._owner.on_frames(self, [bad])
        return False

    def connection_lost(self, exc: Exception | None) -> None:
        """See asyncio.Protocol."""
        self.open = False
        self._owner.on_close(self)

    def send(self, frame: bytes) -> None:
        """Send a frame; abort the connection if the peer does not read."""
        if self.transport.is_closing():
            return
        self.transport.write(frame)
        if self.transport.get_write_buffer_size() > _UNREAD_MAX:
            self.transport.abort()
