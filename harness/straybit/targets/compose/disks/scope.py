"""Which nodes must be rolled back together, and which cannot be. This module does no I/O.

A node depends on its peers and on every service that it calls, such as its coordinator.
It also depends on the stores that call it, because they may be its replicas.
A mere client does not count. So an application's own folders cost its database no test.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from straybit.backends.containers.containers import service_of
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.disks.volumes import ForeignMount
from straybit_faults.disk.protocol import NodeMounts


class Dependencies:
    """The dependencies between services. `images` has the image of each, and `stores` keep data."""

    def __init__(
        self,
        peers: Iterable[Collection[str]],
        calls: Iterable[tuple[str, str]],
        *,
        stores: Collection[str],
        images: Mapping[str, str],
    ) -> None:
        self._direct: dict[str, set[str]] = defaultdict(set)
        for group in peers:
            for service in group:
                self._direct[service].update(group)
        for caller, callee in calls:
            if caller in images and callee in images:
                self._direct[caller].add(callee)
                if caller in stores or images[caller] == images[callee]:
                    self._direct[callee].add(caller)

    def of(self, names: Iterable[str]) -> set[str]:
        """Return the services of these containers, and all that they depend on."""
        reached = set(map(service_of, names))
        while further := set[str]().union(*(self._direct[name] for name in reached)) - reached:
            reached |= further
        return reached


@dataclass(frozen=True)
class RestoreScope:
    """`mounts` has the plain volumes of each container that has any."""

    dependencies: Dependencies
    mounts: Mapping[str, NodeMounts]
    data_mounts: Collection[ForeignMount] = ()
    refusals: Mapping[str, str] = field(default_factory=dict)
    """Any other reason why a container cannot be rolled back."""
    exposures: Mapping[str, ForeignMount] = field(default_factory=dict)
    """For a container, a place of the user's that could keep what a rollback of it discards."""

    def foreign_data(self, *names: str) -> list[ForeignMount]:
        """Return the data outside plain volumes that these containers depend on."""
        needed = self.dependencies.of(names)
        return [one for one in self.data_mounts if service_of(one.container) in needed]

    def with_mounted_data(self, *names: str) -> list[str]:
        """Return the containers with a volume, or data in another mount, that these depend on."""
        needed = self.dependencies.of(names)
        with_volumes = {name for name in self.mounts if service_of(name) in needed}
        return sorted(with_volumes.union(one.container for one in self.foreign_data(*names)))

    def why_not(self, *names: str) -> str:
        """Return why these containers cannot be rolled back, or an empty string."""
        needed = self.dependencies.of(names)
        reasons = list(map(_explain, self.foreign_data(*names)))
        reasons += [text for name, text in self.refusals.items() if service_of(name) in needed]
        return next(iter(reasons), "") or self.describe_exposure(*names)

    def describe_exposure(self, *names: str) -> str:
        """Return how a rollback of these containers could harm the user's files, or ""."""
        needed = self.dependencies.of(names)
        exposed = (one for name, one in self.exposures.items() if service_of(name) in needed)
        return next(map(explain_exposure, exposed), "")

    def nodes(self) -> dict[str, NodeMounts]:
        """Return the mounts of the containers that are rolled back. All others are left alone."""
        return {name: mounts for name, mounts in self.mounts.items() if not self.why_not(name)}


def replica_sets(description: Description) -> Iterator[Collection[str]]:
    """Yield the services whose data is read by the same driver or command."""
    yield from (store.nodes for store in description.stores.values())
    for commands in (description.read, description.get, description.state):
        for command in set(commands.values()):
            yield [service for service, own in commands.items() if own == command]


def explain_exposure(exposed: ForeignMount) -> str:
    """Return the refusal of a node that could write to the user's files."""
    remedy = "Use a plain volume of this project"
    if exposed.can_be_copied:
        remedy = (
            "To test a copy, list its folders in `copy_mounts`, "
            "and let straybit create the containers and volumes"
        )
    return (
        f"{exposed.container} can write to {exposed.point}, which is {exposed.kind}. "
        f"That would keep files of a test whose data is discarded. {remedy}. "
        "If it only holds settings, mount it with `:ro`"
    )


def _explain(foreign: ForeignMount) -> str:
    remedy = "Use a plain volume of this project"
    if foreign.can_be_copied:
        remedy = (
            f"To test a copy, write `copy_mounts: {{{service_of(foreign.container)}: "
            f"[{foreign.point}]}}` in x-straybit, and let straybit create the containers"
        )
    return (
        f"{foreign.container} may keep data in {foreign.point}, which is {foreign.kind}. "
        f"straybit leaves that alone, and never restores only a part of a cluster. {remedy}. "
        "If it only holds settings, mount it with `:ro`"
    )
