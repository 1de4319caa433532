"""Links that several callers share.

Shared links are needed where each member of a cluster announces one address to all others.

Theory of operation.
The link `any:etcd-2` is the proxy in front of `etcd-2`.
A flip can also name two links that have no proxy of their own:
`etcd-1:etcd-2` means the connections that `etcd-1` opened through `any:etcd-2`,
and `any:any` means all shared links in both directions,
since leaders move and either side may dial.
A flip on either link becomes a group of toxics. They share a message counter, so only one fires.
The receipt names the caller and the callee of the connection that was actually hit.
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
        self._groups: dict[str, list[tuple[str, str]]] = {}
        """Maps the name of each group to its toxics, as (proxy, toxic name) pairs."""
        self._members: dict[str, tuple[str, str]] = {}
        """Maps the name of each grouped toxic to the flip's link and the group's name."""

    def shared_with(self, caller: str) -> dict[str, str]:
        """Return the wire of each link of `caller` that has no proxy of its own."""
        shared = {
            name.partition(":")[2]: wire
            for name, wire in self._wires.items()
            if name.startswith(f"{ANY}:")
        }
        if caller == ANY:
            return {ANYWHERE: next(iter(shared.values()))} if shared else {}
        if caller not in self._services.values():
            return {}
        return {f"{caller}:{callee}": wire for callee, wire in shared.items() if callee != caller}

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
        needs_group = is_derived or (caller == ANY and "message" in attributes)
        if not needs_group:
            return super().add_toxic(proxy, kind, attributes, **options)

        stream = options.pop("stream", "upstream")
        group = options.pop("name", None) or f"{kind}_{stream}"
        newest_pids = {service: pid for pid, service in self._services.items()}
        attributes = {**attributes, "group": group, "process": newest_pids.get(caller)}
        if proxy == ANYWHERE:
            placements = self._all_shared_streams(attributes)
        else:
            placements = [(f"{ANY}:{callee}", stream)]

        self._groups[group] = []
        _, first_stream = placements[0]
        for link, link_stream in placements:
            # The toxics for the two directions of one proxy need different names.
            name = group if link_stream == first_stream else f"{group}-back"
            self._groups[group].append((link, name))
            self._members[name] = proxy, group
            added = super().add_toxic(
                link, kind, attributes, stream=link_stream, name=name, **options
            )
        return added

    def _all_shared_streams(self, aim: Mapping[str, Any]) -> list[tuple[str, Stream]]:
        """Return every shared link and direction that can carry the message."""
        message_direction = find_wire(aim["wire"]).kinds[aim["message"]]  # None: either one
        placements = []
        for link, wire in self._wires.items():
            if not link.startswith(f"{ANY}:") or wire != aim["wire"]:
                continue
            for direction, stream in STREAMS.items():
                if message_direction in (None, direction):
                    placements.append((link, stream))
        return placements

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
        matching = []
        for receipt in super().receipts(since=since):
            link, name = self._members.get(receipt.toxic, (receipt.proxy, receipt.toxic))
            if proxy not in (None, link) or toxic not in (None, name):
                continue
            if receipt.toxic in self._members:
                matching.append(self._with_real_link(receipt, name))
            else:
                matching.append(receipt)
        return matching

    def _with_real_link(self, receipt: Receipt, group: str) -> Receipt:
        """Return the receipt with the real caller in its link, and the group as its toxic.

        The flip id is cleared, because it names only one toxic; the trial fills it in.
        """
        caller = self._services.get(receipt.process or 0, ANY)
        callee = receipt.proxy.partition(":")[2]
        link = f"{caller}:{callee}"
        return msgspec.structs.replace(receipt, toxic=group, proxy=link, link=link, flip="")
