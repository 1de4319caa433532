"""Tell the mounts of a copy that may hold a node's data from those that only have its settings.

Each writable folder of the original is a volume in the copy, but `EmptyDisk` must spare settings.
Finding the workload's data would not be enough: a table can be in one folder while its latest
changes are in a log in another. So any folder counts that has changed since the node started.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.disks.agent import AgentContainer, agent_labels
from straybit.targets.compose.disks.volumes import (
    ForeignMount,
    find_foreign_mounts,
    mounts_of,
    volumes_in,
)
from straybit_faults.disk.protocol import InspectMount, MountUse, NodeMounts


@dataclass(frozen=True)
class DataVolumes:
    """The volumes that hold each container's data, and the data that disk faults cannot reach.

    `mounts` has the containers that have a volume for data, and `out_of_reach` the other data.
    """

    mounts: Mapping[str, NodeMounts]
    out_of_reach: Sequence[ForeignMount]

    def describe_unreachable(self, names: Collection[str]) -> str:
        """Return a warning if a container may keep data in a mount that disk faults cannot hit.

        Otherwise, return "".
        """
        for one in self.out_of_reach:
            if one.container in names:
                return (
                    f"{one.container} may keep data in {one.point}, which is {one.kind}, and so "
                    "out of the fault's reach. Mount a whole volume or folder instead. "
                    "If it only holds settings, mount it with `:ro`"
                )
        return ""


def find_data_volumes(
    services: ComposeServices,
    folders: Collection[str],
    *,
    image: str,
    save_points: Mapping[str, str],
) -> DataVolumes:
    """Find out which mounts of a copy's containers hold data, as opposed to settings.

    This only reads. Raises BackendError.
    `folders` are the volumes that stand in for the user's folders.
    For `save_points`, see `DrivenStore`.
    """
    containers = {name: services.inspect(name) for name in services.names}
    foreign = list(find_foreign_mounts(services.application, containers))
    of_folders = list(_find_mounts_of(folders, containers))
    with_data = list(_select_data(services, [*foreign, *of_folders], image, save_points))
    with_data += _find_at_peers(services.description, with_data, of_folders)
    data_folders = {one.mount.name for one in with_data if one in of_folders}

    mounts = {name: mounts_of(container) for name, container in containers.items()}
    with_settings = [one for one in of_folders if one.mount.name not in data_folders]
    for one in (*foreign, *with_settings):
        mounts[one.container][one.point] = None
    return DataVolumes(
        {name: own for name, own in mounts.items() if volumes_in(own)},
        [one for one in with_data if one in foreign],
    )


def _find_mounts_of(
    folders: Collection[str], containers: Mapping[str, ContainerDetails]
) -> Iterator[ForeignMount]:
    for name, container in containers.items():
        for mount in container.mounts:
            if mount.name in folders and mount.is_writable:
                yield ForeignMount(name, mount, "a folder")


def _select_data(
    services: ComposeServices,
    mounts: Sequence[ForeignMount],
    image: str,
    save_points: Mapping[str, str],
) -> Iterator[ForeignMount]:
    if not mounts:
        return
    names = [one.mount.name or f"folder.{number}" for number, one in enumerate(mounts)]
    named = list(zip(names, mounts, strict=True))
    paths = {name: one.mount.source for name, one in named if not one.mount.name}
    labels = agent_labels(services.application)
    agent = AgentContainer(image, set(names) - paths.keys(), folders=paths, labels=labels)
    with closing(agent):
        for name, one in named:
            since = services.details[one.container].state.started_unix
            use = agent.ask(InspectMount(name, since), MountUse)
            store = services.known_store(one.container)
            will_save = save_points.get(one.container) == one.point
            if will_save or _may_hold_data(use, has_driver=bool(store and store.kind)):
                yield one


def _may_hold_data(use: MountUse, *, has_driver: bool) -> bool:
    """Return whether a container's mount may hold data, as opposed to only settings.

    It may if it was written to. For a store with a driver, it must also be a folder.
    A program without a driver may keep its data in a single file, or begin to write only later,
    so an empty mount counts for it, too.
    """
    if has_driver:
        return use.is_folder and use.was_written
    return use.was_written or use.is_empty


def _find_at_peers(
    description: Description, with_data: Collection[ForeignMount], folders: Iterable[ForeignMount]
) -> list[ForeignMount]:
    """Return the mounts that a store's other nodes have at the paths where one node keeps data.

    These hold data, too, although a replica may write to its own only after a failover.
    """
    places = {
        (peer, one.point)
        for peers in description.replica_sets
        for one in with_data
        if service_of(one.container) in peers
        for peer in peers
    }
    return [one for one in folders if (service_of(one.container), one.point) in places]
