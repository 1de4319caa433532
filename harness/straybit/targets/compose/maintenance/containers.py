"""The `Maintenance` of a compose file."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from straybit.chaos.maintenance import Maintenance
from straybit.targets.compose.maintenance.arrival import NewNode
from straybit.targets.compose.maintenance.departure import Departure
from straybit.targets.compose.maintenance.forced_stops import Stop
from straybit.targets.compose.maintenance.recreation import ContainerRecreation
from straybit.targets.compose.maintenance.upgrade import Upgrade
from straybit.targets.compose.maintenance.whole.compose_up import WholeDownAndUp, WholeUpdate
from straybit.targets.compose.maintenance.whole.interruption.update import InterruptedUpdate
from straybit.targets.compose.maintenance.whole.reboot import CopyMachine, OrderlyMachine
from straybit.targets.compose.maintenance.whole.update import ServiceUpdate
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.system.system import ComposeSystem


@dataclass(frozen=True)
class ContainerMaintenance(Maintenance):
    """See `Maintenance`."""

    system: ComposeSystem

    def describe_stop(self, node: str) -> str:
        """See Maintenance."""
        if line := self.examine_stop(node).describe():
            self.system.backend.edits.note()
        return line

    def examine_stop(self, node: str) -> Stop:
        """See Maintenance."""
        return Stop.of(self.system.backend.services, container_of(node), node)

    def quote_log(self, node: str) -> str:
        """See Maintenance."""
        return self.system.backend.logs.quote(node)

    def image_change(self, nodes: Sequence[str], image: str, fault: str) -> Upgrade:
        """See Maintenance."""
        return Upgrade(self.system, nodes, image, fault)

    def recreation(self, nodes: Sequence[str], fault: str) -> ContainerRecreation:
        """See Maintenance."""
        return ContainerRecreation(self.system, nodes, fault)

    def down_and_up(self, fault: str) -> WholeDownAndUp:
        """See Maintenance."""
        return WholeDownAndUp(self.system, fault)

    def next_update(self, fault: str) -> WholeUpdate:
        """See Maintenance."""
        return WholeUpdate(self.system, fault, self.system.require_copy(fault).next_version)

    def interrupted_update(self, fault: str) -> InterruptedUpdate:
        """See Maintenance."""
        return InterruptedUpdate(self.system, self.next_update(fault), fault)

    def rollback(self, fault: str) -> WholeUpdate:
        """See Maintenance."""
        return WholeUpdate(self.system, fault, self.system.require_copy(fault).first_version)

    def update(self, service: str, fault: str) -> ServiceUpdate:
        """See Maintenance."""
        return ServiceUpdate(self.system, service, fault)

    def reboot(self, fault: str, *, stores_late_s: float) -> CopyMachine:
        """See Maintenance."""
        return CopyMachine(self.system, fault, stores_late_s=stores_late_s)

    def orderly_reboot(self, fault: str, *, stores_late_s: float) -> OrderlyMachine:
        """See Maintenance."""
        return OrderlyMachine(self.system, fault, stores_late_s=stores_late_s)

    def arrival(self, service: str, fault: str, *, like: str | None, port: int | None) -> NewNode:
        """See Maintenance."""
        return NewNode(self.system, service, fault, like=like, port=port)

    def departure(self, node: str, fault: str) -> Departure:
        """See Maintenance."""
        return Departure(self.system, node, fault)
