"""What a workload may offer to one kind of fault or probe.

A caller selects them with `among`, and never asks which workload it has.
`MemberFollower` and `LogOutrunner` are in `once/`, beside what they return.
"""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import AbstractContextManager
from typing import Self

from straybit.chaos.history.problems import Problem
from straybit.chaos.workload.kind_probe import Duty
from straybit.chaos.workload.protocol import Workload
from straybit.chaos.workload.unique_values import UniqueValues


class Capability(Workload):
    """An optional part of a workload."""

    @classmethod
    def among(cls, workloads: Iterable[Workload]) -> list[Self]:
        """Return the workloads that have this capability."""
        return [workload for workload in workloads if isinstance(workload, cls)]


class ValueWriter(Capability):
    """A workload that writes `values` at which faults of data can aim."""

    values: UniqueValues

    @abstractmethod
    def write_now(self) -> None:
        """Write once through each node and wait for that. The latest writes are easy to lose."""

    def write_for_flip(self) -> None:
        """Write the values that a flip is waiting for."""
        self.write_now()


class FlipFollower(Capability):
    """A workload that can read a flipped write's changed copy, which the audit may miss."""

    @abstractmethod
    def follow_flip(self, receiver: str) -> None:
        """Read the latest values through the node that has got the flip."""


class Rusher(Capability):
    """A workload that can write faster, so that a kill meets writes in progress."""

    @abstractmethod
    def rushing(self) -> AbstractContextManager[None]:
        """Return a context manager in which the workload writes faster."""


class SurvivorWatcher(Capability):
    """A workload that can check for a failover when a node refuses a damaged file."""

    @abstractmethod
    def watch_survivors(self, down: Collection[str]) -> Callable[[], bool]:
        """Return a function that tells whether the nodes that are not `down` work."""


class TrafficProbe(Capability):
    """A workload whose steady traffic can notice a fault, and the recovery from it."""

    @property
    @abstractmethod
    def is_probe(self) -> bool:
        """Whether the steady traffic shows anything that the system's own probes do not."""

    @abstractmethod
    def find_symptoms(self, fault_at: float, *, since: float) -> Iterable[Problem]:
        """Return the nodes that worked before `fault_at`, and have failed or lagged `since`."""

    @abstractmethod
    def steady_duties(self, fault_at: float, *, is_whole: bool) -> Sequence[Duty]:
        """Return the operations that each round of probes expects to see in the steady traffic.

        Unless the cluster `is_whole`, a node may lack its peers, so any one node is enough.
        """


class SpotChecker(Capability):
    """A workload that can check its data outside an audit."""

    @abstractmethod
    def find_lag(self, fault_at: float, *, since: float) -> Iterable[Problem]:
        """Return a problem for each node that lacks a write from before `since`.

        This reads while the traffic goes on.
        """

    @abstractmethod
    def watch_catch_up(self, dead: Collection[str]) -> Callable[[], bool]:
        """Return a check that the surviving nodes show all the data that they will ever get."""

    @abstractmethod
    def find_new_harm(self) -> Iterable[str]:
        """Read outside a trial, and describe the harm that no audit has found."""

    def is_gone(self) -> bool:
        """Return whether every node says that the place for its data no longer exists."""
        return False

    def is_lost_everywhere(self, before: float) -> bool:
        """Return whether all nodes answer, and lack a write that was acknowledged `before`."""
        return self.is_gone()
