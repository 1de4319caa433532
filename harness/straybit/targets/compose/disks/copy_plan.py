"""Choose the services that run on copies, before any container starts. This module does no I/O.

Discarding a copy is a rollback. If a replica or a coordinator kept what it got meanwhile, it would
no longer match the user's folder. So services that depend on each other are all copied, or none.
For the same reason, such a service gets a copy of every folder and file that it can write to.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property

from straybit.stores.facts import KnownStore
from straybit.targets.compose.description.hints import Hints
from straybit.targets.compose.description.links import Model, find_links
from straybit.targets.compose.description.mounts import bind_mounts_of
from straybit.targets.compose.disks.scope import Dependencies, replica_sets

Points = Mapping[str, Collection[str]]
"""Mount points by service."""


@dataclass(frozen=True, kw_only=True)
class CopyPlan:
    """`images` and `guesses` are by service. The `earlier_volumes` outlast the run."""

    model: Model
    hints: Hints
    images: Mapping[str, str]
    guesses: Mapping[str, KnownStore]
    earlier_volumes: Collection[str]

    @cached_property
    def _dependencies(self) -> Dependencies:
        """Nothing has been seen yet, so the services of one store or image count as peers."""
        hints = self.hints
        stores = set(self.guesses).union(hints.copy_mounts, *replica_sets(hints))
        peers = [*replica_sets(hints), *hints.groups.values(), *self._sharers_of_data()]
        for service in stores:
            image = self.images.get(service)
            peers.append([name for name, own in self.images.items() if own == image])
        for store in self.guesses.values():
            same = [name for name, own in self.guesses.items() if own is store]
            peers.append(stores if store.can_coordinate else same)
        calls = [(link.caller, link.callee) for link in find_links(self.model)]
        return Dependencies(peers, calls, stores=stores, images=self.images)

    def _sharers_of_data(self) -> Iterator[Collection[str]]:
        for source in self.sources(self.hints.copy_mounts):
            yield self._users_of({source})
        for name, service in self.model["services"].items():
            lenders = (entry.partition(":")[0] for entry in service.get("volumes_from") or ())
            yield {name, *lenders} & self.model["services"].keys()

    def for_draft(self) -> Points:
        """Return every writable bind mount of the known stores, and of what they depend on."""
        return self.writable_points(self._dependencies.of(self.guesses))

    def on_temporary_volumes(self) -> set[str]:
        """Return the nodes of a cluster that have folders, too, but whose volumes are discarded."""
        hints = self.hints
        if not (hints.describes_cluster or hints.has_store):
            return set()
        nodes = set(self.guesses).union(*replica_sets(hints), *hints.groups.values())
        with_volumes = nodes.intersection([*filter(self._volumes_of, nodes), *hints.add_volumes])
        return {name for name in self.writable_points(with_volumes) if not self.why_not(name)}

    def with_companions(self, services: Iterable[str]) -> set[str]:
        """Add all that these depend on, and whoever shares a folder with any of them.

        A service stays out, and keeps the user's folders, if it depends on data that lasts.
        """
        chosen = self._dependencies.of(services)
        while True:
            sharers = self._users_of(self.sources(self.writable_points(chosen))) - chosen
            if not (further := [name for name in sharers if not self.why_not(name)]):
                return chosen.intersection(self.model["services"])
            chosen |= self._dependencies.of(further)

    def why_not(self, service: str) -> str:
        """Return what would keep data that a service's copies discard, or an empty string."""
        for other in sorted(self._dependencies.of([service])):
            for volume in self._lasting_volumes(other):
                return f"the volume {volume} of {other} outlasts this run"
        return ""

    def writable_points(self, services: Iterable[str]) -> Points:
        """Return the writable bind mounts of those of these services that have any."""
        by_service = {}
        for name in sorted(services):
            mounts = self._binds_of(name)
            if points := [point for point, mount in mounts.items() if not mount.get("read_only")]:
                by_service[name] = points
        return by_service

    def sources(self, points: Points) -> list[str]:
        """Return the paths on the engine's host that are mounted at these points."""
        mounts = (self._binds_of(name)[point] for name in points for point in points[name])
        return list(dict.fromkeys(mount["source"] for mount in mounts))

    def _users_of(self, sources: Collection[str]) -> set[str]:
        return {
            name
            for name in self.model["services"]
            if any(mount["source"] in sources for mount in self._binds_of(name).values())
        }

    def _binds_of(self, service: str) -> dict[str, Model]:
        return bind_mounts_of(self.model["services"].get(service, {}))

    def _volumes_of(self, service: str) -> list[Model]:
        mounts = self.model["services"].get(service, {}).get("volumes") or ()
        return [one for one in mounts if one["type"] == "volume" and not one.get("read_only")]

    def _lasting_volumes(self, service: str) -> Iterator[str]:
        for key in filter(None, (mount.get("source") for mount in self._volumes_of(service))):
            volume = self.model["volumes"][key]
            is_foreign = volume.get("external") or volume.get("driver_opts")
            if is_foreign or volume.get("name") in self.earlier_volumes:
                yield key
        for lender in self.model["services"].get(service, {}).get("volumes_from") or ():
            if lender.startswith("container:") and not lender.endswith(":ro"):
                yield f"from {lender}"
