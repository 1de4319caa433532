"""Run nodes on another image."""

from __future__ import annotations

from collections.abc import Sequence

from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.images import inspect_image
from straybit.backends.threads import DeferredSignals
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.maintenance.settings import Reply, changes_of_upgrade
from straybit.targets.compose.maintenance.substitution import Substitution
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.system.system import ComposeSystem


class Upgrade(Substitution):
    """A rolling upgrade, which moves nodes to another container image one at a time.

    This implements `ImageChange`.
    """

    def __init__(self, system: ComposeSystem, nodes: Sequence[str], image: str, fault: str) -> None:
        super().__init__(system, nodes, fault)
        with self._explaining():
            self._new_image = _find_image(self._engine, image)
        self._image = image

    def stage(self, node: str) -> bool:
        """Create a node's container with the new image, while its old container still runs.

        Return whether the image differs.
        """
        name = container_of(node)
        old = self._services.details[name]
        with self._explaining():
            changes = changes_of_upgrade(
                old,
                self._service(name),
                old_image=inspect_image(self._engine, old.image),
                new_image=self._new_image,
            )
            self._create(name, changes, image=self._image)
        return bool(old.image != self._new_image["Id"])

    def start(self, node: str) -> None:
        """Start a stopped node in the container that was created for it with the new image."""
        name = container_of(node)
        with self._explaining(), DeferredSignals():
            self._switch(name)
            self._services.start(name)


def _find_image(engine: Engine, image: str) -> Reply:
    try:
        return inspect_image(engine, image)
    except EngineError as error:
        raise VolumeRefusedError(
            f"the engine has no image {image} ({error.reason}). Pull or build it first"
        ) from None
