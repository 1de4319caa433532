"""The settings of a container that takes the place of another. This module does no I/O.

The engine reports a container's settings mixed with the defaults of its image.
Those must not hide the defaults of the new image, such as its PATH or its entrypoint.
What the engine has generated for the old container, such as its host name, is left out, too.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.targets.compose.containers.creation import INHERITED_HOST_NAME
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.mounts import list_granted_files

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
_KEPT_IN_NETWORK = ("IPAMConfig", "DriverOpts", "Links")
_SHORT_ID_LENGTH = 12


def own_config(container: Reply, image: Reply, service: Model) -> dict[str, Any]:
    """Return a container's Docker `Config` without the values that only come from its image.

    `service` is the container's entry in the compose file.
    """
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
    labels = config["Labels"] = dict(config.get("Labels") or {})
    is_inherited = labels.pop(INHERITED_HOST_NAME, None) is not None
    if is_inherited or config.get("Hostname") == _short_id(container):
        del config["Hostname"]
    if not service.get("mac_address"):
        config.pop("MacAddress", None)
    if container["HostConfig"]["NetworkMode"].startswith("container:"):
        config |= {"Hostname": "", "ExposedPorts": None}  # these belong to that container
    return config


def _short_id(container: Reply) -> str:
    return str(container["Id"][:_SHORT_ID_LENGTH])


@dataclass(frozen=True, kw_only=True)
class MountChanges:
    """The mount points at which a replacement container differs from the container it replaces.

    The `emptied` ones get a new volume. The `dropped` ones get no mount unless the image has one.
    """

    emptied: Collection[str] = ()
    dropped: Collection[str] = ()


def changes_of_upgrade(
    container: ContainerDetails, service: Model, *, old_image: Reply, new_image: Reply
) -> MountChanges:
    """Return the mounts that a container loses when compose recreates it with a new image.

    Compose only reuses an anonymous volume if the service or the new image declares it. A volume
    that the old image lacks was added by `add_volumes`, so the user would have none to reuse.
    """
    in_old_image = _volumes_of(old_image)
    dropped = _anonymous_points(container, service).difference(_sources_of(service))
    if not service:  # its file cannot be read, so it may declare any other volume
        dropped &= in_old_image
    return MountChanges(dropped=dropped - (in_old_image & _volumes_of(new_image)))


def changes_of_down(container: ContainerDetails, service: Model) -> MountChanges:
    """Return the mounts that a container loses after `docker compose down` and `up`.

    No container is left then to hand on an anonymous volume.
    """
    anonymous = _anonymous_points(container, service)
    declared = anonymous.intersection(_sources_of(service))
    return MountChanges(emptied=declared, dropped=anonymous - declared)


def _anonymous_points(container: ContainerDetails, service: Model) -> set[str]:
    """Return the mount points of a container's anonymous volumes.

    One that the compose file names does not count, even if it once was anonymous.
    """
    mounts = [mount for mount in container.mounts if ANONYMOUS_NAME.fullmatch(mount.name)]
    named = {point for point, source in _sources_of(service).items() if source}
    return {mount.destination.rstrip("/") for mount in mounts} - named


def _sources_of(service: Model) -> dict[str, str]:
    return {
        one["target"].rstrip("/"): one.get("source", "") for one in service.get("volumes") or ()
    }


def _volumes_of(image: Reply) -> set[str]:
    points = (image.get("Config") or {}).get("Volumes") or ()
    return {point.rstrip("/") for point in points}


def host_config(container: Reply, changes: MountChanges) -> dict[str, Any]:
    """Return the Docker `HostConfig` for a container's replacement, with some mounts changed."""
    config = dict(container["HostConfig"])
    mounts = {mount["Target"].rstrip("/"): mount for mount in config.get("Mounts") or ()}
    binds = {bind.split(":")[:2][-1].rstrip("/"): bind for bind in config.get("Binds") or ()}
    for mount in container["Mounts"]:
        point = mount["Destination"].rstrip("/")
        volume = {"Type": "volume", "Target": point, "ReadOnly": not mount["RW"]}
        if point in changes.dropped:
            binds.pop(point, None)
            mounts.pop(point, None)
        elif point in changes.emptied:
            binds.pop(point, None)
            mounts[point] = volume
        elif mount["Type"] == "volume":  # an anonymous one must now be named
            binds.pop(point, None)
            mounts[point] = {**mounts.get(point, volume), "Source": mount["Name"]}
    return config | {"Binds": list(binds.values()), "Mounts": list(mounts.values())}


def endpoints(container: Reply, service: Model) -> dict[str, dict[str, Any]]:
    """Return a container's network settings, such as aliases, for the one that replaces it.

    The old name becomes an alias, since compose would give a new container the same name.
    """
    entries = filter(None, [service, *(service.get("networks") or {}).values()])
    chosen_macs = {entry["mac_address"].lower() for entry in entries if entry.get("mac_address")}
    places = {}
    for network, old in (container["NetworkSettings"]["Networks"] or {}).items():
        place = places[network] = {key: old.get(key) for key in _KEPT_IN_NETWORK}
        if (old.get("MacAddress") or "").lower() in chosen_macs:
            place["MacAddress"] = old["MacAddress"]
        if aliases := old.get("Aliases"):  # the engine's own networks take none
            names = dict.fromkeys([*aliases, container["Name"].lstrip("/")])
            place["Aliases"] = [name for name in names if name != _short_id(container)]
    return places


def injected_files(container: Reply, service: Model) -> list[str]:
    """Return the paths of the `configs` and `secrets` that compose has copied into a container."""
    mounted = {mount["Destination"] for mount in container["Mounts"]}
    return [path for path in list_granted_files(service) if path not in mounted]
