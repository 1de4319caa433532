"""The API of the hub's proxy, for toxics that also reach datagrams."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from straybit.targets.compose.attach.datagrams import DatagramTaps
from straybit.targets.compose.survey import is_only_for_datagrams
from straybit.targets.compose.traffic import link_ends, link_name
from straybit_faults.client import ProxyError, ProxyServer, ToxicInfo
from straybit_faults.toxics.transports import with_default_aim


class DivertingServer(ProxyServer):
    """When a call returns, the datagrams that the toxics need are being diverted, and no others.

    `wire_for` returns the wire for a link and a kind of message.
    """

    def __init__(
        self, hub: ProxyServer, taps: DatagramTaps, wire_for: Callable[[str, str], str]
    ) -> None:
        super().__init__()
        self.clock = hub.clock
        self._hub = hub
        self._taps = taps
        self._wire_for = wire_for

    def add_toxic(
        self,
        proxy: str,
        kind: str,
        attributes: Mapping[str, Any],
        **options: Any,  # noqa: ANN401 - see ProxyServer
    ) -> ToxicInfo:
        """See ProxyServer. The wire may be left out, and so may the aim of a toxic for UDP."""
        aimed = with_default_aim(kind, attributes)
        if "message" in aimed and "wire" not in aimed:
            aimed["wire"] = self._wire_for(proxy, aimed["message"])
        if is_only_for_datagrams(kind, aimed):
            self._require_datagrams(proxy, is_down=options.get("stream") == "downstream")
        return super().add_toxic(proxy, kind, aimed, **options)

    def _require_datagrams(self, link: str, *, is_down: bool) -> None:
        caller, callee = link_ends(link)
        if self._taps.failure:
            raise ProxyError(f"faults cannot reach datagrams on this engine: {self._taps.failure}")
        if is_down:
            raise ProxyError(
                f"datagrams only travel up a link. For those from {callee} to {caller}, "
                f"use the link {link_name(callee, caller)}"
            )
        if link != link_name(caller, callee):
            raise ProxyError(f"the datagrams to all ports belong to {link_name(caller, callee)}")

    def _call(self, method: Any, path: str, *args: Any, **kwargs: Any) -> Any:  # noqa: ANN401 - see ProxyServer
        result = self._hub._call(method, path, *args, **kwargs)
        if method != "get":
            self._taps.follow_toxics()
        return result
