"""Toxics of the network: on Toxiproxy if it runs in front, otherwise on straybit's own proxy."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Any

from straybit_faults.client import ProxyServer, Stream

Shown = tuple[str, str, str, str]
"""Link, type, stream and attributes of a toxic, as the server's API lists it."""

_SERIAL = itertools.count()


@contextmanager
def network_toxic(
    server: ProxyServer,
    kind: str,
    attributes: Mapping[str, Any],
    links: Iterable[str],
    *,
    stream: Stream = "upstream",
) -> Iterator[tuple[Shown, ...]]:
    """Keep a toxic on each of `links` during the block. Yields the toxics as the server lists them.

    Raises ProxyError after removing all of them, except those that cannot be removed.
    """
    name = f"network-{next(_SERIAL)}"
    with ExitStack() as stack:
        for link in links:
            server.add_toxic(link, kind, attributes, stream=stream, name=name)
            stack.callback(server.remove_toxic, link, name)
        yield tuple(
            (
                link,
                toxic.type,
                toxic.stream,
                ", ".join(f"{k}={v}" for k, v in sorted(toxic.attributes.items())),
            )
            for link, proxy in server.proxies().items()
            for toxic in proxy.toxics
            if toxic.name == name
        )
