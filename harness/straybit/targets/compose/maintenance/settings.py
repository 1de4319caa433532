"""The settings of a container that takes the place of another. This module does no I/O.

The engine reports a container's settings mixed with the defaults of its image.
Those must not hide the defaults of the new image, such as its PATH or its entrypoint.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any

from straybit.targets.compose.description.links import Model

Reply = Mapping[str, Any]
"""A part of what `docker inspect` prints."""

_COMPOSE_KEYS = {
    "Cmd": "command",
    "Entrypoint": "entrypoint",
    "Healthcheck": "healthcheck",
    "StopSignal": "stop_signal",
    "User": "user",
    "WorkingDir": "working_dir",
}
_SHORT_ID_LENGTH = 12


def own_config(container: Reply, image: Reply, service: Model) -> dict[str, Any]:
    """Return the `Config` without what only the image has set. `service` is from compose."""
    config = dict(container["Config"])
    defaults = image.get("Config") or {}
    for key, in_compose in _COMPOSE_KEYS.items():
        if config.get(key) == defaults.get(key) and service.get(in_compose) is None:
            config.pop(key, None)
    if "Entrypoint" in config and not config["Entrypoint"]:
        config["Entrypoint"] = [""]  # the engine's way to say "none"

    named = service.get("environment") or ()
    inherited = {line for line in defaults.get("Env") or () if line.split("=")[0] not in named}
    config["Env"] = [line for line in config.get("Env") or () if line not in inherited]
    config.pop("Volumes", None)
    if container["HostConfig"]["NetworkMode"].startswith("container:"):
        config |= {"Hostname": "", "ExposedPorts": None}  # these belong to that container
    return config


def host_config(
    container: Reply, *, emptied: Collection[str] = (), read_only: Collection[str] = ()
) -> dict[str, Any]:
    """Return the `HostConfig` with the same mounts, but new volumes at the `emptied` points."""
    config = dict(container["HostConfig"])
    mounts = {mount["Target"].rstrip("/"): mount for mount in config.get("Mounts") or ()}
    binds = {bind.split(":")[:2][-1].rstrip("/"): bind for bind in config.get("Binds") or ()}
    for mount in container["Mounts"]:
        point = mount["Destination"].rstrip("/")
        volume = {"Type": "volume", "Target": point, "ReadOnly": not mount["RW"]}
        if point in emptied:
            binds.pop(point, None)
            mounts[point] = volume
        elif mount["Type"] == "volume":  # an anonymous one must now be named
            binds.pop(point, None)
            mounts[point] = {**mounts.get(point, volume), "Source": mount["Name"]}
        if point in read_only:
            binds.pop(point, None)
            bind = {"Type": "bind", "Source": mount["Source"], "Target": point}
            mounts[point] = {**mounts.get(point, bind), "ReadOnly": True}
    return config | {"Binds": list(binds.values()), "Mounts": list(mounts.values())}


def endpoints(container: Reply) -> dict[str, dict[str, Any]]:
    """Return its place in each network, with every name by which its peers may know it."""
    names = [container["Name"].lstrip("/"), container["Id"][:_SHORT_ID_LENGTH]]
    places = {}
    for network, place in (container["NetworkSettings"]["Networks"] or {}).items():
        places[network] = {key: place.get(key) for key in ("IPAMConfig", "DriverOpts", "Links")}
        if aliases := place.get("Aliases"):  # the engine's own networks take none
            places[network]["Aliases"] = list(dict.fromkeys([*aliases, *names]))
    return places


def injected_files(container: Reply, service: Model) -> list[str]:
    """Return the `configs` and `secrets` that compose has copied into a container's own layer."""
    paths = []
    for key, folder in (("configs", ""), ("secrets", "/run/secrets")):
        for entry in service.get(key) or ():
            target = entry.get("target") or entry["source"]
            paths.append(target if target.startswith("/") else f"{folder}/{target}")
    mounted = {mount["Destination"] for mount in container["Mounts"]}
    return [path for path in paths if path not in mounted]
