"""The proxy servers of the fallback, behind one API."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

import msgspec
from typing_extensions import override

from straybit.target import Address
from straybit_faults.client import ProxyInfo, ProxyServer, ToxicInfo
from straybit_faults.receipt import Receipt
from straybit_faults.traffic import ObservedTraffic, TrafficEvent


class ProxyServers(ProxyServer):
    """One client for the APIs of several proxy servers, of which each calling service has its own.

    A call about one link goes to that link's server. Other calls merge the results of all servers.
    """

    def __init__(self, addresses: Sequence[Address]) -> None:
        super().__init__(*addresses[0])
        self._servers = [ProxyServer(*address) for address in addresses]
        self._next_event = dict.fromkeys(self._servers, 0)
        self._owners: dict[str, ProxyServer] = {}
        for server in self._servers:
            server.clock = self.clock  # they all run on one engine
            self._owners |= dict.fromkeys(server.proxies(), server)
        self._receipt_numbers: dict[tuple[str, int], int] = {}
        self.follow_clock()

    @override
    def proxies(self) -> dict[str, ProxyInfo]:
        proxies: dict[str, ProxyInfo] = {}
        for server in self._servers:
            proxies |= server.proxies()
        return proxies

    @override
    def reset(self) -> None:
        for server in self._servers:
            server.reset()

    @override
    def add_toxic(
        self,
        proxy: str,
        kind: str,
        attributes: Mapping[str, Any],
        **options: Any,
    ) -> ToxicInfo:
        """Add a fault (a toxic) to a link's proxy, in a form that old proxy images accept.

        The attribute `decoded` is left out.
        The proxy's image may be that of straybit 0.3, which only finds a text that is not encoded.
        """
        known = {name: value for name, value in attributes.items() if name != "decoded"}
        return super().add_toxic(proxy, kind, known, **options)

    @override
    def owner_of(self, proxy: str) -> ProxyServer:
        return self._owners.get(proxy, self._servers[0])

    @override
    def missed(self, toxic: str) -> str:
        return "".join(server.missed(toxic) for server in self._servers)

    @override
    def receipts(
        self, proxy: str | None = None, *, toxic: str | None = None, since: int = 0
    ) -> list[Receipt]:
        """Return the fault receipts of all proxy servers, renumbered as a single sequence.

        The numbers follow the order in which the receipts were first fetched.
        """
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
        """Return the traffic that all proxies have recorded since the last call.

        Its events are numbered from `since` on.
        """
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
        return self.owner_of(link)._call(method, path, *args, **kwargs)
