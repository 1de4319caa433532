"""Find out where the stores keep their data, and whether the tests of disks can run on it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from straybit.backends.containers.containers import service_of
from straybit.stores.roles import match_roles
from straybit.targets.compose.description.mounts import bind_mounts_of
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.disks.cluster_disks import ClusterDisks
from straybit.targets.compose.disks.data_folders import ROOT, DataFolder
from straybit.targets.compose.disks.scope import replica_sets
from straybit.targets.compose.disks.volumes import ForeignMount
from straybit.targets.compose.drafting import s3_tryout
from straybit.targets.compose.drafting.seen import SeenApplication, SeenCluster, TriedEndpoint
from straybit.targets.compose.session import Say
from straybit.targets.compose.system.host import ComposeHost
from straybit_faults.disk.protocol import NodeMounts


class DiskSurvey:
    """`shown` has a new id that each container holds. For `save_points`, see `DrivenStore`."""

    def __init__(
        self,
        host: ComposeHost,
        disks: ClusterDisks,
        *,
        shown: Mapping[str, bytes],
        save_points: Mapping[str, str],
        say: Say,
    ) -> None:
        self._host = host
        self._services = host.services
        self._disks = disks
        self._shown = shown
        self._save_points = save_points
        self._say = say

    def add_to(self, seen: SeenApplication) -> SeenApplication:
        """Add what the disks will allow, once the tests run on copies of the stores' folders."""
        own_stores = [service for stores in replica_sets(seen.description) for service in stores]
        stores = [service for cluster in seen.clusters for service in cluster.services]
        unmounted = self._disks.finder.unmounted_data(sorted(self._services.names))
        is_copy = self._services.copy is not None
        add_volumes = {} if is_copy else _choose_volumes(unmounted)
        copied = list(seen.images) if is_copy else [*stores, *own_stores, *seen.s3]
        scope, folders = self._disks.finder.with_copies(copied, add_volumes)
        copy_mounts = self._choose_copies(folders, seen.clusters)
        why_none = self._why_no_rot()
        reasons = {service: why_none or scope.why_not(service) for service in seen.images}
        return replace(
            seen,
            with_volumes=sorted(set(map(service_of, scope.nodes()))),
            copy_mounts={} if is_copy else copy_mounts,
            unmounted=[(name, one.path) for name, own in unmounted.items() for one in own],
            add_volumes=add_volumes,
            without_mounts=[name for name in seen.images if not scope.with_mounted_data(name)],
            holders=self._find_holders(seen.s3, scope.nodes(), moved={*copy_mounts, *add_volumes}),
            why_no_rot={service: reason for service, reason in reasons.items() if reason},
        )

    def _choose_copies(
        self, folders: Sequence[ForeignMount], clusters: Sequence[SeenCluster]
    ) -> dict[str, tuple[str, ...]]:
        copy_mounts = defaultdict(set)
        for folder in folders:
            copy_mounts[service_of(folder.container)].add(folder.point)
        for cluster in clusters:  # a peer may write to its own folder only after a failover
            points = set[str]().union(*(copy_mounts.get(name, ()) for name in cluster.services))
            for service in cluster.services:
                mounts = bind_mounts_of(self._services.application.model["services"][service])
                for point in points.intersection(mounts):
                    copy_mounts[service].add(point)
        return {service: tuple(sorted(own)) for service, own in sorted(copy_mounts.items())}

    def _why_no_rot(self) -> str:
        try:
            self._disks.require_unshared()
        except VolumeRefusedError as error:
            return str(error)
        return ""

    def _find_holders(
        self,
        s3: Mapping[str, TriedEndpoint],
        with_volumes: Mapping[str, NodeMounts],
        *,
        moved: Collection[str],
    ) -> list[str]:
        """Return the nodes with new data in a volume. Without keys for S3, go by their roles.

        A service whose data folder will be `moved` to a volume counts without a search.
        """
        if not with_volumes:
            return []
        shown = self._shown
        ids = set(shown.values())
        working = [service for service, endpoint in s3.items() if not endpoint.error]
        for service in working[:1]:
            ids.update(s3_tryout.upload_samples(self._host.s3_endpoints, service))

        points = self._save_points
        holders = {name for name, own in with_volumes.items() if own.get(points.get(name, ""))}
        for name in with_volumes:
            if service_of(name) in moved and (name in shown or self._is_object_server(name)):
                holders.add(name)
        if ids:
            self._say("Looking for the new data in the volumes.")
        for id in ids:
            holders.update(name for name, files in self._disks.files_with(id).items() if files)
        if s3 and not working:
            holders.update(filter(self._is_object_server, with_volumes))
        return sorted(map(self._host.node_of, holders))

    def _is_object_server(self, name: str) -> bool:
        match = next(match_roles(self._services.processes.get(name, ())), None)
        return bool(match and match.store.s3_keys is not None and match.role.files)


def _choose_volumes(unmounted: Mapping[str, Sequence[DataFolder]]) -> dict[str, tuple[str, ...]]:
    points: dict[str, set[str]] = defaultdict(set)
    for name, folders in unmounted.items():
        points[service_of(name)].update(one.point for one in folders if one.point != ROOT)
    return {service: tuple(sorted(own)) for service, own in points.items() if own}
