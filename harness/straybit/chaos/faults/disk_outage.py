"""The base classes of faults that change disks while their nodes are down."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence

from typing_extensions import override

from straybit.chaos.disks import NodeDisks
from straybit.chaos.faults.fault import Fault
from straybit.chaos.workload.unique_values import UniqueValues
from straybit.chaos.workload.workload_set import WorkloadSet


class DiskEvent(ABC):
    """An event, such as a power failure, that kills several nodes and alters their disks."""

    def __init__(self, disks: NodeDisks) -> None:
        self.disks = disks
        self.workloads: WorkloadSet | None = None
        self.receipts: dict[str, str] = {}
        self.has_happened = False

    @property
    def written(self) -> Sequence[UniqueValues]:
        """The values that the workload has written to each store."""
        return self.workloads.unique_values() if self.workloads else ()

    @abstractmethod
    def happen(self) -> None:
        """Kill the nodes, alter their disks as the fault requires, and record each receipt."""


class DiskOutage(Fault):
    """One node's outage during a fault, such as a power failure, that alters several disks.

    Each node gets its own fault, since a probe must notice each node's outage.
    """

    is_outage = halts = is_slow_to_apply = needs_trial = needs_preparation = True

    def __init__(self, event: DiskEvent, node: str) -> None:
        self.services = (node,)
        self._event = event
        self._node = node

    @override
    def prepare(self) -> None:
        if self._node == self._event.disks.nodes[0]:
            self._event.disks.prepare()

    @override
    def aim(self, workloads: WorkloadSet) -> None:
        self._event.workloads = workloads

    def apply(self) -> None:
        """Kill the nodes and change their disks, unless another node's fault already has.

        If this fails, the nodes stay down until the teardown has put their volumes back.
        """
        if not self._event.has_happened:
            self._event.has_happened = True
            self._event.happen()

    @override
    def receipts(self) -> list[str]:
        return list(filter(None, [self._event.receipts.get(self._node)]))

    def revert(self) -> None:
        """Start all nodes that a fault of their disks has killed.

        They start together, so that each gets its old IP address.
        """
        self._event.disks.start()


def format_size(size: int) -> str:
    """Format a number of bytes for people to read, as in `4 kB`."""
    if size < 1000:
        return "1 byte" if size == 1 else f"{size} bytes"
    return f"{size / 1000:.0f} kB" if size < 10**6 else f"{size / 10**6:,.0f} MB"
