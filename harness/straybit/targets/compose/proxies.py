"""The proxy servers of an application, one for each caller, as a single one."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import msgspec

from straybit.target import Address
from straybit_faults.client import ProxyInfo, ProxyServer
from straybit_faults.receipt import Receipt
from straybit_faults.traffic import ObservedTraffic, Passage


class Proxies(ProxyServer):
    """Sends each call about a link to the server that has it, and joins the answers to other calls."""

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

    def receipts(self, proxy: str | None = None, *, toxic: str | None = None, since: int = 0) -> list[Receipt]:
        """See ProxyServer. Receipts are numbered in the order in which they were first fetched."""
        servers = [self._owners[proxy]] if proxy in self._owners else self._next
        found = [receipt for server in servers for receipt in server.receipts(proxy, toxic=toxic)]
        for receipt in found:
            receipt.seq = self._numbers.setdefault((receipt.proxy, receipt.seq), len(self._numbers))
        return sorted((receipt for receipt in found if receipt.seq >= since), key=lambda receipt: receipt.seq)

    def traffic(self, since: int = 0, receipts: int = 0, *, remove: tuple[str, str] | None = None) -> ObservedTraffic:
        """Return the passages since the last call, numbered from `since` on."""
        if remove is not None:
            self.remove_toxic(*remove)
        found: list[Passage] = []
        for server, first in self._next.items():
            for passage in server.traffic(first).passages:
                self._next[server] = passage.seq + 1
                found.append(msgspec.structs.replace(passage, seq=since + len(found)))
        return ObservedTraffic(passages=found, receipts=self.receipts(since=receipts))

    def _call(self, method: Any, path: str, *more: Any, **rest: Any) -> Any:  # noqa: ANN401 - see ProxyServer
        link = path.removeprefix("/proxies/").partition("/")[0]
        return self._owners.get(link, next(iter(self._next)))._call(method, path, *more, **rest)
