"""Find out where the stores keep their data, and whether the tests of disks can reach it."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace

from straybit.backends.containers.containers import service_of
from straybit.stores.roles import match_roles
from straybit.targets.compose.disks.copy_disks import CopyDisks
from straybit.targets.compose.drafting import s3_tryout
from straybit.targets.compose.drafting.cache_tryout import with_caches
from straybit.targets.compose.drafting.seen import SeenApplication, TriedEndpoint
from straybit.targets.compose.session import Say
from straybit.targets.compose.system.host import ComposeHost


class DiskSurvey:
    """Finds out which nodes of a copy keep their data in volumes, for drafting tests of disks.

    It searches the volumes for `ids`, which were written to the stores after the Unix time `since`.
    """

    def __init__(
        self, host: ComposeHost, disks: CopyDisks, *, ids: Collection[bytes], since: float, say: Say
    ) -> None:
        self._host = host
        self._services = host.services
        self._disks = disks
        self._ids = ids
        self._since = since
        self._say = say

    def add_to(self, seen: SeenApplication) -> SeenApplication:
        """Add to `init`'s findings which nodes disk faults can hit, and which stores are caches."""
        data = self._disks.find_data()
        reasons = {
            service: data.describe_unreachable(self._services.replicas_of(service))
            for service in seen.images
        }
        seen = replace(
            seen,
            with_volumes=sorted(set(map(service_of, data.mounts))),
            holders=self._find_holders(seen.s3),
            why_no_rot={service: reason for service, reason in reasons.items() if reason},
        )
        return with_caches(seen, self._services, self._say)

    def _find_holders(self, s3: Mapping[str, TriedEndpoint]) -> list[str]:
        """Return the nodes whose volumes contain the data that straybit has just written.

        If no S3 credentials work, an object store's nodes are chosen by their roles instead.
        """
        if not (with_volumes := self._disks.nodes()):
            return []
        ids = set(self._ids)
        working = [service for service, endpoint in s3.items() if not endpoint.error]
        for service in working[:1]:
            ids.update(s3_tryout.upload_samples(self._host.s3_endpoints, service))

        points = self._disks.save_points()
        holders = {name for name, own in with_volumes.items() if own.get(points.get(name, ""))}
        if ids:
            self._say("Looking for the new data in the volumes.")
        for id in ids:
            by_node = self._disks.files_with(id, since=self._since)
            holders.update(name for name, files in by_node.items() if files)
        if s3 and not working:
            holders.update(filter(self._is_object_server, with_volumes))
        return sorted(map(self._host.node_of, holders))

    def _is_object_server(self, name: str) -> bool:
        match = next(match_roles(self._services.processes.get(name, ())), None)
        return bool(match and match.store.s3_keys is not None and match.role.files)
