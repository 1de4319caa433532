"""A gossip member with real sockets, which carries out the effects of its core.

A gossip node consists of one member; a balancer contains one.
"""

from __future__ import annotations

import asyncio
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from random import Random
from typing import Any

from straybit_nodes import machine
from straybit_nodes.config import NodeConfig
from straybit_nodes.control import Ask, BadCommandError, Routes, state_after
from straybit_nodes.edges import Edges
from straybit_nodes.gossip import effects as fx
from straybit_nodes.gossip.codec import Bad, ValidFrame, encode
from straybit_nodes.gossip.connection import FrameRing, GossipConnection
from straybit_nodes.gossip.core import Core, Origin
from straybit_nodes.gossip.messages import KIND_OF, Message
from straybit_nodes.gossip.persistence import Kept
from straybit_nodes.gossip.seal import key_of
from straybit_nodes.gossip.tickets import Tickets
from straybit_nodes.gossip.view import format_entry
from straybit_nodes.listening import Listener
from straybit_nodes.topology import ServiceKind

INBOUND_MAX = 1024
"""Maximum number of inbound connections; further ones are closed at once."""
_CLOSE_TIMEOUT_S = 2.0


class GossipMember:
    """The gossip member of `config.service`. Implements `control.Node`.

    Inbound connections beyond `inbound_max` are closed at once.
    Raises OSError if `config.data_dir` cannot be used.
    """

    def __init__(self, config: NodeConfig, edges: Edges, *, inbound_max: int = INBOUND_MAX) -> None:
        service = config.service
        self._inbound_max = inbound_max
        self._config = config
        self._log = edges.log
        self._dials = edges.dials
        self._kept = Kept(Path(config.data_dir))
        self._sealed = "gossip-crc" in config.defences
        self._ticks = config.ticks
        self.state = "held"
        """`held`, `running` or `stopped`."""
        self.core = Core(
            Origin(
                name=service.name,
                address=service.address,
                generation=config.generation,
                balancer=service.kind is ServiceKind.BALANCER,
                kept=self._kept.last,
                age_s=self._kept.age_s,
                key=key_of(config.seed),
            ),
            {each.name: each.address for each in config.members if each.name != service.name},
            config.rules,
            config.defences,
            Random(f"{config.seed}/{service.name}"),
            now=machine.monotonic(),
        )
        self._metrics = edges.metrics
        self._metrics.update = self._update_metrics
        self.listener = Listener()
        self._closing = False
        self._connections: dict[int, GossipConnection] = {}
        self._open: set[GossipConnection] = set()
        self._dialling: dict[int, asyncio.Task[None]] = {}
        self._timer: asyncio.TimerHandle | None = None
        self.frames = FrameRing()
        self._places = Tickets(self._serve)
        self._exchanges: dict[int, asyncio.Future[str | None]] = {}
        self._connection_ended = asyncio.Event()
        self._carry_out()

    # Starting and stopping

    async def open(self) -> None:
        """Listen for other members, and start unless held. Raises OSError if the port is taken."""
        address = self._config.gossip_listen or self._config.listen
        await self.listener.listen(lambda: GossipConnection(self, checked=self._sealed), *address)
        if not self._config.held:
            await self.resume(None)

    async def close(self) -> None:
        """Close the listener and all connections, and stop the timers."""
        self._closing = True
        await self.listener.close()
        self.core.stop(machine.monotonic())
        self._carry_out()
        if self._timer is not None:
            self._timer.cancel()
        for connection in [*self._open]:
            connection.transport.abort()
        for task in [*self._dialling.values()]:
            task.cancel()
        await self._wait_closed(subscribers=True)
        self._kept.close()

    async def resume(self, contacts: tuple[str, ...] | None) -> None:
        """Start the member.

        `contacts` are the configured members that it may contact before they are in the view.
        """
        self._set_state("running")
        self.core.resume(machine.monotonic(), contacts, ticks=self._ticks)
        self._carry_out()

    async def stop(self) -> None:
        """Stop communicating with other members; return when all connections are closed."""
        self._set_state("stopped")
        self.core.stop(machine.monotonic())
        self._carry_out()
        await self._wait_closed()

    async def leave(self) -> None:
        """Tell a few other members that this one leaves, then stop.

        Raises BadCommandError 409 unless it is running.
        """
        if self.state != "running":
            raise BadCommandError(409, f"this member is {self.state}; only a running one can leave")
        audience = self.core.leave()
        await asyncio.gather(*(self.exchange(peer) for peer in audience))
        await self.stop()

    async def clear(self) -> None:
        """Forget every entry and mark, in memory and on disk.

        Raises BadCommandError 409 while running.
        """
        if self.state == "running":
            raise BadCommandError(409, "this member is running; stop it before it is cleared")
        self.core.clear()
        self._carry_out()
        self._log.write("state", state=self.state, cleared=True)

    async def ticks(self, on: bool) -> None:
        """Turn timed rounds and heartbeats on or off."""
        self._ticks = on
        self.core.tick(machine.monotonic(), on=on)
        self._carry_out()

    # Requests from other parts of the node

    def routes(self) -> Routes:
        """Return the control port's routes of a gossip node."""
        return {
            **member_routes(self),
            ("POST", "/leave"): lambda _: state_after(self, self.leave()),
        }

    def entries(self) -> dict[str, dict[str, int]]:
        """Return the known entries of all members, including this one."""
        return {owner: format_entry(entry) for owner, entry in self.core.view.entries.items()}

    def marked(self) -> frozenset[str]:
        """Return the members that could not be reached at the last attempt."""
        return frozenset(self.core.jobs.marks)

    def view(self) -> dict[str, Any]:
        """Return the answer to `GET /view`."""
        core = self.core
        return {
            "name": core.name,
            "now": machine.monotonic(),
            "state": self.state,
            "entries": self.entries(),
            "marked": sorted(core.jobs.marks),
            "originated": {
                "address": core.own.address,
                "status": core.own.status,
                "generation": core.own.generation,
                "heartbeats": core.own.heartbeats,
                "earlier": list(core.own.said),
            },
            "busy": len(core.jobs.places.busy),
            "queued": len(core.jobs.places.waiting),
            "exchanges": dict(core.jobs.exchanges),
            "inflight": core.inflight,
            "changed": [] if self._ticks == self._config.ticks else ["its timers were switched"],
            "unwritten": self._log.lost,
        }

    async def exchange(self, peer: str | None) -> str | None:
        """Exchange with `peer`, or a random member; return an error message, or None.

        Raises BadCommandError.
        """
        if self.state != "running":
            raise BadCommandError(409, f"this member is {self.state}; resume it first")
        if peer is not None and (peer == self.core.name or self.core.peers.address(peer) is None):
            raise BadCommandError(
                400, f"{peer!r} is not a peer; there are {', '.join(self.core.peers.known())}"
            )
        number = self.core.out.number()
        over: asyncio.Future[str | None] = asyncio.get_running_loop().create_future()
        self._exchanges[number] = over
        self.core.jobs.round(machine.monotonic(), peer, done=number)
        self._carry_out()
        return await over

    async def heartbeat(self) -> None:
        """Increase the own version."""
        self.core.heartbeat()
        self._carry_out()

    async def originate(self, status: int) -> None:
        """Set the own status. Raises BadCommandError 400 if it is invalid."""
        if not 0 <= status <= 0xFF:
            raise BadCommandError(400, f"status must be 0 to 255, not {status}")
        self.core.originate(status)
        self._carry_out()

    def place(self, peer: str) -> AbstractAsyncContextManager[int]:
        """Hold a place for talking to `peer`, and yield its address.

        Raises ConnectionError if the place is denied.
        """
        return self._places.place(peer)

    def _serve(self, message: Message) -> None:
        """Handle a request from this process like one from a storage node."""
        self.core.serve(fx.HERE, message, machine.monotonic())
        self._carry_out()

    # Connections

    def on_open(self, connection: GossipConnection) -> None:
        """See ConnectionOwner."""
        now = machine.monotonic()
        self._open.add(connection)
        if self._closing:
            connection.transport.abort()
        elif connection.id:
            self._dialling.pop(connection.id, None)
            self._connections[connection.id] = connection
            self.core.connected(connection.id, now)
        elif len(self._open) > self._inbound_max:
            connection.transport.abort()
        else:
            connection.id = self.core.accepted(now)
            self._connections[connection.id] = connection
        self._carry_out()

    def on_frames(self, connection: GossipConnection, frames: list[ValidFrame | Bad]) -> None:
        """See ConnectionOwner."""
        now = machine.monotonic()
        for frame in frames:
            self._metrics.count("frames", "in", frame.kind)
            self.frames.add(frame, now)
            if connection.id not in self._connections:
                continue
            if isinstance(frame, Bad):
                self.core.refused(connection.id, frame, now)
            else:
                self.core.received(connection.id, frame.sender, frame.message, now, frame.crc)
        self._carry_out()

    def on_close(self, connection: GossipConnection) -> None:
        """See ConnectionOwner."""
        self._open.discard(connection)
        if self._connections.pop(connection.id, None) is not None:
            self.core.lost(connection.id, machine.monotonic(), "closed by the other side")
            self._carry_out()
        self._connection_ended.set()

    async def _wait_closed(self, *, subscribers: bool = False) -> None:
        """Wait until all connections are closed.

        Those of subscribers count only if `subscribers` is true.
        """
        try:
            async with asyncio.timeout(_CLOSE_TIMEOUT_S):
                while self._dialling or len(self._open) > (
                    0 if subscribers else len(self.core.subscribers)
                ):
                    self._connection_ended.clear()
                    await self._connection_ended.wait()
        except TimeoutError:
            self._log.write(
                "state", state=self.state, why=f"{len(self._open)} connections would not close"
            )

    async def _dial(self, number: int, address: int) -> None:
        connection = GossipConnection(self, checked=self._sealed, number=number)
        try:
            place = await self._dials.find(address, ServiceKind.GOSSIP)
            await asyncio.get_running_loop().create_connection(lambda: connection, *place)
        except OSError as error:
            self.core.lost(number, machine.monotonic(), str(error))
            self._carry_out()
        finally:
            self._dialling.pop(number, None)
            self._connection_ended.set()

    # Effects

    def _wake(self) -> None:
        self._timer = None
        self.core.wake(machine.monotonic())
        self._carry_out()

    def _carry_out(self) -> None:
        core = self.core
        for effect in core.out.drain():
            self._apply(effect)
        at = core.timers.next
        if at is None or (self._timer is not None and self._timer.when() <= at):
            return
        if self._timer is not None:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_at(at, self._wake)

    def _apply(self, effect: fx.Effect) -> None:
        match effect:
            # the most frequent effects; patterns that capture fields take several times as long
            case fx.Send():
                if effect.id == fx.HERE:
                    self._places.take_answer(effect.message)
                elif connection := self._connections.get(effect.id):
                    connection.send(encode(effect.message, self.core.name, sealed=self._sealed))
                    self._metrics.count("frames", "out", KIND_OF[type(effect.message)])
            case fx.Close():
                if connection := self._connections.pop(effect.id, None):
                    connection.transport.close()
                if task := self._dialling.pop(effect.id, None):
                    task.cancel()
            case fx.Connect(number, address):
                self._dialling[number] = asyncio.get_running_loop().create_task(
                    self._dial(number, address)
                )
            case fx.Done(number, error):
                over = self._exchanges.pop(number, None)
                if over is not None and not over.done():
                    over.set_result(error)
            case fx.Keep():
                self._kept.keep(effect)
            case fx.WriteLog(event, fields):
                self._log.write(event, **fields)

    def _update_metrics(self) -> None:
        """Copy the totals of the core to the metrics."""
        out, jobs, totals = self.core.out, self.core.jobs, self._metrics.totals
        totals["detections"] = {(defence,): total for defence, total in out.detections.items()}
        totals["exchanges"] = {(result,): total for result, total in jobs.exchanges.items()}
        totals["slot_seconds"] = {
            (work,): total for work, total in jobs.places.spent(machine.monotonic()).items()
        }
        totals["failed_talk"] = {**jobs.damping.talk}

    def _set_state(self, state: str) -> None:
        if self.state != state:
            self.state = state
            self._log.write("state", state=state)


def member_routes(member: GossipMember) -> Routes:
    """Return the routes of nodes that gossip."""

    async def exchange(ask: Ask) -> object:
        error = await member.exchange(ask.get("peer", str | None))
        return {"ok": error is None, "error": error}

    return {
        ("GET", "/frames"): lambda ask: member.frames.since(ask.get("since", int, 0)),
        ("POST", "/exchange"): exchange,
        ("POST", "/heartbeat"): lambda _: member.heartbeat(),
        ("POST", "/ticks"): lambda ask: member.ticks(ask.get("on", bool)),
        ("POST", "/originate"): lambda ask: member.originate(ask.get("status", int)),
    }
