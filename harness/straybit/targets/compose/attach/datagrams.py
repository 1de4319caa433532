"""Sample an application's UDP datagrams, and divert to the proxy those that faults must hit."""

from __future__ import annotations

import logging
import time
from collections.abc import Iterator
from itertools import islice

import msgspec

from straybit.backends.clock import LIVE
from straybit.engine.capture.messages import CapturedMessage
from straybit.targets.compose.attach.sidecars import Sidecar, Sidecars
from straybit.targets.compose.network.traffic import TEST, link_name, link_nodes
from straybit_faults.about import clip_fields
from straybit_faults.attach.frames import SeenDatagrams
from straybit_faults.client import ProxyError
from straybit_faults.proxy.flow import read_datagram
from straybit_faults.toxics.transports import recognise_datagram
from straybit_faults.wire import Direction

_LOG = logging.getLogger(__name__)

FIRST_DATAGRAM_S = 2.0
"""How long to wait for a service's first datagram. Gossip usually probes once a second."""
NO_CONNECTION = -1


class DatagramTaps:
    """Samples the UDP datagrams between services, and diverts those that a fault must hit.

    Diverted datagrams pass through straybit's proxy. Containers that start later are covered, too.
    Methods raise ProxyError.
    """

    def __init__(self, sidecars: Sidecars) -> None:
        self.failure = ""
        """Why datagrams cannot be reached; empty if they can."""
        self._sidecars = sidecars
        self._hub = sidecars.hub
        self._senders: dict[str, set[str]] = {}
        """For each sidecar with a tap, the services whose datagrams it diverts."""
        self._wanted: list[tuple[str, str]] = []
        self._taken_until = 0.0
        with sidecars.lock:
            sidecars.followers.append(self)
            self.refresh()
        self._started_at = time.monotonic()

    def seen(self) -> list[SeenDatagrams]:
        """Return the kinds of UDP datagrams that sampling has seen between services so far."""
        return msgspec.convert(self._hub.ask("", "seen_datagrams"), list[SeenDatagrams])

    def recent_messages(self) -> list[CapturedMessage]:
        """Return the protocol messages in the most recently sampled UDP datagrams."""
        datagrams = self._hub.ask("", "recent_datagrams", 0.0)
        return [message for datagram in datagrams for message in self._read(*datagram)]

    def take_messages(self) -> list[CapturedMessage]:
        """Return the UDP datagrams sampled since the last call, each parsed as one message.

        If a datagram carries several messages, that is the outer one, which includes the rest.
        """
        messages: list[CapturedMessage] = []
        for at, link, port, payload in self._hub.ask("", "recent_datagrams", self._taken_until):
            self._taken_until = at
            messages += islice(self._read(at, link, port, payload), 1)
        return messages

    def _read(self, at: float, link: str, port: int, payload: bytes) -> Iterator[CapturedMessage]:
        wire = recognise_datagram(payload)
        for message in read_datagram(payload, wire):
            yield CapturedMessage(
                link=link,
                wire=wire,
                connection=NO_CONNECTION,
                direction=Direction.UP,
                kind=message.kind,
                identity=message.identity or message.kind,
                data=payload,
                at=self._hub.clock.from_monotonic(at),
                fields=tuple(clip_fields(message.fields, len(payload))),
                udp_port=port,
            )

    def listeners(self) -> set[str]:
        """Return the services that have a UDP port."""
        return {sidecar.node for sidecar, ports in self._sidecars.ask_each("udp_ports") if ports}

    def await_samples(self) -> None:
        """Wait briefly until each service with a UDP port has received a datagram."""
        remaining_s = self._started_at + FIRST_DATAGRAM_S - time.monotonic()
        if self.failure or remaining_s <= 0:
            return
        listeners = self.listeners()
        LIVE.wait_until(
            lambda: listeners <= {seen.receiver for seen in self.seen()}, remaining_s, every_s=0.05
        )

    def follow_toxics(self) -> None:
        """Divert UDP datagrams to straybit's proxy on exactly the links that have UDP faults."""
        with self._sidecars.lock:
            if self._wanted:
                for service in self._hub.ask("", "take_overrun"):
                    _LOG.warning(
                        "straybit: the proxy was too slow, and lost datagrams to %s.", service
                    )
            links = self._hub.ask("", "needing_datagrams")
            # A link to a further TCP port, such as `a:b..8080`, has no datagrams.
            self._wanted = [ends for ends in map(link_nodes, links) if link_name(*ends) in links]
            for sidecar in self._sidecars:
                diverted = self._senders.get(sidecar.name)
                if diverted is not None and diverted != self._senders_for(sidecar):
                    self._divert(sidecar)

    def refresh(self) -> None:
        """Start sampling the UDP datagrams of each new container.

        Also update the rules that divert datagrams to the proxy, since addresses may have changed.
        """
        try:
            self._sidecars.learn_link_local()
            self._hub.ask("", "name_senders", self._sidecars.book.owners, TEST)
            for sidecar in self._sidecars:
                if sidecar.name in self._senders:
                    self._divert(sidecar)
                elif not self.failure:
                    self._tap(sidecar)
        except ProxyError as error:  # connections do not depend on these rules
            self.failure = str(error)

    def release(self, sidecar: Sidecar) -> None:
        """Stop tracking the UDP datagrams of a container that has exited."""
        self._senders.pop(sidecar.name, None)

    def _tap(self, sidecar: Sidecar) -> None:
        self._hub.ask(sidecar.name, "tap", sidecar.node)
        self._divert(sidecar)
        has_toxic = any(sidecar.node in ends for ends in self._wanted)
        if has_toxic and self._hub.ask(sidecar.name, "udp_ports"):
            _LOG.warning(
                "straybit: %s started during a fault, which may have missed its first datagrams.",
                sidecar.node,
            )

    def _divert(self, sidecar: Sidecar) -> None:
        senders = self._senders_for(sidecar)
        book = self._sidecars.book
        self._hub.ask(sidecar.name, "divert", book.peers(senders), book.peers([TEST]))
        self._senders[sidecar.name] = senders

    def _senders_for(self, sidecar: Sidecar) -> set[str]:
        return {sender for sender, receiver in self._wanted if receiver == sidecar.node}
