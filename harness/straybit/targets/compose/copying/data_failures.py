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
    """Yield the name and an explanation for each container that may have failed on its own data.

    `blocked` has the services whose outside calls the sealed copy has blocked. Raises EngineError.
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
    """Return whether the act of copying, and not its data, may be why a copy's container failed.

    A copy has other IP addresses, and gets back the files that were deleted from an image.
    """
    addresses = (address for one in original.running.values() for address in one.addresses)
    if any(re.search(rf"\b{re.escape(address)}\b", log) for address in addresses):
        return True
    layer = read_layer(original.application.engine, original.running[name].id, skip=())
    return bool(layer.deleted)
