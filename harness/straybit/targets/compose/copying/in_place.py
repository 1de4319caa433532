"""Decide whether a description that works in place gets a copy. This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection

from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.mounts import bind_mounts_of
from straybit.targets.compose.disks.scope import replica_sets


def needs_copy(
    model: Model,
    description: Description,
    *,
    stores: Collection[str],
    earlier_volumes: Collection[str],
    is_draft: bool,
) -> bool:
    """Return whether the nodes would write to the user's folders. It must have no containers.

    That takes `copy_mounts`, or a node whose volumes are discarded after the run: its folders would
    keep what belongs to them. For a draft, it is not known yet where the `stores` keep their data.
    """
    services = model["services"]
    lenders = (one for service in services.values() for one in service.get("volumes_from") or ())
    if any(one.startswith("container:") and not one.endswith(":ro") for one in lenders):
        return False
    if description.copy_mounts:
        return True
    nodes = (
        set(stores).union(*replica_sets(description), *description.groups.values())
        & services.keys()
    )
    with_folders = [name for name in nodes if _writes_to_folder(services[name])]
    if is_draft:
        return bool(with_folders)
    if not (description.describes_cluster or description.has_store):
        return False
    keys = {mount.get("source") for name in nodes for mount in _volumes_of(services[name])}
    volumes = [model["volumes"][key] for key in keys if key]
    if any(_outlasts_run(volume, earlier_volumes) for volume in volumes):
        return False
    return any(
        name in description.add_volumes or _volumes_of(services[name]) for name in with_folders
    )


def _writes_to_folder(service: Model) -> bool:
    return not all(mount.get("read_only") for mount in bind_mounts_of(service).values())


def _volumes_of(service: Model) -> list[Model]:
    mounts = service.get("volumes") or ()
    return [one for one in mounts if one["type"] == "volume" and not one.get("read_only")]


def _outlasts_run(volume: Model, earlier_volumes: Collection[str]) -> bool:
    is_foreign = volume.get("external") or volume.get("driver_opts")
    return bool(is_foreign) or volume.get("name") in earlier_volumes
