"""Run nodes on another image until the cluster is restored."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.threads import DeferredSignals
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.disks.stops import kill_each
from straybit.targets.compose.maintenance.change import ClusterChange
from straybit.targets.compose.maintenance.substitutes import create_substitute, inspect_image
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.system.node_disks import explaining
from straybit.targets.compose.system.system import ComposeSystem


class Upgrade(ClusterChange):
    """See `ImageChange`."""

    def __init__(self, system: ComposeSystem, nodes: Sequence[str], image: str, fault: str) -> None:
        with explaining(fault):
            self._image_id = _find_image(system.backend.services.application.engine, image)
        super().__init__(system, nodes, fault)
        self._image = image
        self._staged: dict[str, str] = {}
        with self._explaining():
            self._require_attachment()
            for name in map(container_of, nodes):
                for guest in self._services.with_guests([name])[1:]:
                    raise VolumeRefusedError(
                        f"{guest} uses the namespaces of {name}, and cannot follow it to a new "
                        "container. Give it its own"
                    )

    def stage(self, node: str) -> bool:
        """See ImageChange."""
        name, services = container_of(node), self._services
        with self._explaining(), DeferredSignals():
            self._staged[name] = create_substitute(
                self._engine,
                services.id_of(name),
                service=services.application.model["services"][service_of(name)],
                disks=self._system.disks.private,
                image=self._image,
                # The new image may run as another user, who could write there.
                read_only=self._system.disks.own_files_of(name),
            )
        return services.details[name].image != self._image_id

    def start(self, node: str) -> None:
        """See ImageChange."""
        name, services = container_of(node), self._services
        with self._explaining(), DeferredSignals():
            self.on_restore(partial(self._go_back, name, services.id_of(name)))
            services.switch(name, self._staged.pop(name))
            services.start(name)

    def _go_back(self, name: str, id: str) -> None:
        kill_each(self._services, [name])
        self._services.switch(name, id)


def _find_image(engine: Engine, image: str) -> str:
    try:
        return str(inspect_image(engine, image)["Id"])
    except EngineError as error:
        raise VolumeRefusedError(
            f"the engine has no image {image} ({error.reason}). Pull or build it first"
        ) from None
