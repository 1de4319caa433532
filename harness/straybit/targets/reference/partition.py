"""Network partitions, which cut links for the duration of a `with` block."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from difflib import get_close_matches

from straybit.targets.reference.network_toxics import network_toxic
from straybit_faults.client import STREAMS, ProxyServer
from straybit_nodes.topology import CLIENT, Topology


class Partition:
    """Links that are cut until `heal` is called, or until the end of the `with` block."""

    def __init__(self, links: Sequence[str], undo: ExitStack) -> None:
        self.links = tuple(links)
        self._undo = undo

    def heal(self) -> None:
        """Let the links carry traffic again; safe to call twice."""
        self._undo.close()


@contextmanager
def cut_links(
    network: ProxyServer, topology: Topology, names: Sequence[str], *, is_simulated: bool
) -> Iterator[Partition]:
    """Cut links, or cut off regions, during the block; see `Cluster.partition`."""
    links: list[str] = []
    for name in names:
        links += _links_at_border(topology, name) or [name]  # a region, or else a link
    _check_links(links, topology.wires())
    links = list(dict.fromkeys(links))
    cut = _reset_connections if is_simulated else _disable_proxies
    with ExitStack() as undo:
        undo.enter_context(cut(network, links))
        yield Partition(links, undo)


def _links_at_border(topology: Topology, region: str) -> list[str]:
    """Return the links between a region and all others, or [] for an unknown region."""
    inside = {service.name for service in topology.services() if service.region == region}
    between_services = (link for link in topology.links() if link.caller != CLIENT)
    return [
        link.name for link in between_services if (link.caller in inside) != (link.callee in inside)
    ]


def _check_links(links: Sequence[str], known: Collection[str]) -> None:
    """Raise ValueError or TypeError unless there is at least one link, and all are known."""
    example = next(iter(known))
    if not links:
        raise ValueError(f"a partition needs at least one link, such as {example!r}")
    for link in links:
        if not isinstance(link, str):
            raise TypeError(
                f"pass each link as a separate string, such as {example!r}, "
                f"not as {type(link).__name__}"
            )
        if link not in known:
            closest = get_close_matches(link, known, n=1)
            if closest:
                advice = f"did you mean {closest[0]!r}?"
            else:
                advice = f"a link is CALLER:CALLEE, such as {example!r}."
            raise ValueError(
                f"this cluster has no link {link!r}; {advice} `straybit list links` lists them"
            )


@contextmanager
def _disable_proxies(server: ProxyServer, links: Sequence[str]) -> Iterator[None]:
    """Disable the proxies of `links`.

    A proxy that is already disabled stays disabled afterwards, so that partitions can be nested.
    """
    proxies = server.proxies()
    with ExitStack() as stack:
        for link in links:
            if proxies[link].enabled:
                # Register the undo first, because a call that times out may still take effect.
                stack.callback(server.enable, link)
                server.enable(link, False)
        yield


@contextmanager
def _reset_connections(server: ProxyServer, links: Sequence[str]) -> Iterator[None]:
    """Reset every connection of `links` at its next byte.

    This replaces `_disable_proxies` in the simulator, whose proxies have no listener to close.
    """
    with ExitStack() as stack:
        for stream in STREAMS.values():
            stack.enter_context(
                network_toxic(server, "reset_peer", {"timeout": 0}, links, stream=stream)
            )
        yield
