"""Remove a node from the cluster, so that the test no longer expects it to run."""

from __future__ import annotations

from typing_extensions import override

from straybit.backends.containers.containers import service_of
from straybit.backends.threads import DeferredSignals
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.disks.stops import kill_each
from straybit.targets.compose.maintenance.change import ClusterChange
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.system.system import ComposeSystem


class Departure(ClusterChange):
    """An operation that removes a node from a copy's cluster for good.

    This implements `MemberChange`.
    """

    def __init__(self, system: ComposeSystem, node: str, fault: str) -> None:
        super().__init__(system, fault)
        self._name = container_of(node)
        description = self._services.description
        with self._explaining():
            for key, services in (
                ("s3", description.s3),
                ("traffic", description.commands["traffic"]),
            ):
                if service_of(node) in services:
                    raise VolumeRefusedError(f"`{key}` needs {node}. Let it name another service")

    @override
    def prepare(self) -> None:
        """Prepare to remove a node from the cluster.

        From now on, it is no crash if the test's commands make that node exit.
        """
        super().prepare()
        services = self._services
        services.leaving.add(self._name)
        services.baseline_states.pop(self._name, None)

    def perform(self) -> None:
        """Stop a node that leaves the cluster, and remove it from the test's lists of nodes."""
        services = self._services
        gone = services.with_guests([self._name])
        with self._explaining(), DeferredSignals():
            services.stop_together(gone, is_patient=True)
            kill_each(services, gone)  # its restart policy must not bring it back
            services.names = [name for name in services.names if name not in gone]
            for store in self._host.driven:
                if self._name in store.containers:
                    store.use([one for one in store.containers if one not in gone], store.settings)
