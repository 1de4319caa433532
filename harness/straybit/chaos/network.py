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
        """Block all traffic on the given links for the duration of a `with` block."""

    def drop(self, links: Sequence[str], rate: float) -> AbstractContextManager[DropCounter]:
        """Drop packets at random on the given links for the duration of a `with` block.

        `rate` is the probability for each packet, and is below 1.
        Raises FlipIdError before the block if the target has no access to packets.
        """

    def toxic(
        self, kind: str, attributes: Mapping[str, Any], links: Sequence[str], stream: Stream
    ) -> AbstractContextManager[tuple[ListedToxic, ...]]:
        """Apply a proxy fault (a toxic), such as latency, to links during a `with` block."""


class NetworkToxic(Fault):
    """A network fault, such as latency, that a proxy adds when a test calls `cluster.toxic`.

    `applied` is the context manager from `ClusterNetwork.toxic` that adds and removes it.
    """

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
        """Return proof that a network fault is set up: what the proxy lists for each link.

        Toxiproxy only confirms that it has such a fault (a toxic), and not that it has acted.
        """
        return [" ".join(toxic) for toxic in self.listed]

    @override
    def revert(self) -> None:
        self._undo.close()


class ProxyPerLink:
    """A network in which each link passes through a proxy of Toxiproxy or of straybit."""

    def __init__(self, server: ProxyServer, links: Links) -> None:
        self._server = server
        self._links = links

    def links(self) -> Collection[str]:
        """Return the names of all links that have a proxy."""
        return self._links.wires().keys()

    @contextmanager
    def cut(self, links: Sequence[str]) -> Iterator[DropCounter]:
        """Cut links during a `with` block by disabling their proxies, which closes connections.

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
        """Refuse packet loss with UnsupportedError, because a TCP proxy sees no packets."""
        raise UnsupportedError(
            "only the containers of a compose file can lose packets; this cluster's links are "
            "proxies, which see none. Use --straybit-target=compose.yaml, "
            'or imitate the delays with Toxic("latency", LINK, latency=200, jitter=200)'
        )

    def toxic(
        self, kind: str, attributes: Mapping[str, Any], links: Sequence[str], stream: Stream
    ) -> AbstractContextManager[tuple[ListedToxic, ...]]:
        """Apply a proxy fault (a toxic), such as latency, to links during a `with` block."""
        return network_toxic(self._server, kind, attributes, links, stream=stream)


class ResettingNetwork(ProxyPerLink):
    """A simulated network that cuts a link by resetting its connections.

    It has no listening sockets that it could close instead.
    """

    @contextmanager
    def cut(self, links: Sequence[str]) -> Iterator[DropCounter]:
        """Cut links during a `with` block, by resetting each connection at its next byte."""
        with ExitStack() as stack:
            for stream in STREAMS.values():
                stack.enter_context(self.toxic("reset_peer", {"timeout": 0}, links, stream))
            yield lambda: None
