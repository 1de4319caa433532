"""What a fault may use of a cluster, and how a test describes a fault."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Protocol, runtime_checkable

from straybit.chaos.faults.fault import Fault
from straybit.chaos.hosts import Machines
from straybit.chaos.network import ClusterNetwork


@dataclass(frozen=True)
class FaultSite:
    """The services of a running cluster, their groups, and the links between them."""

    machines: Machines
    network: ClusterNetwork
    groups: Mapping[str, Collection[str]]


@runtime_checkable
class FaultDescription(Protocol):
    """A value that any number of tests can pass to `cluster.trial`, such as `Isolate("eu")`."""

    def bind(self, site: FaultSite) -> Fault:
        """Return the fault for one trial. Raises FlipIdError if the cluster cannot have it."""
