"""Create a container through the engine's API, in any number of networks."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import partial
from typing import Any

from docker import APIClient

from straybit.backends.containers.engine import Engine
from straybit.backends.containers.guardian import Creation, Guardian

INHERITED_HOST_NAME = "straybit.inherited-host-name"
"""The label that marks a container whose generated host name was taken from another one."""
_ID = re.compile(r"[0-9a-f]{64}")


def inspect_with_network_names(id: str, api: APIClient) -> dict[str, Any]:
    """Return Docker's description of a container, with a name for each of its networks.

    Compose 2.26 refers to an external network by its id, and all networks of a copy are external.
    """

    def name_of(network: str) -> str:
        return str(api.inspect_network(network)["Name"]) if _ID.fullmatch(network) else network

    container: dict[str, Any] = api.inspect_container(id)
    config, settings = container["HostConfig"], container["NetworkSettings"]
    config["NetworkMode"] = name_of(config["NetworkMode"])
    places = settings["Networks"] or {}
    settings["Networks"] = {name_of(network): place for network, place in places.items()}
    return container


def create_container(engine: Engine, guardian: Guardian, name: str, body: Mapping[str, Any]) -> str:
    """Create a container in all its networks, and return its id. Raises EngineError.

    Before version 25, Docker creates a container in only one network.
    """
    others = dict(body["NetworkingConfig"]["EndpointsConfig"])
    mode = body["HostConfig"]["NetworkMode"]
    main = {mode: others.pop(mode)} if mode in others else {}
    guardian.do(Creation(name, {**body, "NetworkingConfig": {"EndpointsConfig": main}}))
    engine.ask(partial(connect, name, others), f"{name} cannot be connected")
    return engine.inspect(name, f"{name} cannot be inspected").id


def connect(name: str, places: Mapping[str, Mapping[str, Any]], api: APIClient) -> None:
    """Connect a container to Docker networks, with its addresses and aliases in each."""
    for network, place in places.items():
        addresses = place.get("IPAMConfig") or {}
        api.connect_container_to_network(
            name,
            network,
            ipv4_address=addresses.get("IPv4Address"),
            ipv6_address=addresses.get("IPv6Address"),
            aliases=place.get("Aliases"),
            links=[link.split(":") for link in place.get("Links") or ()],
            driver_opt=place.get("DriverOpts"),
            mac_address=place.get("MacAddress"),
        )
