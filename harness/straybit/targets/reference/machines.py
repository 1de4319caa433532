"""The services of the reference cluster, as host faults need them."""

from __future__ import annotations

from dataclasses import dataclass

from straybit.backends.services import Services
from straybit.targets.reference.inspector import ViewInspector
from straybit.targets.reference.service_names import service_names
from straybit_nodes.topology import Topology


@dataclass(frozen=True)
class ReferenceMachines:
    """See `Machines`. The inspector keeps the last view of a service before it falls silent."""

    topology: Topology
    services: Services
    inspector: ViewInspector

    def names(self) -> list[str]:
        """Return the names of all services."""
        return service_names(self.topology)

    def kill(self, *names: str) -> None:
        """See Machines."""
        for name in names:
            self.inspector.before_stop(name)
        self.services.kill(*names)

    def terminate(self, name: str) -> None:
        """See Machines."""
        self.inspector.before_stop(name)
        self.services.terminate(name)

    def start(self, name: str, *, wait: bool = False) -> None:
        """See Machines. It always waits, since a node's control port tells at once when it runs."""
        self.services.start(name)

    def pause(self, *names: str) -> None:
        """See Machines."""
        for name in names:
            self.inspector.before_pause(name)
        self.services.pause(*names)

    def unpause(self, name: str) -> None:
        """See Machines."""
        try:
            self.services.unpause(name)
        finally:  # the pause itself may have failed
            self.inspector.after_unpause(name)
