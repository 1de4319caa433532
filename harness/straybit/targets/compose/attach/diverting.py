"""A client of straybit's proxy, for faults that also hit UDP datagrams and sets of links."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, Protocol

import msgspec
from typing_extensions import override

from straybit.targets.compose.attach.datagrams import DatagramTaps
from straybit.targets.compose.attach.hub import HubConnection
from straybit.targets.compose.network.survey import LinkSurvey, is_only_for_datagrams
from straybit.targets.compose.network.traffic import link_name, link_nodes, names_tcp_port
from straybit_faults.attach.link_set import LinkSet, original_name
from straybit_faults.client import ProxyError, ProxyInfo, ProxyServer, ToxicInfo
from straybit_faults.proxy.events import Event
from straybit_faults.receipt import Receipt
from straybit_faults.toxics.transports import with_default_aim


class KnownLinks(Protocol):
    """An interface for looking up an application's links, and the traffic seen on them.

    This is the part of `ComposeLinks` that `DivertingServer` uses.
    """

    def link_set(self, link: str) -> LinkSet | None:
        """Return the links between groups of nodes that a name such as `GROUP:GROUP` stands for.

        Return None for the name of a single link, or an unknown name.
        """

    def survey(self) -> LinkSurvey:
        """Return a summary of the ports, protocols and messages seen on each link so far."""


class DivertingServer(ProxyServer):
    """A client of straybit's proxy that also diverts UDP datagrams to it for faults on UDP.

    The diversion is up to date whenever a call returns. A fault (a toxic) may be added to a set of
    links, such as `peers:peers`. It is then listed under the same name on each of them.
    """

    def __init__(self, hub: HubConnection, taps: DatagramTaps, links: KnownLinks) -> None:
        super().__init__()
        self.clock = hub.clock
        self._hub = hub
        self._taps = taps
        self._links = links
        self._sets: dict[str, LinkSet] = {}
        """The sets of links that have got a toxic, by name.

        A real link of that name may appear later.
        """

    @override
    def add_toxic(
        self,
        proxy: str,
        kind: str,
        attributes: Mapping[str, Any],
        **options: Any,
    ) -> ToxicInfo:
        """Add a network fault (a toxic) to one link, or to each link between groups of nodes.

        The fault's attribute `wire`, which names the protocol, may be left out. A fault for UDP
        need not say which messages it hits.
        """
        links = self._sets.get(proxy) or self._links.link_set(proxy)
        stream = options.setdefault("stream", "upstream")
        aimed = with_default_aim(kind, attributes)
        if "message" in aimed and "wire" not in aimed:
            aimed["wire"] = self._links.survey().wire_for(proxy, aimed["message"])
        if "links" in aimed:
            survey = self._links.survey()
            aimed["links"] = [real for name in aimed["links"] for real in survey.real_links(name)]
        if is_only_for_datagrams(kind, aimed):
            self._require_datagrams(proxy, is_down=stream == "downstream")
        if links is None:
            return super().add_toxic(proxy, kind, aimed, **options)

        self._sets[proxy] = links
        name = options.get("name") or f"{kind}_{stream}"
        toxic = {"toxicity": 1.0, **options, "type": kind, "name": name, "attributes": aimed}
        if refusal := self._hub.ask("", "add_to_set", links, toxic):
            raise ProxyError(f"{kind} cannot be added to {proxy}: {refusal}")
        self._taps.follow_toxics()
        return msgspec.convert(toxic, ToxicInfo)

    @override
    def remove_toxic(self, proxy: str, name: str) -> None:
        if proxy in self._sets:
            self._hub.ask("", "remove_from_set", self._sets[proxy], name)
            self._taps.follow_toxics()
        else:
            super().remove_toxic(proxy, name)

    @override
    def receipts(
        self, proxy: str | None = None, *, toxic: str | None = None, since: int = 0
    ) -> list[Receipt]:
        """Return the receipts of the faults on a link, or on a set of links.

        Each receipt names the single link on which its fault acted.
        """
        links = self._sets.get(proxy or "")
        receipts = []
        for receipt in super().receipts(None if links else proxy, since=since):
            receipt.toxic = original_name(receipt.toxic)
            is_on_link = links is None or links.directions(receipt.proxy, links.port or 0)
            if is_on_link and toxic in (None, receipt.toxic):
                receipts.append(receipt)
        return receipts

    @override
    def proxies(self) -> dict[str, ProxyInfo]:
        proxies = super().proxies()
        for proxy in proxies.values():
            for index, toxic in enumerate(proxy.toxics):
                proxy.toxics[index] = msgspec.structs.replace(toxic, name=original_name(toxic.name))
        return proxies

    def _list_events(self) -> Sequence[Event]:
        events = super()._list_events()
        for event in events:
            event.toxic = event.toxic and original_name(event.toxic)
        return events

    def _require_datagrams(self, link: str, *, is_down: bool) -> None:
        caller, callee = link_nodes(link)
        if self._taps.failure:
            raise ProxyError(f"faults cannot reach datagrams on this engine: {self._taps.failure}")
        if is_down:
            raise ProxyError(
                f"datagrams only travel up a link. For those from {callee} to {caller}, "
                f"use the link {link_name(callee, caller)}"
            )
        if names_tcp_port(link):
            raise ProxyError(f"the datagrams to all ports belong to {link_name(caller, callee)}")

    def _call(self, method: Any, path: str, *args: Any, **kwargs: Any) -> Any:  # noqa: ANN401 - see ProxyServer
        result = self._hub._call(method, path, *args, **kwargs)
        if method != "get":
            self._taps.follow_toxics()
        return result
