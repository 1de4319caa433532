"""The class of the fixture `cluster`, which is the same for every target."""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from functools import partial

from straybit.chaos.errors import UnsupportedError
from straybit.chaos.faults.bit_rot import BitRot, check_arguments
from straybit.chaos.faults.fault import Fault, FaultLog
from straybit.chaos.faults.faulty_balancer import FaultyBalancer
from straybit.chaos.faults.host_faults import HostFault, HostReceipt, Kill, Pause
from straybit.chaos.faults.partition import Isolate, Partition
from straybit.chaos.history.records import FaultPeriod
from straybit.chaos.hosts import ClusterHosts, Machines
from straybit.chaos.instruments import HealthProbe, Tracer
from straybit.chaos.network import ClusterNetwork, NetworkToxic
from straybit.chaos.network_toxics import ListedToxic
from straybit.chaos.site import FaultDescription, FaultSite
from straybit.chaos.slow_motion import slow_down_toxic
from straybit.chaos.trial.budgets import budgets_with, find_budget, to_seconds
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import Trials
from straybit.chaos.trial.workloads import Workloads
from straybit.chaos.unjudged import UnjudgedFaults
from straybit.chaos.users_clients import users_store
from straybit.chaos.workload.own_requests import OwnRequests, S3Route
from straybit.chaos.workload.runner import MAX_WRITES
from straybit.chaos.workload.s3_clients import (
    CHECKSUMS,
    DEFAULT_CHECKSUM,
    MODES,
    S3,
    Mode,
    Reply,
    S3Request,
    checksum_name,
)
from straybit.chaos.workload.session import WorkloadClock
from straybit.chaos.workload.stores import Client, DataStore
from straybit.target import State, System
from straybit_faults.client import Stream
from straybit_faults.flip import Flip

CHECKSUM_WITH_WORKLOAD = (
    "checksum= applies only to the default traffic; in straybit_workload, pass it to cluster.s3"
)


class Cluster(ABC):
    """A running system: the model of S3, the services of a compose file, or a written target.

    Tests get it from the fixture `cluster`.
    A method raises ValueError for an unknown name, and for what its target cannot do.
    A time is a number of seconds, or text such as `"10ms"`.
    """

    slow_motion = 1
    """The factor by which the model of S3 is slowed down; always 1 for your own system.

    Times that you pass to the cluster are multiplied by it. Do the same for your own waits.
    """
    last_reply: Reply | None = None
    """The reply to the latest request of any client that `s3` has returned."""

    def __init__(
        self,
        machines: Machines,
        network: ClusterNetwork,
        *,
        groups: Mapping[str, Collection[str]],
        clock: WorkloadClock,
    ) -> None:
        self._machines = machines
        self._read_clock = clock.now
        self._network = network
        self._site = FaultSite(machines, network, groups)
        self._fault_log = FaultLog(clock, self._before_change)
        self._hosts = ClusterHosts(machines, self._fault_log, groups)
        self._workloads = Workloads(clock, self._fault_log, self.slow_motion)
        self._unjudged = UnjudgedFaults(self._fault_log, self._baseline, self._workloads)

    def _before_change(self) -> None:
        self._unjudged.begin_recording(self._trials)
        self._note_disturbance()

    def _forget_faults(self) -> None:
        self._fault_log.clear()
        self._unjudged.clear()

    # -- trials and recovery -----------------------------------------------------------------------

    def trial(
        self,
        *flips: Flip | FaultyBalancer | HostFault | FaultDescription,
        title: str = "",
        aftershock: bool = False,
        checksum: str | None = DEFAULT_CHECKSUM,
        trace: bool = False,
    ) -> Trial:
        """Return a trial of these faults, for use in a `with` block.

        A fault is a `BitFlip`, a `Toxic`, a `FaultyBalancer`, an `Isolate`, a `PacketLoss`,
        or a host fault such as `Kill`.
        `checksum` is what the trial's own S3 clients send with their uploads, as for `s3`.
        With `aftershock`, the trial ends with an ordinary event that reveals latent damage,
        such as a restart.
        With `trace`, the messages between the nodes of a compose file are recorded,
        and a wrong value that a node sends on is wrong data, even if no `state` shows it.
        """
        on_links: list[Flip] = []
        others: list[Fault] = []
        for fault in flips:
            if isinstance(fault, FaultyBalancer):
                on_links += self._flips_of(fault)
            elif isinstance(fault, BitRot):
                check_arguments(fault)
                others.append(self._bind_rot(fault))
            elif isinstance(fault, HostFault):
                others += self._hosts.bind(fault)
            elif isinstance(fault, FaultDescription):
                others.append(fault.bind(self._site))
            else:
                on_links.append(fault)
        system = self._system_for(checksum_name(checksum))
        trial = self._trials(
            *on_links,
            title=title,
            aftershock=aftershock,
            on=system,
            other_faults=others,
            fault_log=self._fault_log,
            workloads=self._workloads,
            tracer=self._tracer() if trace else None,
        )
        self._announce_limits(on_links, aftershock=aftershock)
        return trial

    def expect_recovery(
        self, *, within_s: float | str | None = None, budget: str = "recovered"
    ) -> AbstractContextManager[None]:
        """Return a context manager that times the repair in its block.

        On entry, it waits until something is wrong, and raises InvalidTrial if nothing is.
        On exit, it waits until the cluster works steadily.
        It raises TrialFailed if that took longer than `within_s`,
        which defaults to the budget called `budget`.
        If the last fault has ended before the block, the time counts from that end.
        Wrong data that stays, or a crash since the first fault, also raises TrialFailed.
        """
        budget_s = find_budget(budget, budgets_with(self._trials.budgets or {}))
        if within_s is not None:
            budget_s = to_seconds(within_s)
        return self._trials.with_blocks.track("expect_recovery", self._time_recovery(budget_s))

    @contextmanager
    def _time_recovery(self, budget_s: float) -> Iterator[None]:
        repair = self._unjudged.judged_by_repair(
            self._trials,
            self._system_for(DEFAULT_CHECKSUM),
            budget_s=budget_s * self.slow_motion,
            extra=self._repair_probes(),
        )
        self._note_disturbance()  # the test may break and repair the system by its own means
        with repair, self._hosts.timed():
            yield
            self._note_disturbance()

    # -- faults of the network ---------------------------------------------------------------------

    def partition(
        self, *links: str, within: str | None = None
    ) -> AbstractContextManager[Partition]:
        """Return a context manager that cuts the network, until its result's `heal` is called.

        The name of a service or a group, such as `eu`, cuts it off from all other services,
        in both directions. The test still reaches it.
        `within="peers"` cuts it off only from that group, so that other services reach it, too.
        `a:b` cuts only the link from `a` to `b`; each of them may be a group.
        """
        return self._trials.with_blocks.track(
            "partition", self._cut(Isolate(*links, within=within))
        )

    @contextmanager
    def _cut(self, isolate: Isolate) -> Iterator[Partition]:
        cut = isolate.bind(self._site)
        with ExitStack() as undo:
            undo.enter_context(self._fault_log.lasting(cut))
            partition = Partition(cut.cut_links, cut.count_drops, undo)
            yield partition
            partition.heal()

    def toxic(
        self, kind: str, *links: str, stream: Stream = "upstream", **attributes: object
    ) -> AbstractContextManager[tuple[ListedToxic, ...]]:
        """Return a context manager that adds a toxic to links.

        For example: `toxic("latency", "lb-1:storage-1", latency=200)`.
        """
        attributes = slow_down_toxic(kind, attributes, self.slow_motion)

        @contextmanager
        def applied() -> Iterator[tuple[ListedToxic, ...]]:
            on_network = self._network.toxic(kind, attributes, links, stream)
            toxic = NetworkToxic(kind, attributes, on_network)
            with self._fault_log.lasting(toxic):
                yield toxic.listed

        return self._trials.with_blocks.track("toxic", applied())

    # -- faults of hosts ---------------------------------------------------------------------------

    def fault(self, fault: HostFault) -> AbstractContextManager[HostReceipt]:
        """Return a context manager that applies a fault to a host, such as `Pause("gossip-3")`."""
        return self._trials.with_blocks.track("fault", self._hosts.inject(fault))

    def kill(self, name: str) -> None:
        """Kill a service immediately, as SIGKILL does, and wait until it has exited."""
        self._hosts.interrupt(Kill(name))

    def pause(self, name: str) -> None:
        """Suspend a service; its connections stay open, but it does not answer."""
        self._hosts.interrupt(Pause(name))

    def unpause(self, name: str) -> None:
        """Resume a paused service."""
        self._hosts.unpause(name)

    def restart(self, name: str) -> None:
        """Stop a service, whatever its state, and start it again with the same data."""
        self._hosts.restart(name)

    def leader(self) -> str:
        """Return the node in which the command `leader` of x-straybit succeeds.

        This waits for an election, and ignores the nodes that a fault has taken away.
        """
        raise UnsupportedError("only a compose file can say which node is the leader")

    # -- S3 ----------------------------------------------------------------------------------------

    def s3(
        self, balancer: str, mode: str = "today-default", *, checksum: str | None = DEFAULT_CHECKSUM
    ) -> S3:
        """Return a new boto3 client for a service that speaks S3.

        `checksum` is the only checksum that it sends with uploads:
        `md5`, `crc32`, `crc32c`, `sha256`, or None.
        By default, it sends what boto3 does today: a CRC32 and a signed SHA-256.
        Alternatively, `mode` can name one of the clients of the scenario `june-2008`.
        A trial judges the requests that the client sends during it, and reads their objects back.
        """
        name = checksum_name(checksum)
        if mode not in MODES:
            raise ValueError(f"unknown mode {mode!r}; pass a checksum such as checksum='md5'")
        chosen = MODES[mode] if name == DEFAULT_CHECKSUM else CHECKSUMS[name]
        client = self._connect(balancer, chosen)
        client.on_reply = self._keep_reply
        client.send = partial(self._send_own_request, balancer, chosen)
        return client

    def _send_own_request(
        self, service: str, mode: Mode, request: S3Request, send: Callable[[], Reply]
    ) -> Reply:
        requests = self._own_requests()
        requests.routes = self._s3_routes(mode)
        return requests.send(
            request,
            send,
            link=requests.routes[service].link,
            now=self._read_clock,
            may_lag=bool(self._fault_log.disruptions_since(-math.inf)),
        )

    def _keep_reply(self, reply: Reply) -> None:
        self.last_reply = reply

    @abstractmethod
    def endpoint(self, balancer: str) -> str:
        """Return the URL at which your own S3 client reaches a service through the proxy."""

    @abstractmethod
    def endpoints(self) -> dict[str, str]:
        """Return the URL of every service that speaks S3."""

    # -- only the model of S3 ----------------------------------------------------------------------

    def restore(self, *, batch: int = 2, within_s: float | str = 60.0) -> None:
        """Run the staged restore of the model of S3."""
        raise UnsupportedError(
            "only the model of S3 has a staged restore; run your own repair, "
            "such as cluster.restart(NAME), inside `with cluster.expect_recovery():`"
        )

    def take_out(self, balancer: str) -> None:
        """Stop sending uploads to a load balancer of the model of S3."""
        raise UnsupportedError(
            "only the model of S3 can take a balancer out; "
            "do that with your own tools, inside `with cluster.expect_recovery():`"
        )

    # -- what each kind of target supplies ---------------------------------------------------------

    @property
    @abstractmethod
    def _trials(self) -> Trials:
        """The trials of the current test."""

    @abstractmethod
    def _system_for(self, checksum: str) -> System:
        """Return the system for one trial, whose uploads carry `checksum`."""

    @abstractmethod
    def _baseline(self, *, is_undamaged: bool) -> State:
        """Return the state to which a repair must lead. It may be read now if `is_undamaged`."""

    @abstractmethod
    def _flips_of(self, balancer: FaultyBalancer) -> tuple[Flip, ...]:
        """Return the toxics of a faulty balancer."""

    @abstractmethod
    def _connect(self, service: str, mode: Mode) -> S3:
        """Return a new S3 client."""

    @abstractmethod
    def _s3_routes(self, mode: Mode) -> Mapping[str, S3Route]:
        """Return the route to each service that speaks S3."""

    @abstractmethod
    def _stores(self) -> Sequence[DataStore]:
        """Return the stores for the next workload."""

    def _admit(self, store: DataStore) -> None:  # noqa: B027 - optional
        """Raise TargetError if the workload cannot use a store of the user's."""

    def _tracer(self) -> Tracer:
        """Return what records the messages between the nodes."""
        raise UnsupportedError("trace=True is for the nodes of a compose file")

    def _bind_rot(self, rot: BitRot) -> Fault:
        """Return the fault for a trial. Raises FlipIdError if the cluster cannot have it."""
        return self._hosts.bind(rot)[0]

    def _restore_volumes(self) -> None:  # noqa: B027 - optional
        """Undo all bit rot in volumes."""

    def _own_requests(self) -> OwnRequests:
        """Return what the current test has sent with `s3`."""
        return self._trials.requests

    def _repair_probes(self) -> Sequence[HealthProbe]:
        """Return the probes that a repair must pass, besides those of the system."""
        return ()

    def _announce_limits(self, flips: Sequence[Flip], *, aftershock: bool) -> None:  # noqa: B027 - optional
        """Tell the user if a new trial will do less than it was asked to."""

    def _note_disturbance(self) -> None:  # noqa: B027 - optional
        """React to the beginning or the end of a fault."""


Clients = Mapping[str, Client] | Callable[[Cluster], Mapping[str, Client]]
"""The value of the fixture `straybit_clients`."""


def faults_of(cluster: Cluster) -> list[FaultPeriod]:
    """Return the faults of the current test.

    This is not a method, because an attribute of a user's system would hide it.
    """
    return list(cluster._fault_log.periods)


def restore_volumes(cluster: Cluster) -> None:
    """Put back the volumes that trials have damaged, and wait for the nodes. Raises BackendError.

    Whatever was written since the first of these trials began is gone, and no longer expected.
    """
    cluster._restore_volumes()


@contextmanager
def with_workload(
    cluster: Cluster, clients: Clients | None = None, *, max_writes: int = MAX_WRITES
) -> Iterator[None]:
    """Run a workload around each fault in the block. Raises TargetError if `clients` fail."""
    workloads = cluster._workloads
    workloads.max_writes = max_writes
    own_stores = []
    if clients is not None and max_writes:
        by_node = clients(cluster) if callable(clients) else clients
        own_stores.append(users_store(by_node, workloads.clock))
        cluster._admit(own_stores[0])
        workloads.is_replayable = False
    workloads.stores = lambda: [*cluster._stores(), *own_stores]
    try:
        yield
    finally:
        workloads.stores = tuple
        workloads.end()
