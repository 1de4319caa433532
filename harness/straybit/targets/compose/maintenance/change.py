"""The base class of upgrades, and of operations in which a node joins or leaves."""

from __future__ import annotations

from functools import partial

from straybit.targets.compose.system.node_disks import explaining
from straybit.targets.compose.system.system import ComposeSystem


class ClusterChange:
    """The base class of operations that add, remove or replace the containers of a copy.

    Raises FlipIdError if the containers are the user's own.
    """

    def __init__(self, system: ComposeSystem, fault: str) -> None:
        self._copy = system.require_copy(fault)
        self._system = system
        self._host = system.backend
        self._services = system.backend.services
        self._engine = self._copy.engine
        self._explaining = partial(explaining, fault)

    def prepare(self) -> None:
        """Prepare the copy for changes to its containers. No later test may then use it."""
        with self._explaining():
            self._system.disks.prepare_new_containers()
