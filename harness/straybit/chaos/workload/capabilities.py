"""The optional interfaces that a workload implements for one kind of fault or probe.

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
    """The base class of the optional interfaces that a workload can implement."""

    @classmethod
    def among(cls, workloads: Iterable[Workload]) -> list[Self]:
        """Return those of the given workloads that implement this optional interface."""
        return [workload for workload in workloads if isinstance(workload, cls)]


class ValueWriter(Capability):
    """A workload that writes unique values, which a fault such as a flip or bit rot can damage."""

    values: UniqueValues

    @abstractmethod
    def write_now(self) -> None:
        """Write one new value through each node, and wait until those writes have ended.

        The latest writes are the easiest for a store to lose.
        """

    def write_for_flip(self) -> None:
        """Write new values to a store, so that a pending flip gets a message to corrupt."""
        self.write_now()


class FlipFollower(Capability):
    """A workload that can read from the very node that received a flipped write.

    The usual read after the recovery may miss that node's changed replica.
    """

    @abstractmethod
    def follow_flip(self, receiver: str) -> None:
        """Read the workload's latest values through the node that received a flipped message."""


class Rusher(Capability):
    """A workload that can write faster, so that a node is killed while writes are in flight."""

    @abstractmethod
    def rushing(self) -> AbstractContextManager[None]:
        """Return a context manager in which the workload writes faster."""


class SurvivorWatcher(Capability):
    """A workload that can tell whether a store still works after bit rot took a node down."""

    @abstractmethod
    def watch_survivors(self, down: Collection[str]) -> Callable[[], bool]:
        """Return a function that tells whether a store works through the nodes not in `down`."""


class TrafficProbe(Capability):
    """A workload whose background requests can notice a fault, and the recovery from it."""

    @property
    @abstractmethod
    def is_probe(self) -> bool:
        """Whether the workload's background requests also serve as a probe of the store's health.

        They do not if the system's own probes already send the same kind of write.
        """

    @abstractmethod
    def find_symptoms(self, fault_at: float, *, since: float) -> Iterable[Problem]:
        """Return a problem for each node that worked before a fault, and now fails or lags.

        Only the requests that ended after the time `since` count.
        """

    @abstractmethod
    def steady_duties(self, fault_at: float, *, is_whole: bool) -> Sequence[Duty]:
        """Return the kinds of workload request, such as writes, that must work again after a fault.

        Each kind comes with the nodes that must accept it.
        If `is_whole` is false, a node may lack its peers,
        so a success through any one node is enough.
        """


class SpotChecker(Capability):
    """A workload that can look for lost or lagging writes during a trial, or between trials."""

    @abstractmethod
    def find_lag(self, fault_at: float, *, since: float) -> Iterable[Problem]:
        """Return a problem for each node that lacks a write from before the time `since`.

        This reads while the workload keeps running.
        """

    @abstractmethod
    def watch_catch_up(self, dead: Collection[str]) -> Callable[[], bool]:
        """Return a function that tells whether a store's surviving nodes are done replicating."""

    @abstractmethod
    def find_new_harm(self) -> Iterable[str]:
        """Read the workload's data outside a trial, and describe harm that no trial has found."""

    def is_gone(self) -> bool:
        """Return whether every node says that the workload's topic, or the like, does not exist."""
        return False

    def is_lost_everywhere(self, before: float) -> bool:
        """Return whether all nodes answer, and lack a write acknowledged before a given time."""
        return self.is_gone()
