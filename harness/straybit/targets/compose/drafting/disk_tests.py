"""Draft the tests of bit rot and power failures. This module does no I/O."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.backends.containers.containers import service_of
from straybit.stores.facts import DataFiles
from straybit.targets.compose.drafting import templates
from straybit.targets.compose.drafting.outline import (
    NO_COPY,
    NO_WORKLOAD,
    Family,
    node_source,
    with_data,
)
from straybit.targets.compose.drafting.seen import SeenCluster


class DiskTests(Family):
    """Drafts the tests of bit rot and of power failures."""

    def add_disk_faults(self, cluster: SeenCluster) -> None:
        """Draft the tests of bit rot and power failure for a group of services, or note why not."""
        faults = "bit rot" if self._outline.is_tested_as_a_whole else "a power failure or bit rot"
        seen = self._seen
        holders = [node for node in seen.nodes_of(with_data(cluster)) if node in seen.holders]
        together = [cluster, *seen.coordinators_of(cluster)]
        readers = {
            service for one in together for service in self._outline.with_command("read", one)
        }
        without_volume = readers.difference(seen.with_volumes)
        if not seen.description.copy:
            self._outline.omit(faults, cluster, NO_COPY)
        elif self._outline.is_tested_as_a_whole and self._is_application(cluster):
            name = self._outline.name_of(cluster)
            self._outline.rule_out(
                f"No test of bit rot for {name}: that only aims at the data of stores."
            )
        elif reasons := list(filter(None, map(seen.why_no_rot.get, cluster.services))):
            self._outline.omit(faults, cluster, reasons[0])
        elif not (seen.s3 or self._description.services_with("write")):
            self._outline.omit(faults, cluster, NO_WORKLOAD)
        elif not holders and (folders := self._unmounted_folders(cluster)):
            self._outline.omit(
                faults, cluster, f"its data is in no volume. Give it one at {folders[0]}"
            )
        elif not holders:
            self._outline.omit(faults, cluster, "no data of the workload was found in a volume")
            tried = seen.tried_store(cluster)
            if self._outline.is_tested_as_a_whole and (
                cluster.store is None or (tried and tried.is_cache)
            ):
                self._outline.inapplicable.append(
                    self._outline.omissions[-1]
                )  # bit rot only aims at that data
        elif without_volume:
            self._outline.omit(faults, cluster, f"{min(without_volume)} has no volume")
        else:
            self._add_rot_among(holders, cluster)
            if not self._outline.is_tested_as_a_whole:
                self._add_power_loss(cluster)

    def _is_application(self, cluster: SeenCluster) -> bool:
        """Return whether some services are all callers, with no workload data on their disks."""
        seen = self._seen
        has_data = not set(seen.holders).isdisjoint(seen.nodes_of(cluster.services))
        return set(cluster.services) <= set(seen.checked_callers) and not has_data

    def _unmounted_folders(self, cluster: SeenCluster) -> list[str]:
        return [path for name, path in self._seen.unmounted if service_of(name) in cluster.services]

    def _add_power_loss(self, cluster: SeenCluster) -> None:
        """Draft the test of a power failure for a group of services, such as a store's nodes.

        All nodes with data fail together, since any one of them could hide the others' loss.
        """
        with_volumes = set(self._seen.with_volumes)
        services = with_volumes.intersection(with_data(cluster))
        group = self._description.group_of(services)
        if len(services) == 1:
            nodes = services.pop()
        elif group and with_volumes.issuperset(self._description.groups[group]):
            nodes = group
        else:
            self._outline.omit(
                "a power failure", cluster, "no entry of `groups` has just its nodes with data"
            )
            return
        self._outline.add(templates.POWER_TEST, cluster, nodes=nodes)

    def _add_rot_among(self, holders: Sequence[str], cluster: SeenCluster) -> None:
        service = service_of(holders[-1])
        role = cluster.roles.get(service)
        if role and role.needs_flush and not self._seen.tried_store(cluster):
            self._outline.omit("bit rot", cluster, "only a driver can move its data into its files")
            return
        # A follower may replace the damage with its leader's copy, without ever checking it.
        leaders = self._seen.nodes_of(self._outline.with_command("leader", cluster))
        has_leader = bool(leaders) and set(leaders) <= set(holders)
        node = node_source(holders[-1], self._outline.leader_source(cluster) if has_leader else "")

        for files in role.files if role and role.files else [DataFiles()]:
            fault = f'BitRot(node, path="{files.path}")' if files.path else "BitRot(node)"
            body = self._outline.expectation(files.check)
            if service in self._seen.description.read:
                body = templates.WITH_USERS_READ.format(rest=body)
            self._outline.add(
                templates.ROT_TEST, cluster, files.name, node=node, fault=fault, body=body
            )
