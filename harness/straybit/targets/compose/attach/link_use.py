"""Find the links whose connections no longer get past the login."""

from __future__ import annotations

from collections.abc import Set

from straybit.engine.capture.messages import Capture, TrafficReader, is_setup
from straybit_faults.client import ProxyServer
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction


class LinkUse:
    """A check of which links still carry requests, from the traffic that a proxy recorded."""

    def __init__(self, server: ProxyServer) -> None:
        self._server = server
        self._working: set[str] = set()

    def find_unused(self, links: Set[str]) -> list[str]:
        """Return the links that seem broken: no request was seen, and most connections closed.

        Only requests that the proxy could read count.
        Idle connections in a pool stay open, so they are no sign of trouble. Raises ProxyError.
        """
        doubtful = sorted(links - self._working)
        all_events = self._server.traffic().passages if doubtful else []
        unused = []
        for link in doubtful:
            events = [event for event in all_events if event.proxy == link]
            capture = TrafficReader().read(events)
            readable = _readable_connections(events, capture)
            closed = readable.intersection(end.connection for end in capture.closed)
            if _has_request(capture, readable):
                self._working.add(link)
            elif len(closed) > len(readable - closed):
                unused.append(link)
        return unused


def _readable_connections(events: list[TrafficEvent], capture: Capture) -> set[int]:
    """Return a link's connections that were opened after the proxy last saw encrypted traffic."""
    encrypted = [sent.connection for sent in capture.messages if sent.kind in sent.protocol.opaque]
    last_encrypted = max(encrypted, default=-1)
    opened = (event.connection for event in events if event.event == "open")
    return {connection for connection in opened if connection > last_encrypted}


def _has_request(capture: Capture, connections: Set[int]) -> bool:
    return any(
        sent.connection in connections and sent.direction is Direction.UP and not is_setup(sent)
        for sent in capture.messages
    )
