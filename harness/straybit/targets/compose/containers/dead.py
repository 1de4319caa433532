"""The containers that have exited by themselves, and that nothing will start again."""

from __future__ import annotations

import math

from straybit.backends.clock import LIVE
from straybit.targets.compose.containers.compose_containers import ComposeContainers

RESTART_GAP_S = 0.5
"""How long a container must have been down to count as dead.

Podman shows one as exited for a moment before its restart policy applies.
"""

_ENGINE_SOCKETS = ("docker.sock", "podman.sock")


def find_dead(containers: ComposeContainers, since: float = -math.inf) -> list[str]:
    """Return the containers that have crashed after the time `since`, and that nothing restarts.

    Docker reports the status `restarting` for as long as a restart policy has attempts left. Raises
    BackendError.
    """
    until = LIVE.now() - RESTART_GAP_S
    exited = []
    for name in containers.names:
        exit = containers.ended(name)
        if exit and since < exit.t < until and not exit.was_signalled:
            exited.append(name)
    if not exited or _has_supervisor(containers):
        return []
    crashed = (name for name in exited if not containers.is_down_on_purpose(name))
    return [name for name in crashed if containers.status(name) == "exited"]


def _has_supervisor(containers: ComposeContainers) -> bool:
    """Return whether any service mounts the Docker socket, and so may restart the others."""
    mounts = (mount for name in containers.names for mount in containers.details[name].mounts)
    return any(mount.source.endswith(_ENGINE_SOCKETS) for mount in mounts)
