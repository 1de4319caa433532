"""Run nodes in new containers, as both an upgrade and `down` and `up` do."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.threads import DeferredSignals
from straybit.causes.records import Cause
from straybit.chaos.examiner import Examiner
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.maintenance.advice import diagnose
from straybit.targets.compose.maintenance.change import ClusterChange
from straybit.targets.compose.maintenance.left_behind import find_left_behind
from straybit.targets.compose.maintenance.settings import MountChanges
from straybit.targets.compose.maintenance.substitutes import create_substitute
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.system.system import ComposeSystem


class Substitution(ClusterChange, Examiner):
    """The base class of operations that replace the containers of some nodes with new ones."""

    def __init__(self, system: ComposeSystem, nodes: Sequence[str], fault: str) -> None:
        super().__init__(system, fault)
        self._names = list(map(container_of, nodes))
        self._staged: dict[str, str] = {}
        self._replaced: dict[str, ContainerDetails] = {}
        with self._explaining():
            for name in self._names:
                for guest in self._services.with_guests([name])[1:]:
                    raise VolumeRefusedError(
                        f"{guest} uses the namespaces of {name}, and cannot follow it to a new "
                        "container. Give it its own"
                    )

    def _service(self, name: str) -> Model:
        service: Model = self._services.application.model["services"][service_of(name)]
        return service

    def _create(self, name: str, changes: MountChanges, *, image: str = "") -> None:
        with DeferredSignals():
            self._staged[name] = create_substitute(
                self._engine,
                self._services.id_of(name),
                service=self._service(name),
                disks=self._system.disks,
                changes=changes,
                image=image,
            )

    def _switch(self, name: str) -> None:
        """Make a node's name refer to its replacement container, instead of the stopped old one."""
        with DeferredSignals():
            self._replaced[name] = self._services.details[name]
            self._services.switch(name, self._staged.pop(name))

    def diagnose(self) -> Cause | None:
        """Return why replacement containers lack data that the old ones had, or None.

        Call this after the last of them has started.
        """
        return self._diagnosis

    @cached_property
    def _diagnosis(self) -> Cause | None:
        """Why replacement containers lack data that the old ones had; cached for all nodes."""
        with suppress(BackendError):  # advice must not change a verdict
            left_behind = find_left_behind(self._services, self._system.disks, self._replaced)
            return diagnose(left_behind, self._system.backend.edits)
        return None
