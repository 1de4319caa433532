"""The proxies between the services of an application, and the messages that they see."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

from straybit.backends.containers.containers import service_of
from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.engine.capture.proxy_links import OBSERVE, ProxyLinks
from straybit.target import Address
from straybit_faults.attach.link_set import PORT_SEPARATOR
from straybit_faults.client import ProxyError, ProxyServer
from straybit_faults.proxy.address import format_address
from straybit_faults.receipt import Receipt
from straybit_faults.traffic import TrafficEvent
from straybit_faults.wire import Direction

TEST = "test"
"""The caller name for the test command, which sends requests to the application."""

QUIET_S = 0.05
"""How long there must be no traffic before services count as idle."""
MAX_QUIET_WAIT_S = 0.5
"""Maximum wait for services to become idle, since some never stop sending."""


def link_name(caller: str, callee: str, port: int | None = None) -> str:
    """Return a link's name, `CALLER:CALLEE`, with the callee's port appended if one is given.

    Omit `port` for the first link between two services.
    """
    return f"{caller}:{callee}" if port is None else f"{caller}:{callee}{PORT_SEPARATOR}{port}"


def link_ends(link: str) -> tuple[str, str]:
    """Return the services of the caller and the callee of a link."""
    caller, callee = link_nodes(link)
    return service_of(caller), service_of(callee)


def link_nodes(link: str) -> tuple[str, str]:
    """Return the caller and the callee of a link. They may be replicas, such as `node#2`."""
    caller, _, callee = link.partition(":")
    return caller, without_port(callee)


def without_port(end: str) -> str:
    """Remove the port from one end of a link's name, so that `broker..15672` becomes `broker`."""
    return end.partition(PORT_SEPARATOR)[0]


def sender_and_receiver(link: str, direction: Direction) -> tuple[str, str]:
    """Return the sender and the receiver of the messages in one direction of a link."""
    caller, callee = link_nodes(link)
    return (caller, callee) if direction is Direction.UP else (callee, caller)


def names_tcp_port(link: str) -> bool:
    """Return whether a link's name ends in a TCP port, so that it includes no UDP datagrams."""
    return link.partition(PORT_SEPARATOR)[2].isdecimal()


def ends_of(message: CapturedMessage) -> tuple[str, str]:
    """Return the sender and the receiver of a message."""
    caller, callee = link_ends(message.link)
    return (caller, callee) if message.direction is Direction.UP else (callee, caller)


class ComposeTraffic:
    """Captures the messages that pass a proxy server, and makes it apply one flip at a time."""

    def __init__(self, server: ProxyServer) -> None:
        self._links = ProxyLinks((server.host, server.port))
        self._links.server = server
        self._is_quiet = False
        """Whether the links were quiet when they were last read."""
        self.server = server
        self._clock_offset = server.clock.adjust()
        self.receipt: Receipt | None = None
        """The receipt of the flip that the last `exchange` removed, if it was delivered."""

    def through(self, server: Address, callee: str) -> Address:
        """Create a proxied link from the test to a server's address; return the proxy's address."""
        link = link_name(TEST, callee, server[1])
        upstream = format_address(*server)
        return self.server.create(link, upstream, wire="auto", toxics=OBSERVE).address

    def exchange(self) -> Capture:
        """Wait until the links are quiet, and return the traffic recorded since the last call.

        A flip that has not hit a message yet is cancelled. Raises ProxyError, also if the engine's
        clock has jumped.
        """
        is_armed = self._links.armed is not None
        if is_armed and not self._links.has_fired():
            time.sleep(QUIET_S)  # the flip may hit a message that is sent after the test ends
        events = self._links.passages()
        self.receipt = self._links.receipt() if is_armed else None
        if events or not self._is_quiet:
            events += self._await_quiet()
        self._check_clock()
        return self._links.read(events)

    def _check_clock(self) -> None:
        """Raise ProxyError if the clock of the container engine's machine has jumped.

        A jump can hide log lines and exits, or cause timeouts.
        """
        clock = self.server.clock
        if jump := clock.explain_jump(self._clock_offset):
            raise ProxyError(f"{jump}, so the last run has no verdict. Try again.")
        self._clock_offset = clock.adjust()

    def _await_quiet(self) -> list[TrafficEvent]:
        events: list[TrafficEvent] = []
        deadline = time.monotonic() + MAX_QUIET_WAIT_S
        self._is_quiet = False
        while not self._is_quiet and time.monotonic() < deadline:
            time.sleep(QUIET_S)
            more = self._links.passages()
            events += more
            self._is_quiet = not more
        return events

    def arm(self, like: CapturedMessage, aim: Mapping[str, Any]) -> None:
        """Make the proxy flip a bit in a later message on a given message's link and direction.

        `aim` has the attributes of the `bitflip` toxic.
        """
        self._links.arm_at(like.link, like.direction, aim)
