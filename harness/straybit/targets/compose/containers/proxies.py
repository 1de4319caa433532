"""What tests need of the proxies in an application, however those were put in place."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Protocol

from straybit.targets.compose.description.links import ComposeLink
from straybit_faults.client import ProxyServer


class ApplicationProxies(Protocol):
    """The proxies of all links of an application. Methods raise BackendError and ProxyError."""

    @property
    def server(self) -> ProxyServer:
        """The control API of the proxies on all of the application's links."""

    @property
    def aims_at_paths(self) -> bool:
        """Whether the proxy can aim a flip at a named field of a message, not only at bytes."""

    def callers(self) -> Sequence[str]:
        """Return the services that call others, each after those that it calls."""

    def unproxied_links(self) -> list[ComposeLink]:
        """Return the links that carried traffic without a proxy.

        A callee outside the application is given as its address.
        """

    def check_outside(self) -> None:
        """Raise EngineError if a service has called an outside server that faults must spare."""

    def close_gaps(self) -> Collection[str]:
        """Close the connections that were opened while a restarted service had no proxy.

        Return the services that had opened them.
        """

    def bypassing_callers(self) -> Collection[str]:
        """Return the services that still have a connection which bypasses the proxies."""

    def gaps(self) -> Collection[str]:
        """Return the services whose traffic may have bypassed the proxies, as after a restart.

        Only the time since the last `close_gaps` counts.
        """
