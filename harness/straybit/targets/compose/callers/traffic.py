"""Record and parse the requests that the application's services send to their stores."""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Sequence

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.engine.capture.messages import TrafficReader
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.callers.proof import ConnectionTrace, find_caused_shapes, trace_of
from straybit.targets.compose.callers.requests import SETTLE_S, RequestLog
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.network.node_names import node_of
from straybit.targets.compose.network.traffic import link_ends
from straybit_faults.client import ProxyServer
from straybit_faults.proxy.events import OVERHEAD
from straybit_faults.traffic import TrafficEvent

TRACED_RUNS = 3
"""How often an action is run to find out which requests it causes.

What a service happens to ask during one run is unlikely to come in all.
"""
MIN_REST_S = 0.1
"""The shortest rest between two runs of an action, which shows what a service asks by itself."""
MAX_UNPARSED_BYTES = 64 << 20


class CallerTraffic:
    """Parses the traffic that straybit's proxies record into the requests that callers have sent.

    Methods raise ProxyError.
    """

    def __init__(
        self, services: ComposeServices, server: ProxyServer, callers: Collection[str]
    ) -> None:
        self._services = services
        self._server = server
        self._callers = callers
        self._reader = TrafficReader(brief=True, sample=True)
        self.log = RequestLog()
        """The requests up to the last `read`."""
        self._next_event = 0
        self._unparsed: list[TrafficEvent] = []
        self._unparsed_bytes = 0
        self.has_gap = False
        """Whether the proxies have dropped traffic unread, so that some is unreadable now."""

    def read(self, since: float = -math.inf) -> RequestLog:
        """Parse the proxies' newly recorded traffic, and return the callers' requests so far.

        Some of the requests before `since` may be left out.
        """
        now = LIVE.now()
        self._fetch()
        events, self._unparsed, self._unparsed_bytes = self._unparsed, [], 0
        events = without_ended(events, since, is_known=self.log.is_open)
        self.log.add(self._reader.read(events), now=now)
        return self.log

    def keep_up(self, since: float) -> None:
        """Fetch the recorded traffic before the proxies drop it, and leave the parsing for later.

        Fetching is much faster than parsing.
        """
        self._fetch()
        if self._unparsed_bytes > MAX_UNPARSED_BYTES:
            self.read(since)

    def _fetch(self) -> None:
        events = self._server.traffic(self._next_event).passages
        if events:
            self.has_gap |= 0 < self._next_event < events[0].seq
            self._next_event = events[-1].seq + 1
        own = [event for event in events if link_ends(event.proxy)[0] in self._callers]
        self._unparsed += own
        self._unparsed_bytes += sum(len(event.data) + OVERHEAD for event in own)

    def node_of(self, container: str) -> str:
        """Return the node name under which a container appears in recorded traffic."""
        return node_of(container, list(self._services))

    def nodes_of(self, services: Collection[str]) -> set[str]:
        """Return the node names of all containers of these services."""
        return {self.node_of(name) for name in self._services.names if service_of(name) in services}

    def bypassed(self, container: str) -> set[str]:
        """Return the services to which a container has connections that bypass straybit's proxy.

        Such a connection was opened after the service's restart, before the proxy was back.
        """
        proxies = self._services.proxies
        links = proxies.direct() if isinstance(proxies, Attachment) else ()
        return {link.callee for link in links if link.caller == service_of(container)}

    def trace(self, container: str, action: Callable[[], object]) -> ConnectionTrace:
        """Run `action` a few times, and count the requests on the connections that it opens.

        These are a container's connections to its stores that last for only one run, like those of
        a health check.
        """
        periods = []
        for _ in range(TRACED_RUNS):
            began = LIVE.now()
            action()
            periods.append((began, LIVE.now()))
        LIVE.pause(1.5 * SETTLE_S)
        return trace_of(self.read(), self.node_of(container), periods)

    def find_caused(self, container: str, action: Callable[[], object]) -> set[str]:
        """Run `action` a few times, to find the requests to stores that it makes a container send.

        Those come during each run, and never in the pause after it, which is at least as long. Each
        is given as a shape: the request's text without ids and numbers.
        """
        periods = []
        for _ in range(TRACED_RUNS):
            began = LIVE.now()
            action()
            periods.append((began, LIVE.now()))
            LIVE.pause(max(MIN_REST_S, LIVE.now() - began))
        until = LIVE.now()
        LIVE.pause(1.5 * SETTLE_S)
        requests = self.read().requests(self.node_of(container), since=periods[0][0], until=until)
        return find_caused_shapes(requests, periods)


def without_ended(
    events: Sequence[TrafficEvent], since: float, *, is_known: Callable[[tuple[str, int]], bool]
) -> list[TrafficEvent]:
    """Filter out the recorded traffic of the connections that had ended before the time `since`.

    If an application opens a connection for each web page, parsing them all can take longer than
    its recovery from a fault. A connection that was parsed before (`is_known`) is kept, or its end
    would be missed. Such a connection gets a second `open` event if its link is recorded anew.
    """
    early = [event for event in events if event.t < since]
    opened = {(one.proxy, one.connection) for one in early if one.event == "open"}
    gone = {(one.proxy, one.connection) for one in early if one.event == "gone"}
    ended = {one for one in opened & gone if not is_known(one)}
    return [event for event in events if (event.proxy, event.connection) not in ended]
