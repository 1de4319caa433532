"""The proxies between the services of an application, and the messages that they see."""

from __future__ import annotations

import base64
import time
from collections.abc import Sequence
from typing import Any

import msgspec

from straybit.capture.messages import Capture, CapturedMessage
from straybit.capture.proxy_links import OBSERVE, ProxyLinks
from straybit.target import Address
from straybit_faults.client import ProxyInfo, ProxyServer
from straybit_faults.proxy.address import format_address
from straybit_faults.receipt import Receipt
from straybit_faults.traffic import ObservedTraffic, TrafficEvent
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


def ends_of(sent: CapturedMessage) -> tuple[str, str]:
    """Return the sender and the receiver of a message."""
    caller, callee = link_ends(sent.link)
    return (caller, callee) if sent.direction is Direction.UP else (callee, caller)


class Proxies(ProxyServer):
    """The proxy servers of an application, one for each caller, as a single one.

    Sends each call about a link to the server that has it, and joins the answers to other calls.
    """

    def __init__(self, addresses: Sequence[Address]) -> None:
        super().__init__(*addresses[0])
        self._next = {ProxyServer(*address): 0 for address in addresses}
        """The number of each server's next passage."""
        self._owners = {link: server for server in self._next for link in server.proxies()}
        self._numbers: dict[tuple[str, int], int] = {}

    def proxies(self) -> dict[str, ProxyInfo]:
        """See ProxyServer."""
        return {link: proxy for server in self._next for link, proxy in server.proxies().items()}

    def reset(self) -> None:
        """See ProxyServer."""
        for server in self._next:
            server.reset()

    def missed(self, toxic: str) -> str:
        """See ProxyServer."""
        return "".join(server.missed(toxic) for server in self._next)

    def receipts(
        self, proxy: str | None = None, *, toxic: str | None = None, since: int = 0
    ) -> list[Receipt]:
        """See ProxyServer. Receipts are numbered in the order in which they were first fetched."""
        servers = [self._owners[proxy]] if proxy in self._owners else self._next
        found = [receipt for server in servers for receipt in server.receipts(proxy, toxic=toxic)]
        for receipt in found:
            receipt.seq = self._numbers.setdefault((receipt.proxy, receipt.seq), len(self._numbers))
        return sorted(
            (receipt for receipt in found if receipt.seq >= since), key=lambda receipt: receipt.seq
        )

    def traffic(
        self, since: int = 0, receipts: int = 0, *, remove: tuple[str, str] | None = None
    ) -> ObservedTraffic:
        """Return the passages since the last call, numbered from `since` on."""
        if remove is not None:
            self.remove_toxic(*remove)
        found: list[TrafficEvent] = []
        for server, first in self._next.items():
            for passage in server.traffic(first).passages:
                self._next[server] = passage.seq + 1
                found.append(msgspec.structs.replace(passage, seq=since + len(found)))
        return ObservedTraffic(passages=found, receipts=self.receipts(since=receipts))

    def _call(self, method: Any, path: str, *more: Any, **rest: Any) -> Any:  # noqa: ANN401 - see ProxyServer
        link = path.removeprefix("/proxies/").partition("/")[0]
        return self._owners.get(link, next(iter(self._next)))._call(method, path, *more, **rest)


class ComposeTraffic:
    """The messages on the links of a proxy server, or of `Proxies`, and one flip at a time."""

    def __init__(self, server: ProxyServer) -> None:
        self._links = ProxyLinks((server.host, server.port))
        self._links.server = server
        self.receipt: Receipt | None = None
        """The receipt of the flip that the last `exchange` removed,
        if the changed byte was delivered.
        """

    def through(self, server: Address, callee: str) -> Address:
        """Return the address that leads the test to a server through a new link."""
        link = link_name(TEST, callee, server[1])
        return self._links.server.create(
            link, format_address(*server), wire="auto", toxics=OBSERVE
        ).address

    def exchange(self) -> Capture:
        """Return everything that was sent since the last call, when nothing more comes.

        An armed flip is removed.
        """
        is_armed = self._links.armed is not None
        if is_armed:
            time.sleep(QUIET_S)  # what services do after the test may be flipped as well
        passages = self._links.passages()
        self.receipt = self._links.receipt() if is_armed else None
        deadline = time.monotonic() + MOST_S
        while time.monotonic() < deadline:
            time.sleep(QUIET_S)
            more = self._links.passages()
            if not more:
                break
            passages += more
        return self._links.read(passages)

    def arm(
        self,
        like: CapturedMessage,
        content: bytes,
        ordinal: int,
        bit: int,
        *,
        control: bool = False,
    ) -> None:
        """Flip a bit of `content`,
        after it was sent `ordinal` times over the link and in the direction of `like`.
        """
        aim = {
            "find": base64.b64encode(content).decode(),
            "ordinal": ordinal,
            "bit": bit,
            "control": control,
        }
        self._links.arm_at(like.link, like.direction, aim)
