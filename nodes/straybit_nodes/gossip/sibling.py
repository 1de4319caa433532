"""A storage node's connection to its gossip node.

The gossip node provides the view, and places for talking to peers.
"""

from __future__ import annotations

import asyncio
import contextlib
from contextlib import AbstractAsyncContextManager

from straybit_nodes import machine
from straybit_nodes.background import Background
from straybit_nodes.config import NodeConfig
from straybit_nodes.edges import Edges
from straybit_nodes.gossip.codec import Bad, ValidFrame, encode
from straybit_nodes.gossip.connection import FrameRing, GossipConnection
from straybit_nodes.gossip.messages import GossipEntry, Message, StateMessage, Subscribe
from straybit_nodes.gossip.seal import Seals, key_of
from straybit_nodes.gossip.tickets import Tickets
from straybit_nodes.gossip.view import format_entry
from straybit_nodes.topology import ServiceKind

_RECONNECT_AFTER_S = 0.05


class Sibling:
    """A persistent connection that is reopened whenever it breaks.

    Known entries are kept in the meantime.
    """

    def __init__(self, config: NodeConfig, edges: Edges) -> None:
        self._service = config.service
        self._sealed = "gossip-crc" in config.defences
        self._seals = Seals(key_of(config.seed)) if "entry-digest" in config.defences else None
        self._edges = edges
        self._entries: dict[str, GossipEntry] = {}
        self.frames = FrameRing()
        self._places = Tickets(self._send)
        self._connection: GossipConnection | None = None
        self._gone = asyncio.Event()
        self._background = Background(self._keep_connected)

    def entries(self) -> dict[str, dict[str, int]]:
        """Return the entries from the gossip node by owner."""
        return {owner: format_entry(entry) for owner, entry in self._entries.items()}

    @property
    def connected(self) -> bool:
        """Return whether the connection is open."""
        return self._connection is not None

    async def start(self) -> None:
        """Start connecting in the background."""
        self._background.start()

    async def stop(self) -> None:
        """Close the connection and deny pending requests for places."""
        await self._background.stop()
        if self._connection is not None:
            self._gone.clear()
            self._connection.transport.abort()
            await self._gone.wait()

    def clear(self) -> None:
        """Forget all entries."""
        self._entries.clear()

    def place(self, peer: str) -> AbstractAsyncContextManager[int]:
        """Hold a place for talking to the member `peer`, and yield its address.

        Raises ConnectionError if the place is denied or there is no connection to the gossip node.
        """
        if not self.connected:
            raise ConnectionError("the gossip node beside this one cannot be reached")
        return self._places.place(peer)

    # The connection

    def on_open(self, connection: GossipConnection) -> None:
        """See ConnectionOwner."""
        self._connection = connection
        self._send(Subscribe())

    def on_frames(self, connection: GossipConnection, frames: list[ValidFrame | Bad]) -> None:
        """See ConnectionOwner."""
        now = machine.monotonic()
        for frame in frames:
            self.frames.add(frame, now)
            self._edges.metrics.count("frames", "in", frame.kind)
            if isinstance(frame, Bad):
                self._refuse(frame)
                connection.transport.abort()
            elif isinstance(frame.message, StateMessage):
                self._take_state(frame.message, frame)
            else:
                self._places.take_answer(frame.message)

    def on_close(self, connection: GossipConnection) -> None:
        """See ConnectionOwner."""
        if connection is self._connection:
            self._connection = None
            self._places.deny_all("the connection to the gossip node broke")
            self._gone.set()

    async def _keep_connected(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            with contextlib.suppress(OSError):
                self._gone.clear()
                place = await self._edges.dials.find(self._service.address, ServiceKind.GOSSIP)
                await loop.create_connection(
                    lambda: GossipConnection(self, checked=self._sealed), *place
                )
                await self._gone.wait()
            await asyncio.sleep(_RECONNECT_AFTER_S)

    def _take_state(self, state: StateMessage, frame: ValidFrame) -> None:
        if state.replace:
            self._entries.clear()
        self._entries.update(
            (entry.owner, entry) for entry in state.entries if self._verify_entry(entry, frame)
        )

    def _verify_entry(self, entry: GossipEntry, frame: ValidFrame) -> bool:
        why = self._seals.check(entry) if self._seals is not None else None
        if why is not None:
            self._refuse(
                Bad("entry-digest", f"{entry.owner}: {why}", frame.kind, frame.sender, frame.crc)
            )
        return why is None

    def _refuse(self, bad: Bad) -> None:
        self._edges.metrics.count("detections", bad.by)
        fields = {"from": bad.sender, "crc": bad.crc, "why": bad.why}
        if bad.by == "parse":
            self._edges.log.write("parse-error", **fields)
        else:
            self._edges.log.write("refused", defence=bad.by, kind=bad.kind, **fields)

    def _send(self, message: Message) -> None:
        if self._connection is not None:
            self._connection.send(encode(message, self._service.name, sealed=self._sealed))
