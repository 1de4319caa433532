"""Watch what the application's services ask of their stores, and make them ask."""

from __future__ import annotations

import http.client
from collections.abc import Collection
from contextlib import closing

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.chaos.workload.recorder import describe_error
from straybit.engine.capture.messages import TrafficReader
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.callers.requests import RequestLog
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.network.node_names import node_of
from straybit.targets.compose.network.traffic import link_ends
from straybit_faults.client import ProxyServer

GET_TIMEOUT_S = 5.0
MAX_BODY_BYTES = 65_536


class CallerTraffic:
    """Reads what the proxies have recorded of some services. Methods raise ProxyError."""

    def __init__(
        self, services: ComposeServices, server: ProxyServer, callers: Collection[str]
    ) -> None:
        self._services = services
        self._server = server
        self._callers = callers
        self._reader = TrafficReader(brief=True, sample=True)
        self._log = RequestLog()
        self._next_event = 0
        self.has_gap = False
        """Whether the proxies have dropped traffic unread, so that some is unreadable now."""

    def read(self) -> RequestLog:
        """Return the requests up to now."""
        now = LIVE.now()
        events = self._server.traffic(self._next_event).passages
        if events:
            self.has_gap |= 0 < self._next_event < events[0].seq
            self._next_event = events[-1].seq + 1
        own = [event for event in events if link_ends(event.proxy)[0] in self._callers]
        self._log.add(self._reader.read(own), now=now)
        return self._log

    def node_of(self, container: str) -> str:
        """Return the name of a container in the log."""
        return node_of(container, list(self._services))

    def nodes_of(self, services: Collection[str]) -> set[str]:
        """Return those of all containers of some services."""
        return {self.node_of(name) for name in self._services.names if service_of(name) in services}

    def bypasses_proxies(self, container: str) -> bool:
        """Return whether it has connected to a restarted node before that had its proxy again."""
        proxies = self._services.proxies
        return (
            isinstance(proxies, Attachment) and service_of(container) in proxies.bypassing_callers()
        )


def send_get(services: ComposeServices, container: str, port: int, path: str) -> int:
    """Return the status of the reply. It follows no redirection. Raises OSError."""
    host, reachable_port = services.routes.current(container, port)
    try:
        with closing(http.client.HTTPConnection(host, reachable_port, GET_TIMEOUT_S)) as connection:
            connection.request("GET", path, headers={"Host": f"localhost:{port}"})
            with connection.getresponse() as reply:
                reply.read(MAX_BODY_BYTES)
                return reply.status
    except http.client.HTTPException:
        raise OSError("the reply is not HTTP") from None


def why_get_fails(services: ComposeServices, container: str, port: int, path: str) -> str:
    """Send a GET, and return its failure, or an empty string."""
    try:
        status = send_get(services, container, port, path)
    except OSError as error:
        return f"GET {path} fails on {container}: {describe_error(error)}"
    return "" if status < 400 else f"{container} answers GET {path} with status {status}"
