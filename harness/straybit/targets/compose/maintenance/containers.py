"""The `Maintenance` implementation for a compose application."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from typing_extensions import override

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
    """Creates the maintenance operations, such as updates and reboots, of a compose application."""

    system: ComposeSystem

    @override
    def describe_stop(self, node: str) -> str:
        if line := self.examine_stop(node).describe():
            self.system.backend.edits.note()
        return line

    @override
    def examine_stop(self, node: str) -> Stop:
        return Stop.of(self.system.backend.services, container_of(node), node)

    @override
    def quote_log(self, node: str) -> str:
        return self.system.backend.logs.quote(node)

    @override
    def image_change(self, nodes: Sequence[str], image: str, fault: str) -> Upgrade:
        return Upgrade(self.system, nodes, image, fault)

    @override
    def recreation(self, nodes: Sequence[str], fault: str) -> ContainerRecreation:
        return ContainerRecreation(self.system, nodes, fault)

    @override
    def down_and_up(self, fault: str) -> WholeDownAndUp:
        return WholeDownAndUp(self.system, fault)

    @override
    def next_update(self, fault: str) -> WholeUpdate:
        return WholeUpdate(self.system, fault, self.system.require_copy(fault).next_version)

    @override
    def interrupted_update(self, fault: str) -> InterruptedUpdate:
        return InterruptedUpdate(self.system, self.next_update(fault), fault)

    @override
    def rollback(self, fault: str) -> WholeUpdate:
        return WholeUpdate(self.system, fault, self.system.require_copy(fault).first_version)

    @override
    def update(self, service: str, fault: str) -> ServiceUpdate:
        return ServiceUpdate(self.system, service, fault)

    @override
    def reboot(self, fault: str, *, stores_late_s: float) -> CopyMachine:
        return CopyMachine(self.system, fault, stores_late_s=stores_late_s)

    @override
    def orderly_reboot(self, fault: str, *, stores_late_s: float) -> OrderlyMachine:
        return OrderlyMachine(self.system, fault, stores_late_s=stores_late_s)

    @override
    def arrival(self, service: str, fault: str, *, like: str | None, port: int | None) -> NewNode:
        return NewNode(self.system, service, fault, like=like, port=port)

    @override
    def departure(self, node: str, fault: str) -> Departure:
        return Departure(self.system, node, fault)
