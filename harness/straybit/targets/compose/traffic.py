"""What the services of an application say to each other, seen by the proxies between them."""

from __future__ import annotations

import base64
import time

from straybit.check.links import OBSERVE, ProxyLinks
from straybit.check.reading import Exchange, Sent
from straybit.target import Address
from straybit_faults.client import ProxyServer
from straybit_faults.proxy.address import format_address
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

TEST = "test"
"""The caller of the application: the command that is repeated."""

QUIET_S = 0.05
"""Services have finished their work once nothing was sent for this long."""
MOST_S = 0.5
"""How long to wait for that, since some services never stop talking."""

_PORT = ".."
"""Separates a service from a port, in names of links to a service with several ports."""


def link_name(caller: str, callee: str, port: int | None = None) -> str:
    """Return the name of a link; `port` is None for the first one between these services."""
    return f"{caller}:{callee}" if port is None else f"{caller}:{callee}{_PORT}{port}"


def link_ends(link: str) -> tuple[str, str]:
    """Return the caller and the callee of a link."""
    caller, _, callee = link.partition(":")
    return caller, callee.partition(_PORT)[0]


def ends_of(sent: Sent) -> tuple[str, str]:
    """Return the sender and the receiver of a message."""
    caller, callee = link_ends(sent.link)
    return (caller, callee) if sent.direction is Direction.UP else (callee, caller)


class ComposeTraffic:
    """The messages on the links of a proxy server, or of `Proxies`, and one flip at a time."""

    def __init__(self, server: ProxyServer) -> None:
        self._links = ProxyLinks((server.host, server.port))
        self._links.server = server
        self._is_armed = False
        self.receipt: Receipt | None = None
        """The receipt of the flip that the last `exchange` removed, if the changed byte was delivered."""

    def through(self, server: Address, callee: str) -> Address:
        """Return the address that leads the test to a server through a new link."""
        link = link_name(TEST, callee, server[1])
        return self._links.server.create(link, format_address(*server), wire="auto", toxics=OBSERVE).address

    def exchange(self) -> Exchange:
        """Return everything that was sent since the last call, when nothing more comes. An armed flip is removed."""
        if self._is_armed:
            time.sleep(QUIET_S)  # what services do after the test may be flipped as well
        passages = self._links.passages()
        self.receipt = self._links.receipt() if self._is_armed else None
        self._is_armed = False
        deadline = time.monotonic() + MOST_S
        while time.monotonic() < deadline:
            time.sleep(QUIET_S)
            more = self._links.passages()
            if not more:
                break
            passages += more
        return self._links.read(passages)

    def arm(self, like: Sent, content: bytes, ordinal: int, bit: int, *, control: bool = False) -> None:
        """Flip a bit of `content`, after it was sent `ordinal` times over the link and in the direction of `like`."""
        aim = {"find": base64.b64encode(content).decode(), "ordinal": ordinal, "bit": bit, "control": control}
        self._links.arm_at(like.link, like.direction, aim)
        self._is_armed = True
