"""Find what an application has before a run in place, and what a fault could therefore harm."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path

from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.engine_volumes import list_volumes
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.copying.mounts import Use, list_uses
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.mounts import engine_lacks


def find_earlier_data(application: ContainerGroup, say: Callable[[str], None]) -> str:
    """Describe an application's existing data that faults could harm, or return "" if it has none.

    The phrase names one container, volume or folder. This changes nothing. Raises EngineError.
    """
    for summary in application.summaries():
        return f"the container {summary.name}"
    if not isinstance(application, Application):
        return ""
    return next(_find_mounted_data(application, say), "")


def _find_mounted_data(application: Application, say: Callable[[str], None]) -> Iterator[str]:
    model, engine = application.model, application.engine
    volumes = list_volumes(engine)
    for use in list_uses(model, {}):
        if not use.is_writable:
            continue
        if use.source.is_volume:
            has_data = use.source.name in volumes or _has_driver(model["volumes"][use.key])
        else:
            has_data = _can_store(use) and not engine_lacks(
                Path(use.source.name), proxy_image(engine, say)
            )
        if has_data:
            yield f"{use.source}, to which {use.service} can write"
    for name, service in model["services"].items():
        for lender in service.get("volumes_from") or ():
            if lender.startswith("container:") and not lender.endswith(":ro"):
                yield f"the volumes of {lender}, to which {name} can write"


def _has_driver(volume: Model) -> bool:
    """Return whether a volume has a driver or options of its own.

    A driver may find data for a volume that the engine has not created yet, as on NFS.
    """
    return bool(volume.get("driver_opts")) or volume.get("driver", "local") != "local"


def _can_store(use: Use) -> bool:
    """Return whether a mounted path can hold data, unlike a socket or a device.

    A path that does not exist on this machine counts, since it may exist on Docker's host.
    """
    path = Path(use.source.name)
    return not (path.is_socket() or path.is_char_device() or path.is_fifo())
