"""The `Maintenance` of a compose file."""

from __future__ import annotations

import signal
from collections.abc import Sequence
from dataclasses import dataclass

from straybit.chaos.maintenance import Maintenance
from straybit.targets.compose.containers.succession import signal_number
from straybit.targets.compose.maintenance.arrival import NewNode
from straybit.targets.compose.maintenance.departure import Departure
from straybit.targets.compose.maintenance.recreation import ContainerRecreation
from straybit.targets.compose.maintenance.upgrade import Upgrade
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.system.system import ComposeSystem


@dataclass(frozen=True)
class ContainerMaintenance(Maintenance):
    """See `Maintenance`."""

    system: ComposeSystem

    def describe_stop(self, node: str) -> str:
        """See Maintenance."""
        name, services = container_of(node), self.system.backend.services
        exit = services.ended(name)
        sent = str(services.details[name].config.stop_signal or "SIGTERM")
        if not exit or exit.status != -signal.SIGKILL or signal_number(sent) == signal.SIGKILL:
            return ""
        return (
            f"{node} had to be killed: it was still running {services.grace_of(name)} s after "
            f"{sent}. Check its `stop_signal` and `stop_grace_period`"
        )

    def quote_log(self, node: str) -> str:
        """See Maintenance."""
        return self.system.backend.quote_log(node)

    def image_change(self, nodes: Sequence[str], image: str, fault: str) -> Upgrade:
        """See Maintenance."""
        return Upgrade(self.system, nodes, image, fault)

    def recreation(self, nodes: Sequence[str], fault: str) -> ContainerRecreation:
        """See Maintenance."""
        return ContainerRecreation(self.system, nodes, fault)

    def arrival(self, service: str, fault: str, *, like: str | None, port: int | None) -> NewNode:
        """See Maintenance."""
        return NewNode(self.system, service, fault, like=like, port=port)

    def departure(self, node: str, fault: str) -> Departure:
        """See Maintenance."""
        return Departure(self.system, node, fault)
