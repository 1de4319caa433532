"""Give the containers of a copy the host names and IP addresses that their data refers to.

RabbitMQ's data belongs to the host name that the engine has generated, and Sentinel remembers
addresses. These must not be in the compose file, since a new container would then keep them,
which it would not in the original. So a container that compose has created is created once more.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from docker import APIClient

from straybit.backends.containers.guardian import Guardian
from straybit.targets.compose.containers.creation import (
    INHERITED_HOST_NAME,
    create_container,
    inspect_with_network_names,
)
from straybit.targets.compose.containers.group import ContainerGroup


@dataclass(frozen=True)
class Identity:
    """The host name and the IP addresses that a container of a copy must have.

    An empty `host_name` is left to the engine. `addresses` are by network.
    """

    host_name: str = ""
    addresses: Mapping[str, str] = field(default_factory=dict)


def generated_host_name(id: str) -> str:
    """Return the host name that the engine gives to a container which has chosen none."""
    return id[:12]


def give_identities(
    application: ContainerGroup, guardian: Guardian, identities: Mapping[str, Identity]
) -> None:
    """Recreate a copy's containers with the host names and IP addresses that their data expects.

    Containers that refer to those containers are recreated, too. None of them may have started.
    """
    engine = application.engine
    ids = {name: summary.id for name, summary in application.by_name().items()}
    containers = {
        name: engine.ask(partial(inspect_with_network_names, id), name) for name, id in ids.items()
    }
    replaced: list[str] = []
    for name in sorted(containers, key=lambda name: containers[name]["Created"]):
        settings = json.dumps(containers[name]["HostConfig"])
        if name in identities or any(ids[other] in settings for other in replaced):
            replaced.append(name)

    for name in reversed(replaced):
        engine.ask(partial(_remove, ids[name]), f"{name} cannot be replaced")
    new_ids: dict[str, str] = {}
    for name in replaced:
        old = containers[name]
        text = json.dumps(_request(old, identities.get(name, Identity())))
        for old_id, new_id in new_ids.items():
            text = text.replace(old_id, new_id)
        body = json.loads(text)
        new_ids[ids[name]] = create_container(engine, guardian, old["Name"].lstrip("/"), body)


def _request(old: Mapping[str, Any], identity: Identity) -> dict[str, Any]:
    config = dict(old["Config"])
    is_generated = config["Hostname"] == generated_host_name(old["Id"])
    if old["HostConfig"]["NetworkMode"].startswith("container:"):
        config |= {"Hostname": "", "ExposedPorts": None}  # these belong to that container
    elif is_generated:
        config["Hostname"] = identity.host_name
        config["Labels"] = {**config["Labels"], INHERITED_HOST_NAME: ""}
    if not config.get("Entrypoint"):
        config["Entrypoint"] = [""]  # the engine's way to say "none"
    places = {}
    for network, place in (old["NetworkSettings"]["Networks"] or {}).items():
        kept = {key: place.get(key) for key in ("Aliases", "Links", "IPAMConfig", "MacAddress")}
        if address := identity.addresses.get(network):
            kept["IPAMConfig"] = place.get("IPAMConfig") or {"IPv4Address": address}
        places[network] = kept
    networking = {"EndpointsConfig": places}
    return config | {"HostConfig": old["HostConfig"], "NetworkingConfig": networking}


def _remove(id: str, api: APIClient) -> None:
    api.remove_container(id, v=True)
