"""Find the data that new containers lack, in the old containers and their volumes."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.chaos.workload.values import KEY_OR_VALUE_PATTERN
from straybit.targets.compose.containers.layer import find_in_layer
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks.agent import AgentContainer
from straybit.targets.compose.disks.copy_disks import CopyDisks
from straybit.targets.compose.disks.data_folders import DataFolder, find_unmounted, folder_pattern
from straybit.targets.compose.disks.volumes import mounts_of, point_around, volumes_in
from straybit.targets.compose.maintenance.advice import LeftBehind
from straybit_faults.disk.protocol import FindMatches, FindPaths


def find_left_behind(
    services: ComposeServices,
    disks: CopyDisks,
    old: Mapping[str, ContainerDetails],
    in_layers: Mapping[str, Sequence[DataFolder]] = {},
) -> list[LeftBehind]:
    """Find the data that stayed in old containers or their volumes when those were replaced.

    This compares the `old` container of each name with its current one. Raises BackendError. For
    old containers that are gone, `in_layers` has the data folders that were in their writable
    layers.
    """
    with disks.reading(volumes_in(*map(mounts_of, old.values()))) as agent:
        containers = (_OldContainer(services, agent, name, old[name]) for name in sorted(old))
        return [one.compare(in_layers.get(one.name)) for one in containers]


def find_in_own_layer(
    services: ComposeServices, name: str, details: ContainerDetails, *, save_point: str = ""
) -> list[DataFolder]:
    """Return the data folders that a container has in its writable layer, outside all mounts.

    A running container may not have written its files yet. Raises BackendError. For its
    `save_point`, see `DrivenStore.save_points`.
    """
    engine, store = services.application.engine, services.known_store(name)
    if store is not None:
        return find_unmounted(engine, details, store, save_point=save_point)
    file = find_in_layer(engine, details.id, KEY_OR_VALUE_PATTERN, skip=mounts_of(details))
    folder = str(PurePosixPath(file).parent)
    return [DataFolder(folder, folder)] if file else []


@dataclass(frozen=True)
class _OldContainer:
    services: ComposeServices
    agent: AgentContainer
    name: str
    details: ContainerDetails

    def compare(self, in_layer: Sequence[DataFolder] | None) -> LeftBehind:
        services, service = self.services, service_of(self.name)
        mounts, new_mounts = mounts_of(self.details), mounts_of(services.details[self.name])
        in_volumes = list(self._folders_in_volumes())
        dropped = [one for one in in_volumes if mounts[one.point] != new_mounts.get(one.point)]

        # The user's own container has no volume where straybit has added one.
        listed = services.description.add_volumes.get(service, ())
        added = [one for one in dropped if one.point in listed and one.point not in new_mounts]
        lasting = {point for point, one in mounts.items() if one and not ANONYMOUS_NAME.match(one)}
        store = services.known_store(self.name)
        if store is None and in_volumes:  # it may only log the workload's data elsewhere
            in_layer = ()
        elif in_layer is None:
            in_layer = find_in_own_layer(services, self.name, self.details)
        return LeftBehind(
            service,
            unmounted=[*added, *in_layer],
            anonymous=[one for one in dropped if one not in added],
            named_after_host=self._path_with_host_name(in_volumes),
            unused_points=sorted(lasting.difference(one.point for one in in_volumes)),
        )

    def _folders_in_volumes(self) -> Iterator[DataFolder]:
        """Yield the folders that hold data in the volumes of a container that was replaced.

        In a store that straybit does not know, only the workload's data can be recognised.
        """
        mounts = mounts_of(self.details)
        if pattern := folder_pattern(self.services.known_store(self.name)):
            for path in self.agent.ask(FindPaths(mounts, pattern), list[str]):
                if point := point_around(path, mounts):
                    yield DataFolder(path, point)
            return
        for point, volume in mounts.items():
            if self.agent.ask(FindMatches({point: volume}, KEY_OR_VALUE_PATTERN), list[str]):
                yield DataFolder(point, point)

    def _path_with_host_name(self, folders: list[DataFolder]) -> str:
        host_name = self.details.config.hostname
        if host_name == self.services.details[self.name].config.hostname:
            return ""
        request = FindPaths(mounts_of(self.details), f".*?{re.escape(host_name)}[^/]*")
        paths = self.agent.ask(request, list[str])
        data_folders = [folder.path for folder in folders]
        return next((path for path in paths if point_around(path, data_folders)), "")
