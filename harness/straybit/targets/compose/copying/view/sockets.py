"""The mounts of the engine's socket, which a copy replaces. This module does no I/O."""

from __future__ import annotations

import re
from typing import Any

from straybit.targets.compose.copying.hooks import with_hooks
from straybit.targets.compose.description.links import Model

USUAL_SOCKET = "/var/run/docker.sock"
"""The usual path of the engine's socket, which is also where `use_api_socket` mounts it."""

_SOCKET_NAME = re.compile(r"(^|/)(docker|podman)(\.raw)?\.sock(\.raw)?$")
_MANAGERS = re.compile(r"(^|/)(watchtower|autoheal|portainer(-[ce]e)?)([:@]|$)")
"""Matches the images that exist to change containers, such as Watchtower.

Their first change may come hours after their start, when no test sees it.
"""
_SOCKET_PROXIES = re.compile(r"socket-proxy([:@]|$)")


def is_engine_socket(source: str, target: str) -> bool:
    """Return whether a mounted path is named like the socket of Docker or of a similar engine."""
    stands_for_it = source.endswith(".sock") and _SOCKET_NAME.search(target)
    return bool(_SOCKET_NAME.search(source) or stands_for_it)


def mounts_engine(mount: Model) -> bool:
    """Return whether an entry of a compose service's `volumes` mounts the Docker socket."""
    return mount["type"] == "bind" and is_engine_socket(mount["source"], mount["target"])


def socket_points(settings: Model) -> list[str]:
    """Return each path at which a service or its `pre_start` hooks mount the Docker socket."""
    points = [one["target"] for one in settings.get("volumes") or () if mounts_engine(one)]
    if settings.get("use_api_socket") and USUAL_SOCKET not in points:
        points.append(USUAL_SOCKET)
    return points


def uses_engine(service: Model) -> bool:
    """Return whether a service or one of its `pre_start` hooks mounts the Docker socket."""
    return any(map(socket_points, with_hooks(service)))


def is_manager(service: Model) -> bool:
    """Return whether a service is a known tool that updates or restarts other containers."""
    return uses_engine(service) and bool(_MANAGERS.search(service.get("image", "")))


def is_socket_proxy(service: Model) -> bool:
    """Return whether a service is a proxy that offers the Docker socket to other services.

    In a copy, it gets an imitation of that socket, and needs no privileges.
    """
    return uses_engine(service) and bool(_SOCKET_PROXIES.search(service.get("image", "")))


def view_mounts(settings: Model, view_socket: str) -> list[dict[str, Any]]:
    """Return the mounts that replace a service's Docker socket with a read-only imitation."""
    mount = {"type": "bind", "source": view_socket, "read_only": True}
    return [{**mount, "target": point} for point in socket_points(settings)]
