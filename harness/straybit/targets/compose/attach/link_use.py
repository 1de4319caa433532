"""Find the links whose connections close before any request, as after a refused login."""

from __future__ import annotations

from collections.abc import Set

from straybit.engine.capture.messages import Capture, TrafficReader, is_setup
from straybit_faults.client import ProxyServer
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction


class LinkUse:
    """Finds the links that no longer carry requests, in the traffic that the proxy has recorded."""

    def __init__(self, server: ProxyServer) -> None:
        self._server = server
        self._working: set[str] = set()

    def find_unused(self, links: Set[str]) -> list[str]:
        """Return the links that seem broken, since most connections closed without a request.

        A link works once the proxy could read any request on it. Idle connections in a pool stay
        open, so they are no sign of trouble. Raises ProxyError.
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
    """Return the ids of a link's connections that are newer than its last encrypted one.

    Only on those can the proxy be expected to read the requests.
    """
    encrypted = [sent.connection for sent in capture.messages if sent.kind in sent.protocol.opaque]
    last_encrypted = max(encrypted, default=-1)
    opened = (event.connection for event in events if event.event == "open")
    return {connection for connection in opened if connection > last_encrypted}


def _has_request(capture: Capture, connections: Set[int]) -> bool:
    return any(
        sent.connection in connections and sent.direction is Direction.UP and not is_setup(sent)
        for sent in capture.messages
    )
