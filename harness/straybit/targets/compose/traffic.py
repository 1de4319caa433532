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
"""The caller name for the test command, which sends requests to the application."""

QUIET_S = 0.05
"""Services are considered idle after this long without traffic."""
MAX_QUIET_WAIT_S = 0.5
"""Maximum wait for services to become idle, since some never stop sending."""

_PORT_SEPARATOR = ".."
"""Separates a service from a port, in names of links to a service with several ports."""


def link_name(caller: str, callee: str, port: int | None = None) -> str:
    """Return the name of a link. Omit `port` for the first link between two services."""
    return f"{caller}:{callee}" if port is None else f"{caller}:{callee}{_PORT_SEPARATOR}{port}"


def link_ends(link: str) -> tuple[str, str]:
    """Return the caller and the callee of a link."""
    caller, _, callee = link.partition(":")
    return caller, callee.partition(_PORT_SEPARATOR)[0]


def ends_of(message: CapturedMessage) -> tuple[str, str]:
    """Return the sender and the receiver of a message."""
    caller, callee = link_ends(message.link)
    return (caller, callee) if message.direction is Direction.UP else (callee, caller)


class Proxies(ProxyServer):
    """A single interface to an application's proxy servers. Each caller has its own server.

    A call about one link goes to that link's server. Other calls merge the results of all servers.
    """

    def __init__(self, addresses: Sequence[Address]) -> None:
        super().__init__(*addresses[0])
        self._servers = [ProxyServer(*address) for address in addresses]
        self._next_event = dict.fromkeys(self._servers, 0)
        self._owners: dict[str, ProxyServer] = {}
        for server in self._servers:
            self._owners |= dict.fromkeys(server.proxies(), server)
        self._receipt_numbers: dict[tuple[str, int], int] = {}

    def proxies(self) -> dict[str, ProxyInfo]:
        """See ProxyServer."""
        proxies: dict[str, ProxyInfo] = {}
        for server in self._servers:
            proxies |= server.proxies()
        return proxies

    def reset(self) -> None:
        """See ProxyServer."""
        for server in self._servers:
            server.reset()

    def missed(self, toxic: str) -> str:
        """See ProxyServer."""
        return "".join(server.missed(toxic) for server in self._servers)

    def receipts(
        self, proxy: str | None = None, *, toxic: str | None = None, since: int = 0
    ) -> list[Receipt]:
        """See ProxyServer. Receipts are numbered in the order in which they were first fetched."""
        servers = [self._owners[proxy]] if proxy in self._owners else self._servers
        numbers = self._receipt_numbers
        receipts = []
        for server in servers:
            for receipt in server.receipts(proxy, toxic=toxic):
                receipt.seq = numbers.setdefault((receipt.proxy, receipt.seq), len(numbers))
                if receipt.seq >= since:
                    receipts.append(receipt)
        return sorted(receipts, key=lambda receipt: receipt.seq)

    def traffic(
        self, since: int = 0, receipts: int = 0, *, remove: tuple[str, str] | None = None
    ) -> ObservedTraffic:
        """Return the events since the last call, numbered from `since` on."""
        if remove is not None:
            self.remove_toxic(*remove)
        events: list[TrafficEvent] = []
        for server in self._servers:
            for event in server.traffic(self._next_event[server]).passages:
                self._next_event[server] = event.seq + 1
                events.append(msgspec.structs.replace(event, seq=since + len(events)))
        return ObservedTraffic(passages=events, receipts=self.receipts(since=receipts))

    def _call(self, method: Any, path: str, *args: Any, **kwargs: Any) -> Any:  # noqa: ANN401 - see ProxyServer
        link = path.removeprefix("/proxies/").partition("/")[0]
        server = self._owners.get(link, self._servers[0])
        return server._call(method, path, *args, **kwargs)


class ComposeTraffic:
    """Captures the messages that pass a proxy server or `Proxies`, and arms one flip at a time."""

    def __init__(self, server: ProxyServer) -> None:
        self._links = ProxyLinks((server.host, server.port))
        self._links.server = server
        self.receipt: Receipt | None = None
        """The receipt of the flip that the last `exchange` removed, if it was delivered."""

    def through(self, server: Address, callee: str) -> Address:
        """Create a link from the test to `server`, and return the address of its proxy."""
        link = link_name(TEST, callee, server[1])
        upstream = format_address(*server)
        return self._links.server.create(link, upstream, wire="auto", toxics=OBSERVE).address

    def exchange(self) -> Capture:
        """Wait until the links are quiet, and return everything since the last call.

        An armed flip is removed.
        """
        is_armed = self._links.armed is not None
        if is_armed:
            time.sleep(QUIET_S)  # the flip may hit a message that is sent after the test ends
        events = self._links.passages()
        self.receipt = self._links.receipt() if is_armed else None
        deadline = time.monotonic() + MAX_QUIET_WAIT_S
        while time.monotonic() < deadline:
            time.sleep(QUIET_S)
            more = self._links.passages()
            if not more:
                break
            events += more
        return self._links.read(events)

    def arm(
        self,
        like: CapturedMessage,
        content: bytes,
        ordinal: int,
        bit: int,
        *,
        control: bool = False,
    ) -> None:
        """Flip a bit of `content` on the link and in the direction of the message `like`.

        The first `ordinal` occurrences of `content` pass unchanged.
        """
        aim = {
            "find": base64.b64encode(content).decode(),
            "ordinal": ordinal,
            "bit": bit,
            "control": control,
        }
        self._links.arm_at(like.link, like.direction, aim)
