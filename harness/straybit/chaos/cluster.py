"""The class of the fixture `cluster`, which is the same for every target."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager
from typing import Any, overload

from straybit.backends import BackendError
from straybit.chaos.by_hand import ManualFaults
from straybit.chaos.errors import CommandError, UnsupportedError
from straybit.chaos.faults.fault import FaultLog
from straybit.chaos.faults.host_faults import Kill, Pause
from straybit.chaos.faults.partition import Isolate, Partition
from straybit.chaos.faults.plan import Step, bind, bind_plan
from straybit.chaos.history.records import CommandPeriod, FaultPeriod
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.network import NetworkToxic
from straybit.chaos.network_toxics import ListedToxic
from straybit.chaos.site import FaultValue, Site
from straybit.chaos.slow_motion import slow_down_toxic
from straybit.chaos.storm.trial import StormTrial
from straybit.chaos.storm.value import Storm
from straybit.chaos.trial.acceptance import parse_risks
from straybit.chaos.trial.budgets import budgets_with, find_budget, to_seconds
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import Trials
from straybit.chaos.trial.workloads import Workloads
from straybit.chaos.unjudged import UnjudgedFaults
from straybit.chaos.update_rehearsal import UpdateRehearsal
from straybit.chaos.users_clients import UsersStores
from straybit.chaos.workload.catalog import WorkloadChoice
from straybit.chaos.workload.connections.client import Client
from straybit.chaos.workload.protocol import MAX_WRITES
from straybit.chaos.workload.s3_clients import (
    CHECKSUMS,
    DEFAULT_CHECKSUM,
    MODES,
    S3,
    Reply,
    S3Request,
    checksum_name,
)
from straybit.chaos.workload.tap import ClientTap
from straybit.environment import seed_of
from straybit_faults.client import Stream
from straybit_faults.flip import Flip

EXEC_TIMEOUT_S = 60.0


class Cluster:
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

    def __init__(self, site: Site) -> None:
        self._site = site
        self._fault_log = FaultLog(site.clock, self._before_change)
        self._fault_log.start_rank = site.start_rank
        self._by_hand = ManualFaults(site, self._fault_log)
        self._workloads = Workloads(site.clock, self._fault_log, self.slow_motion)
        self._workloads.check_last = site.check_replacements
        self._unjudged = UnjudgedFaults(self._fault_log, self._workloads)

    @property
    def _judged_system(self) -> InstrumentedSystem:
        assert self._site.system is not None, "straybit has started the system"
        return self._site.system

    @property
    def _trials(self) -> Trials:
        trials = self._judged_system.trials
        assert isinstance(trials, Trials), "straybit has started the system"
        return trials

    def _before_change(self) -> None:
        if (system := self._site.system) is not None:
            self._trials.late_harm.forget()
            self._unjudged.begin_recording(self._trials, system)
            system.note_disturbance()

    # -- trials and recovery -----------------------------------------------------------------------

    @overload
    def trial(  # type: ignore[overload-overlap]  # a storm has `bind` only to refuse it
        self,
        storm: Storm,
        /,
        *,
        title: str = ...,
        checksum: str | None = ...,
        trace: bool = ...,
        workload: WorkloadChoice = ...,
    ) -> StormTrial: ...

    @overload
    def trial(
        self,
        *flips: Flip | FaultValue | Step,
        title: str = ...,
        aftershock: bool = ...,
        checksum: str | None = ...,
        trace: bool = ...,
        workload: WorkloadChoice = ...,
    ) -> Trial: ...

    def trial(
        self,
        *flips: Flip | FaultValue | Step,
        title: str = "",
        aftershock: bool = False,
        checksum: str | None = DEFAULT_CHECKSUM,
        trace: bool = False,
        workload: WorkloadChoice = None,
    ) -> Trial | StormTrial:
        """Return a trial of these faults, for use in a `with` block.

        A fault is a `BitFlip`, a `Toxic`, a `FaultyBalancer`, an `Isolate`, a `PacketLoss`,
        or a host fault such as `Kill`. A `Step` gives one of them its own beginning and end.
        A `Storm` comes alone, and gives a `StormTrial`.
        Without any fault, the trial only runs the workload, and judges its data.
        `checksum` is what the trial's own S3 clients send with their uploads, as for `s3`.
        With `aftershock`, the trial ends with an ordinary event that reveals latent damage,
        such as a restart.
        With `trace`, the messages between the nodes of a compose file are recorded,
        and a wrong value that a node sends on is wrong data, even if no `state` shows it.
        With `workload="mixed"`, several clients also overwrite, read and delete a few hot keys.
        With `workload="transactions"`, they run transactions, whose isolation is checked.
        With `workload=["mixed", "transactions"]`, they do both.
        """
        if len(flips) == 1 and isinstance(flips[0], Storm):
            self._workloads.require(workload)
            if aftershock:
                raise UnsupportedError("a storm has no aftershock; its own kills restart the nodes")
            storm = self._storm(
                flips[0], title=title, checksum=checksum, trace=trace, workload=workload
            )
            if workload is None:
                storm.record.left_out |= self._workloads.leave_out_unsuited()
            return storm
        plan = bind_plan(flips, self._site)
        self._workloads.require(workload)
        if trace and self._site.tracer is None:
            raise UnsupportedError("trace=True is for the nodes of a compose file")
        trial = self._trials(
            title=title,
            aftershock=aftershock,
            on=self._judged_system.with_checksum(checksum_name(checksum)),
            plan=plan,
            fault_log=self._fault_log,
            workloads=self._workloads,
            tracer=self._site.tracer if trace else None,
            workload=workload,
        )
        self._judged_system.announce_limits(trial.flips, aftershock=aftershock)
        return trial

    def _storm(
        self,
        storm: Storm,
        *,
        title: str,
        checksum: str | None,
        trace: bool,
        workload: WorkloadChoice,
    ) -> StormTrial:
        def new_trial(steps: Sequence[Step], round_title: str) -> Trial:
            return Cluster.trial(
                self,
                *steps,
                title=", ".join(filter(None, [title, round_title])),
                checksum=checksum,
                trace=trace,
                workload=workload or self._workloads.widest,
            )

        options = "" if checksum == DEFAULT_CHECKSUM else f", checksum={checksum!r}"
        if workload not in (None, self._workloads.widest):
            options += f", workload={json.dumps(workload)}"
        return StormTrial(
            storm,
            self._site,
            trials=self._trials,
            workloads=self._workloads,
            new_trial=new_trial,
            options=f"{options}, trace=True" if trace else options,
        )

    def rehearse_update(self, *, kill_migration: bool = False, must_go_back: bool = False) -> None:
        """Run the next `docker compose up` on a copy, and check that it keeps all data.

        If that would change no container, the test passes, and says so.
        Afterwards, the old images start on the updated data, and the result says whether they work.
        That only fails the test with `must_go_back`.
        With `kill_migration`, the migration is killed after some of its statements or commits,
        and the next `up` must finish it. The old images then only start with `must_go_back`.
        Raises TrialFailed, or InvalidTrial if the trial cannot tell.
        """
        rehearsal = UpdateRehearsal(
            system=self._judged_system, trials=self._trials, new_trial=self.trial
        )
        rehearsal.run(kill_migration=kill_migration, must_go_back=must_go_back)

    def accept_risk(self, risk: str, *others: str) -> None:
        """Let this test end as XFAIL, instead of failing, if it sees only these kinds of harm.

        The kinds are `lost writes`, `lost old data`, `wrong data`, `spread`, `crash`,
        `no failover`, `late recovery` and `no recovery`. A failure names those that it had.
        The test still ends at its first failure, and passes without one.
        """
        self._trials.accepted.update(parse_risks([risk, *others]))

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
        system = self._judged_system
        repair = self._unjudged.judged_by_repair(
            self._trials, system, budget_s=budget_s * self.slow_motion
        )
        system.note_disturbance()  # the test may break and repair the system by its own means
        with repair, self._by_hand.timed():
            yield
            self._fault_log.end_superseded()
            system.note_disturbance()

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
            on_network = self._site.network.toxic(kind, attributes, links, stream)
            toxic = NetworkToxic(kind, attributes, on_network)
            with self._fault_log.lasting(toxic):
                yield toxic.listed

        return self._trials.with_blocks.track("toxic", applied())

    # -- any fault, and hosts ----------------------------------------------------------------------

    def fault(self, fault: FaultValue | Flip) -> AbstractContextManager[Any]:
        """Return a context manager that applies any fault, such as `Pause("gossip-3")`.

        It yields the `HostReceipt` of a fault of a host, and otherwise None.
        In a trial, this is one more step, with its own symptom and its own recovery.
        Elsewhere, a fault of messages or files gets a trial of its own, which sends the traffic.
        Raises InvalidTrial at the end if the fault has not reached the system.
        """
        return self._trials.with_blocks.track("fault", self._lasting(fault))

    @contextmanager
    def _lasting(self, value: FaultValue | Flip) -> Iterator[object]:
        faults = bind(value, self._site)
        trial = self._trials.running
        applied: AbstractContextManager[object]
        if not any(fault.needs_trial for fault in faults):
            applied = self._by_hand.lasting(faults)
        elif trial is None:
            applied = Cluster.trial(self, value)  # a user's system may have its own `trial`
        else:
            applied = trial._with_faults(faults)
        receipts = self._site.receipts
        earlier = len(receipts)
        with applied:
            yield receipts[-1] if len(receipts) > earlier else None
            if trial is not None:
                trial._look_for_symptoms(faults)

    def kill(self, name: str) -> None:
        """Kill a service immediately, as SIGKILL does, and wait until it has exited."""
        self._by_hand.begin(Kill(name))

    def pause(self, name: str) -> None:
        """Suspend a service; its connections stay open, but it does not answer."""
        self._by_hand.begin(Pause(name))

    def unpause(self, name: str) -> None:
        """Resume a paused service."""
        self._by_hand.unpause(name)

    def restart(self, name: str) -> None:
        """Stop a service, whatever its state, and start it again with the same data."""
        self._by_hand.restart(name)

    def missing_permission(self, *nodes: str | FaultValue) -> str | None:
        """Return why faults of disks are refused, as with `copy: false`, or None on a copy."""
        return self._site.disks.missing_permission()

    def missing_writes(self, service: str) -> str:
        """Return why no write through the application would meet a full disk of a service; or "".

        Pass this to `pytest.skip`. Raises FlipIdError if there is no such service.
        """
        self._site.members(service)
        return self._site.disks.why_unwritten(service)

    def leader(self, store: str | None = None) -> str:
        """Return the node that leads, as its driver or the command `leader` of x-straybit says.

        `store` is the name of a store or a group. The default is the first store with a leader.
        This waits for an election, and ignores the nodes that a fault has taken away.
        """
        among = None if store is None else self._site.single_nodes(store)
        self._site.require_described(among or ())
        return self._site.leader(among, cut_off=self._fault_log.cut_off())

    def follower(self, store: str | None = None) -> str:
        """Return a node with data that does not lead. Otherwise, this is like `leader`."""
        among = None if store is None else self._site.single_nodes(store)
        self._site.require_described(among or ())
        return self._site.follower(among, cut_off=self._fault_log.cut_off())

    def address(self, node: str, port: int) -> tuple[str, int]:
        """Return a host and a port on this machine that lead to a TCP port of a container.

        That port need not be published. The address holds for the whole run, across restarts.
        """
        if not isinstance(port, int) or not 0 < port < 2**16:
            raise ValueError(f"{port!r} is no number of a port")
        return self._site.commands.address(node, port)

    def exec(
        self, node: str, command: str | Sequence[str], *, within_s: float | str = EXEC_TIMEOUT_S
    ) -> str:
        """Run a command in a container, and return its standard output and standard error.

        `command` is a script for `sh`, or a list of a program and its arguments.
        The timeline shows when it ran, but not its text, which may contain a password.
        Raises CommandError if it fails, or takes longer than `within_s` seconds.
        """
        timeout_s = to_seconds(within_s)
        trials = self._trials
        trials.late_harm.forget()
        began = self._site.clock.now()
        try:
            return self._site.commands.run(node, command, timeout_s)
        except BackendError as error:
            raise CommandError(str(error)) from None
        finally:
            trials.commands.append(CommandPeriod(node, began, self._site.clock.now()))
            self._fault_log.last_command_at = trials.commands[-1].ended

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
        self._site.s3.endpoint(balancer)  # validates the name
        routes = self._site.s3.routes(chosen)

        def send_through_tap(request: S3Request, send: Callable[[], Reply]) -> Reply:
            if self._site.system is None:
                return send()
            tap = self._trials.requests
            tap.routes = routes
            return tap.send(balancer, request, send)

        client = routes[balancer].connect()
        client.on_reply = self._keep_reply
        client.send = send_through_tap
        return client

    def _keep_reply(self, reply: Reply) -> None:
        self.last_reply = reply

    def endpoint(self, balancer: str) -> str:
        """Return the URL at which your own S3 client reaches a service through the proxy."""
        return self._site.s3.endpoint(balancer)

    def endpoints(self) -> dict[str, str]:
        """Return the URL of every service that speaks S3."""
        return self._site.s3.endpoints()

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


Clients = Mapping[str, Client] | Callable[[Cluster], Mapping[str, Client]]
"""The value of the fixture `straybit_clients`."""


def faults_of(cluster: Cluster) -> list[FaultPeriod]:
    """Return a record of each fault that the current test has applied to a cluster.

    This is not a method of `Cluster`, where an attribute of a user's system would hide it.
    """
    return list(cluster._fault_log.periods)


def keep_data(cluster: Cluster) -> None:
    """Stop straybit from deleting the test data that it wrote to the stores when the run ends."""
    cluster._site.keep_data()


def release_disks(cluster: Cluster) -> None:
    """End the disk faults that a test has applied to a cluster. Raises BackendError.

    A damaged copy is about to be replaced, so its data and health are no longer checked.
    """
    disks = cluster._site.disks
    if disks.is_damaged:
        cluster._workloads.end()
        cluster._trials.requests = ClientTap(cluster._site.clock.now)
        cluster._trials.late_harm.forget()
        cluster._site.retire_topics()
    disks.release()


def writes_through_application(cluster: Cluster) -> bool:
    """Return whether the current test writes data through the application, as a user would."""
    return any(store.backlog is not None for store in cluster._workloads.stores_in_use)


@contextmanager
def with_workload(
    cluster: Cluster,
    clients: Clients | None = None,
    *,
    max_writes: int = MAX_WRITES,
    is_test: bool = True,
) -> Iterator[None]:
    """Enable straybit's own writes and reads around every fault applied in a `with` block.

    Raises TargetError if the user's `clients` do not work.
    A loss of data before any fault is a failure if `is_test`; otherwise, there is no verdict.
    """
    workloads = cluster._workloads
    workloads.max_writes = max_writes
    workloads.fails_on_early_loss = is_test
    if (system := cluster._site.system) is not None:
        workloads.dice.seed(seed_of(system.backend))
    with ExitStack() as stack:
        stores = cluster._site.stores
        if clients is not None and max_writes:
            by_node = clients(cluster) if callable(clients) else clients
            own = stack.enter_context(closing(UsersStores(by_node, cluster._site)))
            own.open()
            stores = own.all
            workloads.is_replayable = False
        workloads.stores = stores
        try:
            yield
            cluster._fault_log.end_superseded()
            workloads.check_and_end()
        finally:
            workloads.stores = tuple
            workloads.end()
            cluster._site.retire_topics()
