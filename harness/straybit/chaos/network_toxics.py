"""Apply network toxics, on Toxiproxy if it runs in front and otherwise on straybit's proxy."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from typing import Any

from straybit_faults.client import ProxyServer, Stream

ListedToxic = tuple[str, str, str, str]
"""Link, type, stream and attributes of a toxic, as the server's API lists it."""

_TOXIC_NUMBERS = itertools.count()


@contextmanager
def network_toxic(
    server: ProxyServer,
    kind: str,
    attributes: Mapping[str, Any],
    links: Iterable[str],
    *,
    stream: Stream = "upstream",
) -> Iterator[tuple[ListedToxic, ...]]:
    """Apply a proxy fault (a toxic), such as latency, to links during a `with` block.

    Yields the toxics as the proxy server lists them.
    If a call to the server fails, removes as many toxics as possible and raises ProxyError.
    """
    name = f"network-{next(_TOXIC_NUMBERS)}"
    with ExitStack() as stack:
        for link in links:
            server.add_toxic(link, kind, attributes, stream=stream, name=name)
            stack.callback(server.remove_toxic, link, name)
        yield tuple(_list_toxics(server, name))


def _list_toxics(server: ProxyServer, name: str) -> Iterator[ListedToxic]:
    """Ask a proxy server which links have the network fault `name`, and yield its settings."""
    for link, proxy in server.proxies().items():
        for toxic in proxy.toxics:
            if toxic.name == name:
                pairs = [f"{key}={value}" for key, value in sorted(toxic.attributes.items())]
                yield link, toxic.type, toxic.stream, ", ".join(pairs)
