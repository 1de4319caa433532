"""What tests need of the proxies in an application, however those were put in place."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Protocol

from straybit.targets.compose.description.links import ComposeLink
from straybit_faults.client import ProxyServer


class ApplicationProxies(Protocol):
    """The interface of straybit's proxies on all links between an application's services.

    Methods raise BackendError and ProxyError.
    """

    @property
    def server(self) -> ProxyServer:
        """The control API of the proxies on all of the application's links."""

    @property
    def aims_at_paths(self) -> bool:
        """Whether the proxy can flip a bit in a named field of a message, not only in raw bytes."""

    def callers(self) -> Sequence[str]:
        """Return the services that call others, each after those that it calls."""

    def unproxied_links(self) -> list[ComposeLink]:
        """Return the links that carried traffic without a proxy.

        A callee outside the application is given as its address.
        """

    def check_outside(self) -> None:
        """Raise EngineError if a service has called an outside server that faults must spare."""

    def close_gaps(self) -> Collection[str]:
        """Close the connections that bypass straybit's proxies, as after a service's restart.

        Return the services that had opened them.
        """

    def bypassing_callers(self) -> Collection[str]:
        """Return the services that still have a connection which bypasses the proxies."""

    def gaps(self) -> Collection[str]:
        """Return the services whose traffic may have bypassed the proxies, as after a restart.

        This covers the time since the connections that bypass them were last closed.
        """
