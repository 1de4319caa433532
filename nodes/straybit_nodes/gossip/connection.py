"""An asyncio protocol for gossip frames over TCP, and a record of the frames that arrived."""

from __future__ import annotations

import asyncio
from collections import deque
from typing import Any, Protocol

from straybit_nodes.gossip.codec import Bad, Framer, ValidFrame

FRAMES_KEPT = 4096
_UNREAD_MAX = 4 << 20
"""Maximum number of bytes waiting for a peer that does not read;
beyond that, it is disconnected.
"""


class ConnectionOwner(Protocol):
    """The object that handles the events of gossip connections."""

    def on_open(self, connection: GossipConnection) -> None:
        """Handle a new connection."""

    def on_frames(self, connection: GossipConnection, frames: list[ValidFrame | Bad]) -> None:
        """Handle received frames; a `Bad` is always the last."""

    def on_close(self, connection: GossipConnection) -> None:
        """Handle the end of a connection."""


class GossipConnection(asyncio.Protocol):
    """`id` is the owner's number for the connection.

    `checked` requires checksums on received frames.
    """

    __slots__ = ("_framer", "_owner", "id", "transport")

    def __init__(self, owner: ConnectionOwner, *, checked: bool, number: int = 0) -> None:
        self._owner = owner
        self._framer = Framer(checked=checked)
        self.id = number
        self.transport: asyncio.Transport

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """See asyncio.Protocol."""
        assert isinstance(transport, asyncio.Transport)
        self.transport = transport
        self._owner.on_open(self)

    def data_received(self, data: bytes) -> None:
        """See asyncio.Protocol."""
        frames = self._framer.feed(data)
        if frames:
            self._owner.on_frames(self, frames)

    def eof_received(self) -> None:
        """See asyncio.Protocol."""
        bad = self._framer.end()
        if bad is not None:
            self._owner.on_frames(self, [bad])

    def connection_lost(self, exc: Exception | None) -> None:
        """See asyncio.Protocol."""
        self._owner.on_close(self)

    def send(self, frame: bytes) -> None:
        """Send a frame; abort the connection if the peer does not read."""
        if self.transport.is_closing():
            return
        self.transport.write(frame)
        if self.transport.get_write_buffer_size() > _UNREAD_MAX:
            self.transport.abort()


class FrameRing:
    """The last `FRAMES_KEPT` frames that a node received, even refused ones.

    They prove that a fault had an effect.
    """

    def __init__(self) -> None:
        self._frames: deque[dict[str, Any]] = deque(maxlen=FRAMES_KEPT)
        self._next = 0

    def add(self, frame: ValidFrame | Bad, now: float) -> None:
        """Add a frame; `now` is on the monotonic clock."""
        self._frames.append(
            {
                "seq": self._next,
                "t": now,
                "from": frame.sender,
                "kind": frame.kind,
                "crc": frame.crc,
            }
        )
        self._next += 1

    def since(self, number: int) -> dict[str, Any]:
        """Return `{"next", "frames"}`: the frames from sequence number `number` on."""
        return {
            "next": self._next,
            "frames": [frame for frame in self._frames if frame["seq"] >= number],
        }
