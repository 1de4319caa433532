"""Gather what decides the `RestoreScope` of running containers."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.targets.compose.containers.engine_volumes import Copies
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.disks.data_folders import DataFolder, find_unmounted
from straybit.targets.compose.disks.data_mounts import select_data_mounts
from straybit.targets.compose.disks.scope import Dependencies, RestoreScope, replica_sets
from straybit.targets.compose.disks.volumes import (
    ForeignMount,
    find_foreign_mounts,
    mounts_of,
    volumes_in,
)
from straybit.targets.compose.disks.write_access import select_writable
from straybit_faults.disk.protocol import NodeMounts

_Containers = Mapping[str, ContainerDetails]


class ScopeFinder:
    """Methods raise BackendError. `ComposeHost` supplies `calls` and `save_points`."""

    def __init__(self, services: ComposeServices, image: str, copies: Copies) -> None:
        self._services = services
        self._image = image
        self._copies = copies
        self.calls: Callable[[], Collection[tuple[str, str]]] = tuple
        self.save_points: Callable[[], Mapping[str, str]] = dict
        self._latest: tuple[list[str], RestoreScope] | None = None

    def current(self) -> RestoreScope:
        """Return the same scope until `forget` is called, or a container is replaced."""
        ids = list(map(self._services.id_of, self._services.names))
        if self._latest is None or self._latest[0] != ids:
            self._latest = ids, self._find()
        return self._latest[1]

    def forget(self) -> None:
        """Look again next time, since the nodes may begin to use another folder."""
        self._latest = None

    def unmounted_data(self, names: Iterable[str]) -> dict[str, list[DataFolder]]:
        """Return the data folders outside all mounts, for those of the containers that have any."""
        services, points = self._services, self.save_points()
        engine = services.application.engine
        by_container = {}
        for name in names:
            container, store = services.details[name], services.known_store(name)
            if folders := find_unmounted(engine, container, store, save_point=points.get(name, "")):
                by_container[name] = folders
        return by_container

    def with_copies(
        self, stores: Collection[str], add_volumes: Mapping[str, Collection[str]]
    ) -> tuple[RestoreScope, list[ForeignMount]]:
        """Return the scope if `copy_mounts` had these stores' folders with data, and those.

        That scope also has the volumes of `add_volumes`.
        """
        containers = self._inspect_all()
        foreign = list(find_foreign_mounts(self._services.application, containers))
        foreign += _as_bind_mounts(containers, self._copies.volumes)
        scope = self._scope_of(containers, foreign, self._select_data(foreign))
        folders = [one for one in scope.foreign_data(*stores) if one.can_be_copied]
        others = [one for one in scope.data_mounts if one not in folders]
        mounts = dict(scope.mounts)
        for one in folders:
            mounts[one.container] = {**mounts.get(one.container, {}), one.point: one.mount.source}
        for name in containers:
            for point in add_volumes.get(service_of(name), ()):
                mounts[name] = {**mounts.get(name, {}), point: f"{name}:{point}"}
        refusals = dict(self._find_refusals(mounts))
        return RestoreScope(scope.dependencies, mounts, others, refusals), folders

    def _inspect_all(self) -> _Containers:
        return {name: self._services.inspect(name) for name in self._services.names}

    def _select_data(self, mounts: Sequence[ForeignMount]) -> list[ForeignMount]:
        if not mounts:
            return []
        points = self.save_points()
        services = self._services
        return list(select_data_mounts(services, mounts, image=self._image, save_points=points))

    def _find(self) -> RestoreScope:
        containers = self._inspect_all()
        foreign = list(find_foreign_mounts(self._services.application, containers))
        unlisted = list(_as_bind_mounts(containers, self._copies.others))
        with_data = self._select_data([*foreign, *unlisted])
        with_data += self._of_peers(with_data, unlisted)
        # A copy with data is a volume like any other. One with settings must not be emptied.
        as_volumes = self._copies.others.intersection(one.mount.name for one in with_data)
        left_alone = [one for one in (*foreign, *unlisted) if one.mount.name not in as_volumes]
        data = [one for one in with_data if one.mount.name not in as_volumes]
        scope = self._scope_of(containers, left_alone, data)
        own_files = [one for one in foreign if not self._copies.include(one.mount)]
        exposures = self._find_exposures(containers, scope.nodes(), own_files)
        return replace(scope, exposures=dict(exposures))

    def _of_peers(
        self, with_data: Collection[ForeignMount], copies: Iterable[ForeignMount]
    ) -> list[ForeignMount]:
        """A peer may write to its own folder only after a failover."""
        places = {
            (peer, one.point)
            for peers in replica_sets(self._services.description)
            for one in with_data
            if service_of(one.container) in peers
            for peer in peers
        }
        return [one for one in copies if (service_of(one.container), one.point) in places]

    def _scope_of(
        self, containers: _Containers, left_alone: Iterable[ForeignMount], data: list[ForeignMount]
    ) -> RestoreScope:
        mounts = {name: mounts_of(container) for name, container in containers.items()}
        for one in left_alone:
            mounts[one.container][one.point] = None
        mounts = {name: own for name, own in mounts.items() if volumes_in(own)}
        unused = self._copies.others - volumes_in(*mounts.values())
        unused -= {one.mount.name for one in data}
        dependencies = self._find_dependencies(containers, ignored=unused)
        return RestoreScope(dependencies, mounts, data, dict(self._find_refusals(mounts)))

    def _find_exposures(
        self,
        containers: _Containers,
        nodes: Mapping[str, NodeMounts],
        own_files: Collection[ForeignMount],
    ) -> Iterator[tuple[str, ForeignMount]]:
        """A container that only reads a node's volume, as for backups, sees the same data."""
        for name, container in containers.items():
            owners = [one for one in nodes if volumes_in(nodes[one]) & set(container.volumes)]
            mounts = [one for one in own_files if one.container == name] if owners else []
            for one in select_writable(self._services, name, mounts, image=self._image)[:1]:
                yield from ((owner, one) for owner in owners)

    def _find_dependencies(
        self, containers: _Containers, *, ignored: Collection[str]
    ) -> Dependencies:
        """Sharing one of the `ignored` volumes makes no peers."""
        description = self._services.description
        sharers = defaultdict(set)
        for name, container in containers.items():
            for volume in volumes_in(mounts_of(container)).difference(ignored):
                sharers[volume].add(service_of(name))
        known = map(service_of, filter(self._services.known_store, containers))
        return Dependencies(
            [*replica_sets(description), *description.groups.values(), *sharers.values()],
            self.calls(),
            stores=set(known).union(description.s3, *replica_sets(description)),
            images={service_of(name): container.image for name, container in containers.items()},
        )

    def _find_refusals(self, with_volumes: Collection[str]) -> Iterator[tuple[str, str]]:
        services = self._services
        need_volumes = set(services.description.driven)
        for replicas in replica_sets(services.description):
            if any(service_of(name) in replicas for name in with_volumes):
                need_volumes.update(replicas)
        for name in services.names:
            if name not in with_volumes and service_of(name) in need_volumes:
                yield name, describe_missing_volume(services, name)
            elif name in with_volumes and (reason := why_unstoppable(services, name)):
                yield name, reason


def describe_missing_volume(services: ComposeServices, name: str) -> str:
    """Return the refusal of a node whose data is in its container."""
    if services.copy is not None:
        return f"{name} has no writable volume, and faults of disks need one. Give it a volume"
    return (
        f"{name} has no writable volume, and straybit neither damages nor restores "
        "a container's own layer. Give it a volume for its data. "
        f"Or write `add_volumes: {{{service_of(name)}: [FOLDER]}}` in x-straybit, "
        "and let straybit create the containers"
    )


def why_unstoppable(services: ComposeServices, name: str) -> str:
    """Return the refusal of a node that must keep running, or an empty string."""
    if refusal := services.stop_refusal(service_of(name)):
        return f"a restore has to stop {name}, but {refusal.reason}. {refusal.advice}"
    return ""


def _as_bind_mounts(containers: _Containers, copies: Collection[str]) -> Iterator[ForeignMount]:
    for name, container in containers.items():
        for mount in container.mounts:
            if mount.name in copies and mount.is_writable:
                yield ForeignMount(name, mount, "a bind mount", can_be_copied=True)
