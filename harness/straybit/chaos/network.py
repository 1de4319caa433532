"""The links of a cluster, and the network on which each of them has a proxy."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from typing import Any, Protocol

from typing_extensions import override

from straybit.chaos.errors import UnsupportedError
from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.link_fault import selects_messages
from straybit.chaos.network_toxics import ListedToxic, network_toxic
from straybit.target import Links
from straybit_faults.client import STREAMS, ProxyServer, Stream

DropCounter = Callable[[], int | None]
"""A function that counts the packets that a cut dropped; None if it closes connections."""


class ClusterNetwork(Protocol):
    """The faults that a target can apply to the links between its nodes."""

    def links(self) -> Collection[str]:
        """Return the names of all links that can be cut."""

    def cut(self, links: Sequence[str]) -> AbstractContextManager[DropCounter]:
        """Let nothing pass on these links during a block."""

    def drop(self, links: Sequence[str], rate: float) -> AbstractContextManager[DropCounter]:
        """Drop each packet on these links during a block, with a probability below 1.

        Raises FlipIdError before the block if the target has no access to packets.
        """

    def toxic(
        self, kind: str, attributes: Mapping[str, Any], links: Sequence[str], stream: Stream
    ) -> AbstractContextManager[tuple[ListedToxic, ...]]:
        """Keep a toxic on these links during a block."""


class NetworkToxic(Fault):
    """The fault that `cluster.toxic` applies. `applied` comes from `ClusterNetwork.toxic`."""

    def __init__(
        self,
        kind: str,
        attributes: Mapping[str, Any],
        applied: AbstractContextManager[tuple[ListedToxic, ...]],
    ) -> None:
        self.name = f"the toxic {kind}"
        self.selects_messages = selects_messages(kind, attributes)
        self.listed: tuple[ListedToxic, ...] = ()
        self._applied = applied
        self._undo = ExitStack()

    @override
    def apply(self) -> None:
        self.listed = self._undo.enter_context(self._applied)

    @override
    def receipts(self) -> list[str]:
        """Return a line for each toxic that the proxy lists.

        Toxiproxy only confirms that it has a toxic.
        """
        return [" ".join(toxic) for toxic in self.listed]

    @override
    def revert(self) -> None:
        self._undo.close()


class ProxyPerLink:
    """A network whose links are the proxies of `server`: Toxiproxy, or straybit's own."""

    def __init__(self, server: ProxyServer, links: Links) -> None:
        self._server = server
        self._links = links

    def links(self) -> Collection[str]:
        """Return the names of all links that have a proxy."""
        return self._links.wires().keys()

    @contextmanager
    def cut(self, links: Sequence[str]) -> Iterator[DropCounter]:
        """Disable the proxies of `links`, which closes their connections.

        A proxy that is already disabled stays disabled afterwards, so that cuts can be nested.
        """
        proxies = self._server.proxies()
        with ExitStack() as stack:
            for link in links:
                if proxies[link].enabled:
                    # Register the undo first, because a call that times out may still take effect.
                    stack.callback(self._server.enable, link)
                    self._server.enable(link, False)
            yield lambda: None

    def drop(self, links: Sequence[str], rate: float) -> AbstractContextManager[DropCounter]:
        """Raise UnsupportedError, because a proxy is above TCP."""
        raise UnsupportedError(
            "only the containers of a compose file can lose packets; this cluster's links are "
            "proxies, which see none. Use --straybit-target=compose.yaml, "
            'or imitate the delays with Toxic("latency", LINK, latency=200, jitter=200)'
        )

    def toxic(
        self, kind: str, attributes: Mapping[str, Any], links: Sequence[str], stream: Stream
    ) -> AbstractContextManager[tuple[ListedToxic, ...]]:
        """Keep a toxic on these links during a block."""
        return network_toxic(self._server, kind, attributes, links, stream=stream)


class ResettingNetwork(ProxyPerLink):
    """The simulator's network, whose proxies have no listener to close."""

    @contextmanager
    def cut(self, links: Sequence[str]) -> Iterator[DropCounter]:
        """Reset every connection of `links` at its next byte."""
        with ExitStack() as stack:
            for stream in STREAMS.values():
                stack.enter_context(self.toxic("reset_peer", {"timeout": 0}, links, stream))
            yield lambda: None
