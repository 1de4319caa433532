"""Tell a service that does not start on its own data from one that only the copying has broken.

The control is an empty copy, which has the same seal and settings. If that starts, the data is
the cause. But a copy's data also differs from the original's in a few known ways.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Mapping

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.targets.compose.containers.layer import read_layer
from straybit.targets.compose.copying.original import Original
from straybit.targets.compose.copying.project import CopyProject


def has_exited(container: ContainerDetails) -> bool:
    """Return whether a container has exited, even if its policy has started it again."""
    return not container.state.running or container.restart_count > 0


def find_data_failures(
    project: CopyProject,
    original: Original,
    failed: Mapping[str, ContainerDetails],
    *,
    blocked: Collection[str],
) -> Iterator[tuple[str, str]]:
    """Yield each container of a copy whose own data may have kept it from starting.

    Each item has the container's name, and an explanation of its failure. `blocked` has the
    services whose calls to outside hosts the sealed copy has blocked. Raises EngineError.
    """
    for name, container in failed.items():
        # One that is only slow or unhealthy may be recovering, or the machine may be busy.
        if not (has_exited(container) and _works(original, name)) or service_of(name) in blocked:
            continue
        explanation = project.application.explain_failure(name, container.id)
        if not _may_blame_copying(original, name, explanation):
            yield name, explanation


def _works(original: Original, name: str) -> bool:
    container = original.running.get(name)
    if container is None or container.state.restarting:
        return False
    return container.state.health.status in ("", "healthy")


def _may_blame_copying(original: Original, name: str, log: str) -> bool:
    """Return whether a container may have failed only because a copy differs from the original.

    Its data is then not to blame. A copy has other IP addresses, and still has the files that the
    original container has deleted from its image.
    """
    addresses = (address for one in original.running.values() for address in one.addresses)
    if any(re.search(rf"\b{re.escape(address)}\b", log) for address in addresses):
        return True
    layer = read_layer(original.application.engine, original.running[name].id, skip=())
    return bool(layer.deleted)
