"""The order in which compose stops and starts containers. This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from straybit.backends.containers.containers import service_of
from straybit.targets.compose.description.links import Model


class StartOrder:
    """The order in which compose starts and stops containers, according to `depends_on`.

    Otherwise, they keep the order of `names`.
    """

    def __init__(self, names: Sequence[str], services: Mapping[str, Model]) -> None:
        self._names = names
        self._services = services

    def starts(self) -> Iterator[str]:
        """Yield the containers in the order to start them: each after those that it depends on.

        Compose allows no cycle.
        """
        waiting = list(self._names)
        while waiting:
            name = next(name for name in waiting if not self._needs(name, among=waiting))
            waiting.remove(name)
            yield name

    def stops(self) -> Iterator[list[str]]:
        """Yield the groups of containers to stop together, each before those it depends on."""
        running = list(self._names)
        while running:
            needed = {one for name in running for one in self._needs(name, among=running)}
            yield [name for name in running if name not in needed]
            running = [name for name in running if name in needed]

    def healthy_before(self, name: str) -> list[str]:
        """Return the containers whose `healthcheck` must pass before a given one may start."""
        conditions = self._needs(name, among=self._names)
        return [one for one, condition in conditions.items() if condition == "service_healthy"]

    def _needs(self, name: str, *, among: Collection[str]) -> dict[str, str]:
        entries = self._services[service_of(name)].get("depends_on") or {}
        needed = (one for one in among if service_of(one) in entries)
        return {one: entries[service_of(one)]["condition"] for one in needed}
