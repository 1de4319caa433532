"""Gossip cores on the simulator's loop and links, without the node programs around them.

Theory of operation.
A core is a node's gossip state machine, without I/O.
This module passes it each event with the current time, and executes the resulting effects.
Messages travel as objects.
They are encoded as bytes only on a link with a toxic, where they pass through a `VirtualLine`.

Stepped trials have the same outcomes on whole node programs (`on_cluster.py`),
but take four times as long there.
The extra time is spread over tasks, transports, control calls and encoding.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextvars import Context
from dataclasses import dataclass, field
from random import Random
from typing import Any

import msgspec

from straybit.backends.observers import Observation
from straybit.backends.virtual.line import VirtualLine
from straybit.backends.virtual.loop import ScheduledCall, VirtualLoop
from straybit.backends.virtual.network import FAIR
from straybit.backends.virtual.proxies import VirtualProxies
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction
from straybit_nodes.gossip import effects as fx
from straybit_nodes.gossip.codec import Bad, Framer, ValidFrame, encode
from straybit_nodes.gossip.core import Core, Origin
from straybit_nodes.gossip.messages import Message
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.gossip.seal import key_of
from straybit_nodes.gossip.wire import WIRE
from straybit_nodes.topology import GENERATION, Topology


class _StrictLoop(VirtualLoop):
    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """Re-raise a core's exception, so that it is not mistaken for the effect of a flip."""
        raise context["exception"]


@dataclass(slots=True, eq=False)
class CoreHost:
    """The simulated host of one member.

    `origin.kept` is its disk, and `ends` are its open connections by number.
    `frames` maps the CRC32C of each frame that arrived as bytes to the time when it was read.
    `alarm` is the scheduled call for the core's next timer.
    """

    origin: Origin
    core: Core
    up: bool = True
    ends: dict[int, _ConnectionEnd] = field(default_factory=dict)
    frames: dict[str, float] = field(default_factory=dict)
    alarm: ScheduledCall | None = None


class Cores:
    """The running gossip nodes of `topology`.

    If `ticks` is false, nodes gossip only when `begin_exchange` is called.
    `sent` collects the messages on the link and direction in `watched`.
    `done` collects the finished exchanges.
    """

    def __init__(
        self,
        topology: Topology,
        rules: Rules,
        *,
        defences: Iterable[str] = (),
        seed: int = 0,
        ticks: bool = True,
    ) -> None:
        self.loop = _StrictLoop()  # type: ignore[abstract]  # unused loop methods are not implemented
        self.proxies = VirtualProxies()
        self.log: list[Observation] = []
        self.done: list[fx.Done] = []
        self.watched: tuple[str, Direction] | None = None
        self.sent: list[tuple[Message, str]] = []
        self._rules = rules
        self._defences = frozenset(defences)
        self._seed = seed
        self._ticks = ticks
        self._has_crc = "gossip-crc" in self._defences
        self._context = Context()
        self._random = Random(f"{seed}/noise").random
        self._name_by_address = {member.address: member.name for member in topology.members()}
        self.hosts: dict[str, CoreHost] = {}
        for address, name in self._name_by_address.items():
            self._boot(Origin(name=name, address=address, generation=GENERATION, key=key_of(seed)))

    def begin_exchange(self, name: str, peer: str) -> None:
        """Start an exchange from `name` to `peer`, if `name` is up."""
        self.call(self.hosts[name], lambda core, now: core.jobs.round(now, peer, done=1))

    def kill(self, name: str) -> None:
        """Kill a member immediately, and reset its connections."""
        host = self.hosts[name]
        host.up = False
        self._set_alarm(host, None)
        for end in [*host.ends.values()]:
            end.reset()

    def start(self, name: str) -> None:
        """Start a killed member with an empty memory and the same disk."""
        self._boot(msgspec.structs.replace(self.hosts[name].origin, age_s=self.loop.time()))

    def encode(self, message: Message, sender: str) -> bytes:
        """Return the frame that a node sends for a message."""
        return encode(message, sender, sealed=self._has_crc)

    def call(self, host: CoreHost, work: Callable[[Core, float], object]) -> None:
        """If the member is up, call `work` with its core and the time, and execute the effects."""
        if not host.up:
            return
        work(host.core, self.loop.time())
        while effects := host.core.out.drain():
            for effect in effects:
                self._execute(host, effect)
        self._set_alarm(host, host.core.timers.next)

    def deliver(self, host: CoreHost, work: Callable[[Core, float], object]) -> None:
        """Do the same as `call`, after the latency of a link."""
        self.loop.call_at(
            self.loop.time() + FAIR.latency_s, self.call, host, work, context=self._context
        )

    def _boot(self, origin: Origin) -> None:
        others = {
            name: address for address, name in self._name_by_address.items() if name != origin.name
        }
        rng = Random(f"{self._seed}/{origin.name}")
        core = Core(origin, others, self._rules, self._defences, rng, now=self.loop.time())
        host = CoreHost(origin, core)
        self.hosts[origin.name] = host
        self.call(host, lambda core, now: core.resume(now, None, ticks=self._ticks))

    def _set_alarm(self, host: CoreHost, at: float | None) -> None:
        if host.alarm is not None:
            if host.alarm.at == at:
                return
            host.alarm.cancel()
        if at is None:
            host.alarm = None
        else:
            host.alarm = self.loop.call_at(at, self.call, host, Core.wake, context=self._context)

    def _execute(self, host: CoreHost, effect: fx.Effect) -> None:
        match effect:
            case fx.Send() if effect.id in host.ends:
                host.ends[effect.id].write(effect.message)
            case fx.Close() if effect.id in host.ends:
                host.ends.pop(effect.id).close()
            case fx.Connect():
                callee_name = self._name_by_address.get(effect.address, "")
                self._dial(host, effect.id, self.hosts.get(callee_name))
            case fx.Done():
                self.done.append(effect)
            case fx.Keep():
                host.origin = msgspec.structs.replace(host.origin, kept=effect)
            case fx.WriteLog():
                self.log.append(
                    Observation(self.loop.time(), host.origin.name, effect.event, effect.fields)
                )

    def _dial(self, host: CoreHost, number: int, callee: CoreHost | None) -> None:
        """Open connection `number` of `host`. `callee` is None if no member has the address.

        With the rule `slow_failure`, an unknown address never answers, so the caller times out.
        """
        if callee is not None and callee.up:
            self.deliver(
                callee, lambda core, now: self._connect(host, number, callee, core.accepted(now))
            )
        elif callee is not None or not self._rules.slow_failure:
            self.deliver(host, lambda core, now: core.lost(number, now, "refused"))

    def _connect(self, caller: CoreHost, number: int, callee: CoreHost, accepted: int) -> None:
        name = f"{caller.origin.name}:{callee.origin.name}"
        caller_end = _ConnectionEnd(self, caller, number, (name, Direction.UP))
        callee_end = _ConnectionEnd(self, callee, accepted, (name, Direction.DOWN))
        caller_end.peer = callee_end
        callee_end.peer = caller_end
        caller.ends[number] = caller_end
        callee.ends[accepted] = callee_end

        link = self.proxies.links.get(name)
        if link is not None and link.toxics:
            conversation = WIRE.open()
            for end in (caller_end, callee_end):
                end.framer = Framer(checked=self._has_crc)
                end.line = VirtualLine(self.loop, end, end.route[1], link.number, self._random)
                self.proxies.arm(link, end.line, WIRE, conversation)
            link.number += 1
        self.deliver(caller, lambda core, now: core.connected(number, now))


@dataclass(slots=True, eq=False)
class _ConnectionEnd:
    """One end of a connection, which its core knows by `number`. Implements `line.SendingEnd`."""

    cores: Cores
    host: CoreHost
    number: int
    route: tuple[str, Direction]
    """The link and the direction in which this end sends."""
    line: VirtualLine | None = None
    peer: _ConnectionEnd = field(init=False)
    framer: Framer = field(init=False)

    def write(self, message: Message) -> None:
        peer = self.peer
        name = self.host.origin.name
        if self.route == self.cores.watched:
            self.cores.sent.append((message, name))
        if self.line is None:
            self.cores.deliver(
                peer.host, lambda core, now: core.received(peer.number, name, message, now)
            )
        else:
            self.line.first.push(memoryview(bytearray(self.cores.encode(message, name))))

    def close(self) -> None:
        if self.line is None:
            self.send_end()
        else:
            self.line.first.end()

    def send(self, data: bytes, receipts: Sequence[Receipt]) -> None:
        def arrive(_: Core, now: float) -> None:
            for receipt in receipts:
                receipt.delivered = now
            for frame in self.peer.framer.feed(data):
                self.peer.read(frame, now)

        self.cores.deliver(self.peer.host, arrive)

    def send_end(self, reason: str = "closed") -> None:
        self.cores.deliver(self.peer.host, lambda _, now: self.peer.handle_close(reason, now))

    def reset(self) -> None:
        self.send_end("reset")
        self.peer.send_end("reset")

    def read(self, frame: ValidFrame | Bad, now: float) -> None:
        self.host.frames.setdefault(f"{frame.crc:08x}", now)
        if self.number not in self.host.ends:
            return
        if isinstance(frame, Bad):
            self.host.core.refused(self.number, frame, now)
        else:
            self.host.core.received(self.number, frame.sender, frame.message, now, frame.crc)

    def handle_close(self, reason: str, now: float) -> None:
        if self.line is not None:
            partial_frame = self.framer.end()
            if partial_frame is not None:
                self.read(partial_frame, now)
        if self.host.ends.pop(self.number, None) is not None:
            self.host.core.lost(self.number, now, reason)
