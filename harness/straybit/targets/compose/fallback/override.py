"""An additional compose file that puts proxies between the services of an application; pure.

Theory of operation.
A `links` entry of compose gives a service a private name for another one,
which Docker resolves before all others.
So `links: ["straybit-web:db"]` leads `web` to its own proxy whenever it connects to `db`,
and nobody else notices.
That proxy listens on every port of `db`.
If `web` calls two services at the same port, it gets another proxy.

Ports that services publish move to the proxy of the test, which is the caller there.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

import msgspec

from straybit.chaos.errors import TargetError
from straybit.engine.capture.proxy_links import OBSERVE
from straybit.quoting.dollars import escape_dollars
from straybit.targets.compose.description.links import (
    ComposeLink,
    Model,
    names_of,
    networks_of,
    owner_of,
    ports_of,
)
from straybit.targets.compose.network.traffic import TEST, link_name

API = 8474
"""The port of each proxy's API in its container."""
FRONT = 61_001
"""The first port in a proxy's container for what the application publishes."""
OURS = "straybit"
"""The prefix of the names of everything that the extra compose file adds."""
_ALL_PORTS = "ports instead of the others"
"""Stands for `ports: !override`, which replaces the list in the compose file.

JSON is YAML, but has no such tags.
"""


class Override(msgspec.Struct, frozen=True):
    """An extra compose file that puts proxies between the services of an application.

    `proxies` are the services that it adds, and `changed` those that must be recreated.
    """

    text: str
    proxies: tuple[str, ...]
    changed: tuple[str, ...]


class _Proxy(msgspec.Struct):
    """A proxy, added as a compose service, that carries the connections of one calling service.

    `doors` has the callee, its port and the name of the link, by the port on which it listens.
    """

    caller: str
    doors: dict[int, tuple[str, int, str]] = {}
    published: list[dict[str, Any]] = []


def build_override(
    model: Model,
    links: Iterable[ComposeLink],
    image: str,
    *,
    exposed: Mapping[str, Sequence[int]] = {},
    keepers: Collection[str] = (),
    labels: Mapping[str, str] = {},
) -> Override:
    """Build an extra compose file that routes `links` and all published ports through proxies.

    `exposed` has the ports that the images expose.
    `keepers` are services that keep data; they are only created again if they call another service.
    `labels` are for all that is added.
    A service called `test` counts as the test; raises TargetError if it is a server.
    """
    proxies: dict[str, _Proxy] = {}
    added: dict[str, dict[str, Any]] = {}
    pairs: dict[tuple[str, str], set[int]] = {}
    for link in sorted(links):
        if (owner := owner_of(model, link.caller)) != link.callee:
            pairs.setdefault((owner, link.callee), set()).add(link.port)
    for (caller, callee), linked in pairs.items():
        others = {*ports_of(model["services"][callee], exposed.get(callee, ()))} - linked
        name, proxy = _proxy_for(proxies, caller, linked | others)
        for number, port in enumerate((*sorted(linked), *sorted(others))):
            proxy.doors[port] = (callee, port, link_name(caller, callee, port if number else None))
        names = names_of(
            callee, model["services"][callee], model["services"][caller].get("links", ())
        )
        added.setdefault(caller, {}).setdefault("links", []).extend(
            f"{name}:{each}" for each in names
        )
    for service, settings in model["services"].items():
        fixed = [port for port in settings.get("ports", ()) if _is_fixed(port)]
        if fixed and networks_of(model, service) and (service in added or service not in keepers):
            added.setdefault(service, {})[_ALL_PORTS] = [
                port for port in settings["ports"] if port not in fixed
            ]
            test = proxies.setdefault(f"{OURS}-{TEST}", _Proxy(TEST))
            for number, target in enumerate(dict.fromkeys(port["target"] for port in fixed)):
                listen = FRONT + len(test.doors)
                suffix = listen if (TEST, service) in pairs else target if number else None
                test.doors[listen] = (service, target, link_name(TEST, service, suffix))
                test.published += (
                    {**port, "target": listen} for port in fixed if port["target"] == target
                )
    changed = tuple(name for name in model["services"] if owner_of(model, name) in added)
    for name, proxy in proxies.items():
        callees = {callee for callee, _, _ in proxy.doors.values()}
        if TEST in callees:
            raise TargetError(
                f"a server is called {TEST}, which is the name of the test; "
                "rename or stop the service"
            )
        added[name] = {
            "image": image,
            "command": ["--host", "0.0.0.0", "--config", "/straybit.json"],
            "configs": [{"source": name, "target": "/straybit.json"}],
            "networks": dict.fromkeys(
                sorted({OURS}.union(*(networks_of(model, callee) for callee in callees)))
            ),
            "ports": [{"target": API, "host_ip": "127.0.0.1", "protocol": "tcp"}, *proxy.published],
            "sysctls": {"net.ipv4.ip_unprivileged_port_start": "0"},
            "init": True,
            "labels": {**labels},
        }
    configs = {name: {"content": escape_dollars(_bodies(proxy))} for name, proxy in proxies.items()}
    text = json.dumps(
        {"services": added, "networks": {OURS: {"labels": {**labels}}}, "configs": configs}
    )
    return Override(text.replace(f'"{_ALL_PORTS}":', '"ports": !override'), tuple(proxies), changed)


def _proxy_for(
    proxies: dict[str, _Proxy], caller: str, ports: Collection[int]
) -> tuple[str, _Proxy]:
    """Find or add a proxy for one calling service that does not yet listen on the given ports.

    Return the name of the proxy's compose service, and the proxy.
    """
    number, name = 1, f"{OURS}-{caller}"
    while name in proxies and not proxies[name].doors.keys().isdisjoint(ports):
        number += 1
        name = f"{OURS}-{caller}-{number}"
    return name, proxies.setdefault(name, _Proxy(caller))


def _is_fixed(port: Mapping[str, Any]) -> bool:
    """Return whether a compose `ports` entry publishes a TCP port with a fixed number on the host.

    A test may connect to such a port by its number.
    """
    return port.get("protocol", "tcp") == "tcp" and str(port.get("published") or "").isdigit()


def _bodies(proxy: _Proxy) -> str:
    """Return the JSON configuration of a proxy's links, in the format of the proxy's API."""
    rest = {"wire": "auto", "toxics": OBSERVE}
    return json.dumps(
        [
            {"name": link, "listen": f"[::]:{listen}", "upstream": f"{callee}:{port}", **rest}
            for listen, (callee, port, link) in proxy.doors.items()
        ]
    )
