"""What an upgrade and a change of members have in common."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.system.node_disks import ContainerDisks, explaining
from straybit.targets.compose.system.system import ComposeSystem


class ClusterChange:
    """A change that may rewrite the data of `nodes`. Raises FlipIdError like a fault of disks."""

    def __init__(self, system: ComposeSystem, nodes: Sequence[str], fault: str) -> None:
        self._system = system
        self._host = system.backend
        self._services = system.backend.services
        self._engine = self._services.application.engine
        self._explaining = partial(explaining, fault)
        self._unprotected = None
        if not system.disks.disposable.issuperset(self._host.containers_of(*nodes)):
            self._unprotected = ContainerDisks(system, nodes, fault, halts=False)

    def prepare(self) -> None:
        """Move the cluster to private disks, unless it is there."""
        disks, self._unprotected = self._unprotected, None
        if disks is not None:
            disks.prepare()

    def on_restore(self, undo: Callable[[], None]) -> None:
        """Call `undo` before the cluster moves back. Later changes are undone first."""
        self._system.disks.before_restore.callback(undo)

    def _require_attachment(self) -> None:
        if not isinstance(self._services.proxies, Attachment):
            raise VolumeRefusedError(
                "a new container would bypass the proxies on this engine. See `straybit doctor`"
            )
