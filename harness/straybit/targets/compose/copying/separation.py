"""Verify that a container of a copy has nothing of the original. This module does no I/O.

It goes by what the engine says about the container, and accepts only what it knows to be safe.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Any

from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.targets.compose.copying.view.sockets import USUAL_SOCKET, is_engine_socket
from straybit.targets.compose.copying.ways_out import dangerous_capabilities

_NAMESPACES = ("NetworkMode", "PidMode", "IpcMode")


@dataclass(frozen=True, kw_only=True)
class Belongings:
    """The volumes, networks and host paths that belong to a copy, and that its containers may use.

    `earlier_volumes` are the Docker volumes that existed before the copy was created. `engine_host`
    is the Docker engine's address, as in DOCKER_HOST.
    """

    volumes: Collection[str]
    paths: Collection[str]
    special_points: Collection[str]
    """The mount points of things that store nothing, such as /dev/null."""
    earlier_volumes: Collection[str]
    networks: Collection[str]
    engine_host: str = ""

    def find_breaches(
        self, container: Mapping[str, Any], is_member: Callable[[str], bool]
    ) -> Iterator[str]:
        """Yield a phrase for each way in which a copy's container could reach beyond the copy.

        `is_member` tells whether a container id belongs to the copy.
        """
        for mount in container["Mounts"]:
            if self._leads_to_engine(mount):
                yield f"it reaches the engine through {mount['Source']}"
            elif mount["RW"] and not self._is_own(mount):
                yield f"it can write to {mount.get('Name') or mount['Source']}"
        for network in container["NetworkSettings"]["Networks"] or ():
            if network not in (*self.networks, "none"):
                yield f"it is in the network {network}"
        config = container["HostConfig"]
        for key in _NAMESPACES:
            kind, _, id = (config.get(key) or "").partition(":")
            if kind == "host" or (kind == "container" and not is_member(id)):
                yield "it shares a namespace with the host or another container"
        if config.get("PortBindings") or config.get("PublishAllPorts"):
            yield "it publishes a port"
        is_privileged = config.get("Privileged") or config.get("Devices")
        if is_privileged or dangerous_capabilities(config.get("CapAdd") or ()):
            yield "it has privileges on the host"

    def _leads_to_engine(self, mount: Mapping[str, Any]) -> bool:
        """Return whether a container's mount gives access to the Docker engine's socket.

        A socket also takes requests in a read-only mount, and in a mount of its folder.
        """
        if mount["Type"] != "bind" or mount["Source"] in self.paths:
            return False
        sockets = (USUAL_SOCKET, "/run/docker.sock", self.engine_host.removeprefix("unix://"))
        has_socket = any(PurePosixPath(one).is_relative_to(mount["Source"]) for one in sockets)
        return has_socket or is_engine_socket(mount["Source"], mount["Destination"])

    def _is_own(self, mount: Mapping[str, Any]) -> bool:
        if mount["Type"] == "tmpfs":
            return True
        if mount["Type"] != "volume":
            return mount["Source"] in self.paths or mount["Destination"] in self.special_points
        name = mount["Name"]
        is_new_and_anonymous = ANONYMOUS_NAME.fullmatch(name) and name not in self.earlier_volumes
        return name in self.volumes or bool(is_new_and_anonymous)
