"""What the services of an application say to each other, seen by the proxies between them."""

from __future__ import annotations

import base64
import time
from collections.abc import Sequence

from straybit.check.links import OBSERVE, ProxyLinks
from straybit.check.reading import Exchange, Sent
from straybit.target import Address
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
    """The links of several proxy servers."""

    def __init__(self, servers: Sequence[Address]) -> None:
        self._links = [ProxyLinks(server) for server in servers]
        self._armed: ProxyLinks | None = None
        self.receipt: Receipt | None = None
        """The receipt of the flip that the last `exchange` removed, if the changed byte was delivered."""

    def through(self, server: Address, callee: str) -> Address:
        """Return the address that leads the test to a server through the first proxy server."""
        proxy, link = self._links[0].server, link_name(TEST, callee, server[1])
        return proxy.create(link, format_address(*server), wire="auto", toxics=OBSERVE).address

    def exchange(self) -> Exchange:
        """Return everything that was sent since the last call, when nothing more comes. An armed flip is removed."""
        if self._armed is not None:
            time.sleep(QUIET_S)  # what services do after the test may be flipped as well
        passages = [links.passages() for links in self._links]
        self.receipt = None if self._armed is None else self._armed.receipt()
        self._armed = None
        deadline = time.monotonic() + MOST_S
        while time.monotonic() < deadline:
            time.sleep(QUIET_S)
            more = [links.passages() for links in self._links]
            if not any(more):
                break
            passages = [one + new for one, new in zip(passages, more, strict=True)]
        found = [links.read(one) for links, one in zip(self._links, passages, strict=True)]
        messages = sorted((sent for one in found for sent in one.messages), key=lambda sent: sent.at)
        return Exchange(tuple(messages), tuple(closed for one in found for closed in one.closed))

    def arm(self, like: Sent, content: bytes, ordinal: int, bit: int, *, control: bool = False) -> None:
        """Flip a bit of `content`, after it was sent `ordinal` times over the link and in the direction of `like`."""
        aim = {"find": base64.b64encode(content).decode(), "ordinal": ordinal, "bit": bit, "control": control}
        self._armed = next(links for links in self._links if like.link in links.server.proxies())
        self._armed.arm_at(like.link, like.direction, aim)
