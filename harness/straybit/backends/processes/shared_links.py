"""Links that several callers share,
because each member of a cluster announces one address to all others.

Theory of operation.
The link `any:etcd-2` is the proxy in front of `etcd-2`.
A flip can also name two links that have no proxy of their own:
`etcd-1:etcd-2` means the connections of that proxy that the process of `etcd-1` has opened,
and `any:any` means all shared links in both directions,
since leaders move and either side may dial.
Such a flip becomes a group of toxics that count messages together, so only one of them acts.
Its receipt names the caller and the callee of the connection that was really hit.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import msgspec

from straybit_faults.client import STREAMS, ProxyError, ProxyServer, Stream, ToxicInfo
from straybit_faults.receipt import Receipt
from straybit_faults.wires import find_wire

ANY = "any"
ANYWHERE = f"{ANY}:{ANY}"


class SharingProxy(ProxyServer):
    """A proxy server that accepts the names of shared links.

    `wires` has the wire of each proxy,
    and `services` the service of each process group, the newest last.
    The caller keeps both up to date.
    """

    def __init__(
        self, host: str, port: int, wires: Mapping[str, str], services: Mapping[int, str]
    ) -> None:
        super().__init__(host, port)
        self._wires = wires
        self._services = services
        self._groups: dict[
            str, list[tuple[str, str]]
        ] = {}  # proxy and name of each toxic of a group
        self._members: dict[str, tuple[str, str]] = {}  # link and group of each of these toxics

    def shared_with(self, caller: str) -> dict[str, str]:
        """Return the wire of each link of `caller` that has no proxy of its own."""
        shared = {
            name.partition(":")[2]: wire
            for name, wire in self._wires.items()
            if name.startswith(f"{ANY}:")
        }
        if caller == ANY:
            return {ANYWHERE: next(iter(shared.values()))} if shared else {}
        is_service = caller in self._services.values()
        return {
            f"{caller}:{callee}": wire
            for callee, wire in shared.items()
            if is_service and callee != caller
        }

    def add_toxic(
        self,
        proxy: str,
        kind: str,
        attributes: Mapping[str, Any],
        **options: Any,  # noqa: ANN401
    ) -> ToxicInfo:
        """See ProxyServer."""
        caller, _, callee = proxy.partition(":")
        is_derived = proxy not in self._wires and proxy in self.shared_with(caller)
        if is_derived and "message" not in attributes:
            raise ProxyError(
                f"{proxy} has no proxy of its own: aim at a message, or name a link {ANY}:SERVICE"
            )
        if not (is_derived or (caller == ANY and "message" in attributes)):
            return super().add_toxic(proxy, kind, attributes, **options)
        stream = options.pop("stream", "upstream")
        group = options.pop("name", None) or f"{kind}_{stream}"
        process = {service: pid for pid, service in self._services.items()}.get(caller)
        attributes = {**attributes, "group": group, "process": process}
        places = (
            self._everywhere(attributes) if proxy == ANYWHERE else [(f"{ANY}:{callee}", stream)]
        )
        self._groups[group] = []
        for link, one in places:
            name = group if one == places[0][1] else f"{group}-back"
            self._groups[group].append((link, name))
            self._members[name] = proxy, group
            added = super().add_toxic(link, kind, attributes, stream=one, name=name, **options)
        return added

    def _everywhere(self, aim: Mapping[str, Any]) -> list[tuple[str, Stream]]:
        """Return every shared link and direction that can carry the message."""
        only = find_wire(aim["wire"]).kinds[aim["message"]]
        links = [
            name
            for name, wire in self._wires.items()
            if name.startswith(f"{ANY}:") and wire == aim["wire"]
        ]
        return [
            (link, stream)
            for link in links
            for way, stream in STREAMS.items()
            if only in (None, way)
        ]

    def remove_toxic(self, proxy: str, name: str) -> None:
        """See ProxyServer."""
        for link, member in self._groups.pop(name, [(proxy, name)]):
            super().remove_toxic(link, member)

    def receipts(
        self, proxy: str | None = None, *, toxic: str | None = None, since: int = 0
    ) -> list[Receipt]:
        """See ProxyServer. `proxy` is the link as the flip names it."""
        if not self._members:
            return super().receipts(proxy, toxic=toxic, since=since)
        found = []
        for one in super().receipts(since=since):
            link, name = self._members.get(one.toxic, (one.proxy, one.toxic))
            if proxy in (None, link) and toxic in (None, name):
                found.append(self._rename(one, name) if one.toxic in self._members else one)
        return found

    def _rename(self, receipt: Receipt, group: str) -> Receipt:
        """Put the caller into a receipt.

        Clear its flip id, which names only one toxic; the trial fills it in.
        """
        link = f"{self._services.get(receipt.process or 0, ANY)}:{receipt.proxy.partition(':')[2]}"
        return msgspec.structs.replace(receipt, toxic=group, proxy=link, link=link, flip="")
