"""The services of the reference cluster, as host faults need them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from straybit.backends.services import Services
from straybit.chaos.faults.host_faults import StorageFault
from straybit.targets.reference.control import Control
from straybit.targets.reference.inspector import ViewInspector
from straybit.targets.reference.service_names import names_of_kind, service_names
from straybit_faults.flip import FlipIdError
from straybit_faults.names import suggest_alternatives
from straybit_nodes.topology import ServiceKind, Topology


@dataclass(frozen=True)
class ReferenceMachines:
    """See `Machines`. The inspector keeps the last view of a service before it falls silent."""

    topology: Topology
    services: Services
    controls: Mapping[str, Control]
    inspector: ViewInspector

    def names(self) -> list[str]:
        """See Machines."""
        return service_names(self.topology)

    def storage_control(self, fault: StorageFault) -> Control:
        """See Machines. Only storage nodes have a disk and a clock."""
        storage_nodes = names_of_kind(self.topology, ServiceKind.STORAGE)
        if fault.host not in storage_nodes:
            hint = suggest_alternatives(fault.host, storage_nodes, "there are")
            raise FlipIdError(f"{type(fault).__name__} needs a storage node; {hint}")
        return self.controls[fault.host]

    def kill(self, name: str) -> None:
        """See Machines."""
        self.inspector.before_stop(name)
        self.services.kill(name)

    def stop(self, name: str) -> None:
        """See Machines."""
        self.inspector.before_stop(name)
        self.services.terminate(name)

    def start(self, name: str, *, wait: bool) -> None:
        """See Machines. It always waits, since a node's control port tells at once when it runs."""
        self.services.start(name)

    def pause(self, name: str) -> None:
        """See Machines."""
        self.inspector.before_pause(name)
        self.services.pause(name)

    def unpause(self, name: str) -> None:
        """See Machines."""
        try:
            self.services.unpause(name)
        finally:  # the pause itself may have failed
            self.inspector.after_unpause(name)
