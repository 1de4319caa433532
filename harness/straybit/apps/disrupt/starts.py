"""Tell from the traffic whether a service without a health check has finished starting.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from straybit.apps.disrupt.sites import query_of
from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.targets.compose.network.traffic import ends_of, link_ends
from straybit_faults.wire import Direction

_NOT_READY = ("502", "503", "504")
"""The statuses of a server whose application is not there yet; RFC 9110, section 15.6."""


class StartWatch:
    """A server has started once it answers, and a worker once it sends one of its `usual` calls."""

    def __init__(self, usual: Sequence[CapturedMessage]) -> None:
        requests = [one for one in usual if one.direction is Direction.UP and not is_setup(one)]
        self._servers = {link_ends(request.link)[1] for request in requests}
        self._workers = {link_ends(request.link)[0] for request in requests} - self._servers
        self._usual_queries = set(map(query_of, requests))
        self._launched_at: dict[str, float] = {}

    @property
    def starting(self) -> list[str]:
        """The services that have been launched, and do not work yet."""
        return list(self._launched_at)

    def launch(self, services: Iterable[str], at: float) -> None:
        """Record that services have new processes. Those that the test never uses are ignored."""
        for service in services:
            if service in self._servers | self._workers:
                self._launched_at[service] = at

    def add(self, messages: Iterable[CapturedMessage]) -> None:
        """Look for signs that a service works."""
        for message in messages:
            sender, _ = ends_of(message)
            is_new = sender in self._launched_at and message.at > self._launched_at[sender]
            if is_new and self._shows_work(sender, message):
                del self._launched_at[sender]

    def _shows_work(self, sender: str, message: CapturedMessage) -> bool:
        if message.direction is Direction.UP:
            return sender in self._workers and query_of(message) in self._usual_queries
        return not is_setup(message) and message.protocol.http_status(message) not in _NOT_READY
