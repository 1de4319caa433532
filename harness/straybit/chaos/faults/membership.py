"""Nodes that join a cluster, or leave it for good. The test's own commands tell the others."""

from __future__ import annotations

from abc import abstractmethod
from functools import partial

import msgspec

from straybit.chaos.durations import format_duration
from straybit.chaos.errors import InvalidTrial, UnsupportedError
from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.own_copy import CopyEvidence, find_evidence
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.maintenance import MemberChange
from straybit.chaos.site import Site
from straybit.chaos.workload.catalog import usual_workloads
from straybit.chaos.workload.connections import members
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.once.members import MemberFollower, Newcomer
from straybit.chaos.workload.workload_set import WorkloadSet
from straybit_faults.flip import FlipIdError


class Join(msgspec.Struct, frozen=True, tag=True, repr_omit_defaults=True):
    """A service that was not running, such as one of a profile, and that starts with empty volumes.

    It starts with `trial.join`, or else at the end of the block, and stays until the test ends.
    It gets the driver, the commands and the groups of the node `like`,
    by default one with the same image. If that has all data, the new node must get all, too.
    `port` is for the driver, if the new node listens on another one.
    """

    host: str
    like: str | None = None
    port: int | None = None

    def bind(self, site: Site) -> Fault:
        """Return the fault that adds a new node to the cluster.

        Raises FlipIdError if that is impossible.
        """
        return _Joined(self, site)


class Retire(msgspec.Struct, frozen=True, tag=True):
    """A node that stops for good. The others must still have every acknowledged write.

    It stops with `trial.retire`, or else at the end of the block, and may exit by itself before.
    The next test has it again.
    """

    host: str

    def bind(self, site: Site) -> Fault:
        """Return the fault that removes a node from the cluster for good.

        Raises FlipIdError if that is impossible.
        """
        return _Retired(self, site)


class _Change(Fault):
    """The base class of the faults that add a node to a cluster, or remove one.

    The change concerns the stores to which the node `member` belongs.
    """

    changes_members = comes_last = needs_trial = needs_preparation = True

    def __init__(self, value: Join | Retire, site: Site, change: MemberChange, member: str) -> None:
        self.name = repr(value)
        self.services = (value.host,)
        self._node = value.host
        self._site = site
        self._change = change
        self._member = member
        self._workloads: list[MemberFollower] = []
        self._receipts: list[str] = []
        self._stores = [store for store in site.stores() if member in store.nodes]
        for store in self._stores:
            if not all(issubclass(usual, MemberFollower) for usual in usual_workloads(store)):
                raise UnsupportedError(
                    f"{self.name}: straybit cannot change the nodes of {store.name}, "
                    "because the workload for that kind of store needs a fixed set of nodes"
                )

    def prepare(self) -> None:
        self._change.prepare()

    @abstractmethod
    def _concerns(self, store: Store) -> bool: ...

    def aim(self, workloads: WorkloadSet) -> None:
        for workload in workloads:
            if not self._concerns(workload.store):
                continue
            if not isinstance(workload, MemberFollower):
                raise UnsupportedError(
                    f"{workload.noun} cannot follow {self.name}; give it a later trial of this test"
                )
            self._workloads.append(workload)

    def receipts(self) -> list[str]:
        return self._receipts

    def revert(self) -> None:
        """Do nothing: a node that was added or removed stays so until the end of the test."""


class _Joined(_Change):
    def __init__(self, value: Join, site: Site) -> None:
        arrival = site.maintenance.arrival(
            value.host, repr(value), like=value.like, port=value.port
        )
        super().__init__(value, site, arrival, arrival.peer)
        self.description = f"the start of the new node {value.host}"
        self.own_probe = HealthProbe("new node", self._find_lack)
        # The peer may have retired by the time that this node starts.
        self._roles = {
            store: members.Role.of(store, arrival.peer)
            for store in self._stores
            if not store.stores_objects  # S3 is reached through its endpoints
        }
        self._groups = [name for name, nodes in site.groups.items() if arrival.peer in nodes]
        self._arrival = arrival
        self._newcomers: list[Newcomer] = []
        self._started_at = 0.0
        self._took_s: float | None = None
        self._evidence: set[CopyEvidence] = set()
        self._obstacle = ""

    def _concerns(self, store: Store) -> bool:
        return store in self._roles

    def apply(self) -> None:
        site, node = self._site, self._node
        self._started_at = site.clock.now()
        self._change.perform()
        site.groups = {**site.groups} | {name: [*site.groups[name], node] for name in self._groups}
        for store, role in self._roles.items():
            role.give_to(store, node)
        for workload in self._workloads:
            if newcomer := workload.admit(node):
                self._newcomers.append(newcomer)
        self._receipts.append(f"{node} has started")

    def revert_and_wait(self) -> None:
        self._arrival.await_start()

    def _find_lack(self) -> list[Problem]:
        if self._took_s is None and self._arrival.is_starting():
            return [Problem.down(self._node, "does not listen yet")]
        if failure := self._site.probe_node(self._node):
            return [Problem(ProblemKind.UNHEALTHY, failure, self._node)]
        problems = [problem for newcomer in self._newcomers for problem in newcomer.find_lack()]
        if not problems and self._took_s is None:
            self._took_s = self._site.clock.now() - self._started_at
        return problems

    def _gather_evidence(self) -> set[CopyEvidence]:
        """Return the evidence that a node which has joined holds its own replica of the data.

        It is gathered once, at the end of a trial in which the node has shown data.
        """
        if self._took_s is not None and not self._evidence:
            find = partial(find_evidence, node=self._node, arrival=self._arrival)
            try:
                self._evidence = {find(newcomer.keys) for newcomer in self._newcomers}
            except InvalidTrial as error:
                self._evidence, self._obstacle = {CopyEvidence.NONE}, error.reason
        return self._evidence

    def describe_effect(self) -> str:
        evidence = self._gather_evidence()
        if self._took_s is None or not evidence or CopyEvidence.NONE in evidence:
            return ""
        data = (
            "all data" if all(one.is_replica for one in self._newcomers) else "a share of the data"
        )
        if CopyEvidence.FILES in evidence:
            return f"{self._node} had {data} in its files by the end of the trial"
        return f"{self._node} had {data} within {format_duration(self._took_s)} of its start"

    def describe_halt(self) -> str:
        return f"{self._node} did not join"

    def quote_log(self) -> str:
        return self._site.maintenance.quote_log(self._node)

    def explain_doubt(self) -> str:
        unknown = f"nothing shows whether {self._node} has got the data"
        if not self._newcomers:
            return (
                f"{unknown}. It is described like {self._member}, "
                "which needs a driver, or a `read` that prints its own replica"
            )
        if CopyEvidence.NONE not in self._gather_evidence():
            return ""
        if self._obstacle:
            return f"{unknown}: {self._obstacle}"
        return (
            f"{unknown}. Its reads may come from another node: they depend on the network or on "
            "a shared volume, and its own volumes lack that data. "
            "Check that it keeps data, and that `read` prints its own replica"
        )


class _Retired(_Change):
    def __init__(self, value: Retire, site: Site) -> None:
        node = value.host
        if (nodes := site.single_nodes(node)) != [node]:
            raise FlipIdError(f"Retire takes one node, such as {nodes[0]!r}; pass one for each")
        super().__init__(value, site, site.maintenance.departure(node, repr(value)), node)
        self.description = f"the retirement of {node}"
        self._how_killed = ""

    def _concerns(self, store: Store) -> bool:
        return self._node in store.nodes

    def apply(self) -> None:
        site, node = self._site, self._node
        stores = list({*self._stores, *(workload.store for workload in self._workloads)})
        for store in stores:
            if (node,) in (store.path.writers, store.path.readers):
                raise UnsupportedError(
                    f"without {node}, straybit could no longer write and read {store.name}. "
                    "Describe another node, or let one join first"
                )
        self._change.perform()
        self._how_killed = site.maintenance.describe_stop(node)
        site.groups = {name: members.without(nodes, node) for name, nodes in site.groups.items()}
        for store in stores:
            members.remove(store, node)
        for workload in self._workloads:
            workload.dismiss(node)
        self._receipts.append(f"{node} has stopped for good")

    def describe_effect(self) -> str:
        return self._how_killed
