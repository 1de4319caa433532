"""The `System` through which trials drive and observe a reference cluster."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from copy import copy
from dataclasses import replace
from functools import partial

from straybit.chaos.errors import InvalidTrial, Retry, TrialFailed, UnsupportedError
from straybit.chaos.faults.faulty_balancer import faulty_balancers
from straybit.chaos.history.problems import Problem
from straybit.chaos.history.records import TESTS_OWN_PROBE
from straybit.chaos.instruments import CHECKSUM_WITH_WORKLOAD, HealthProbe
from straybit.chaos.trial.budgets import to_seconds
from straybit.chaos.trial.trials import Trials
from straybit.chaos.workload.generators import small_objects
from straybit.chaos.workload.recorder import Recorder
from straybit.chaos.workload.s3_clients import (
    CHECKSUMS,
    DEFAULT_CHECKSUM,
    S3Request,
    explain_unsent,
)
from straybit.chaos.workload.tap import not_the_tests_own
from straybit.chaos.workload.traffic import GeneratedTraffic, Traffic
from straybit.outcome import LUCK
from straybit.target import Answer, Notice, State, Step
from straybit.targets.reference.alarms import BadDigestMonitor
from straybit.targets.reference.beliefs import is_permanent, wrong_state
from straybit.targets.reference.cluster import OperatedSystem, ReferenceCluster
from straybit.targets.reference.control import ControlError, NodeSilentError
from straybit.targets.reference.inspector import find_marks, without_errors
from straybit.targets.reference.probe import find_problems, probe_steady, probe_uploads
from straybit.targets.reference.restore import RestoreError, restore
from straybit.targets.reference.service_names import service_names
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.traffic import (
    GossipTraffic,
    balancers_for,
    key_space,
    plan_customers,
)
from straybit.targets.reference.trial_logs import TrialLogs
from straybit_faults.flip import Flip, Link
from straybit_faults.receipt import Receipt
from straybit_nodes.defences import DEFENCES
from straybit_nodes.storage.digests import ALGORITHMS
from straybit_nodes.topology import CLIENT


class ClusterSystem(OperatedSystem):
    """The `System` of a reference cluster.

    `traffic` replaces the default traffic for the flipped link.
    `steady` replaces the default health probe.
    `checksum` is what the clients of the default traffic send.
    `keys` is the prefix of the keys that trials write; by default, each trial has a new one.
    An object's key determines which nodes store it.
    """

    is_own = True
    steady_s = 0.0  # a probe compares what all servers hold, so a few in a row are enough

    def __init__(
        self,
        cluster: ReferenceCluster,
        *,
        traffic: Traffic | None = None,
        checksum: str = DEFAULT_CHECKSUM,
        steady: Callable[[ReferenceCluster], Iterable[str]] | None = None,
        keys: str = "",
    ) -> None:
        self.backend = cluster
        self.slow_motion = cluster.slow_motion
        self.sent_within_s *= self.slow_motion
        self.restart_within_s *= self.slow_motion
        # Custom traffic can report checks of any name, so leave the list empty in that case.
        self.checks = () if traffic else (*DEFENCES, *LUCK, "client:checksum", "md5", *ALGORITHMS)
        self.trials = Trials(self)

        self.probe_log = cluster.probe_log
        self._cluster = cluster
        self._wires = cluster.topology.wires()
        self._custom_traffic = traffic
        self._custom_probe = steady
        self.has_tests_own_probe = steady is not None
        self._key_prefix = keys
        self.checksum = checksum

        # `prepare` replaces these for each trial.
        self._traffic = self._custom_traffic
        self._monitor: BadDigestMonitor | None = None
        self._targets_gossip = False
        self._logs = TrialLogs(cluster)
        self._first_rot = len(cluster.disks.rotten_copies)

    def with_checksum(self, checksum: str) -> ClusterSystem:
        """See InstrumentedSystem. Raises ValueError if the test has its own traffic."""
        if self._custom_traffic and checksum != DEFAULT_CHECKSUM:
            raise UnsupportedError(CHECKSUM_WITH_WORKLOAD)
        variant = copy(self)
        variant.checksum = checksum
        return variant

    def restore(self, *, batch: int, within_s: float | str) -> None:
        """See `ReferenceCluster.restore`."""
        budget_s = to_seconds(within_s) * self.slow_motion
        with self._cluster.watch_host() as host:
            try:
                restore(self._cluster, "staged", budget_s=budget_s, batch=batch)
            except RestoreError as error:
                failure = f"the restore failed at the stage {error.stages[-1].name!r}: {error}"
                if host.excuse:
                    message = f"{host.excuse}; {failure}"
                    raise InvalidTrial(message, retry=Retry.SLOWER) from None
                raise TrialFailed(failure) from None

    def health_probes(self, *, is_disrupted: bool, since: float = 0.0) -> list[HealthProbe]:
        """See InstrumentedSystem. After a disruption, paused and stopped services count, too."""
        cluster = self._cluster
        if self._custom_probe:
            return [HealthProbe.of_user(TESTS_OWN_PROBE, self.steady)]
        if not is_disrupted:
            probe = partial(find_problems, cluster, tolerate_away=True)
            return [HealthProbe("uploads and views", probe)]
        return [
            HealthProbe("views", self._check_views),
            HealthProbe("uploads", lambda: probe_uploads(cluster)),
        ]

    def _check_views(self) -> tuple[Problem, ...]:
        views = self._cluster.views()
        return (*self._cluster.find_disagreements(seen=views), *find_marks(views))

    def is_tampered_with(self) -> bool:
        """See InstrumentedSystem."""
        cluster = self._cluster
        if cluster.closed or cluster.away() or cluster.proxy.doubts() or cluster.network.doubts():
            return True
        return any(view.changed for view in without_errors(cluster.views()).values())

    def apart(self) -> ClusterSystem:
        """Return a copy for one trial, because `prepare` mutates the system."""
        return copy(self)

    def replay_command(self, flips: Sequence[Flip], budgets: Mapping[str, float]) -> str:
        """Return the command that replays these flips.

        Return "" if no command can express the test's own traffic, probe or topology.
        """
        if self._custom_traffic or self._custom_probe:
            return ""
        spec = self._cluster.spec
        settings = Settings(
            defences=spec.defences,
            backend=self._cluster.backend,
            seed=spec.seed,
            topology=spec.topology,
            budgets=dict(budgets),
            checksum=self.checksum,
        )
        return settings.replay_command(flips)

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """Set up a trial's traffic and observers. Return any reasons why it cannot begin."""
        wires = {self._wires[str(flip.link)] for flip in flips}
        targets_http = "http1" in wires
        self._targets_gossip = wires != {"http1"}
        obstacles = self._find_obstacles()
        if targets_http and not obstacles:
            obstacles = self._find_avoided_nodes()

        if flips and self._custom_traffic is None and not obstacles:
            self._traffic = self.uploads = None
            obstacles = self._plan_traffic(flips)
        if targets_http:
            self._monitor = BadDigestMonitor(self._cluster, clock=self._cluster.clock.now)
            self._monitor.ignore_past()
        self._logs = TrialLogs(self._cluster)
        self._logs.skip_past(receivers={flip.receiver for flip in flips} - {CLIENT})
        self._first_rot = len(self._cluster.disks.rotten_copies)
        return obstacles

    def add_flips(self, flips: Sequence[Flip]) -> None:
        """See InstrumentedSystem. Raises InvalidTrial if uploads fail without them."""
        if self._custom_traffic is None and (failures := self._plan_traffic(flips)):
            raise InvalidTrial(failures[0])

    def _find_obstacles(self) -> tuple[str, ...]:
        """Return the reasons why no trial can begin."""
        if self._custom_probe is None:
            return self._cluster.doubts()
        # A custom probe may miss wrong values, which would then be blamed on this trial.
        return (*self.steady(), *map(str, self._cluster.wrong()))

    def _find_avoided_nodes(self) -> tuple[str, ...]:
        """Return a line for each storage node that requests still avoid after an earlier fault."""
        lines = []
        for view in without_errors(self._cluster.views()).values():
            for node in view.suspected:
                if self._cluster.in_service(node):
                    lines.append(f"{view.name} still avoids {node}")
        return tuple(lines)

    def _plan_traffic(self, flips: Sequence[Flip]) -> tuple[str, ...]:
        """Choose the traffic for these flips, and return what went wrong without them."""
        cluster = self._cluster
        prefix = self._key_prefix or f"t{next(cluster.serials):05}"
        self.uploads = uploads = self.uploads or GeneratedTraffic(cluster.clock.now)
        in_use = cluster.endpoints()
        if faulty := [name for name in faulty_balancers(flips, cluster.topology) if name in in_use]:
            self.changes_uploads = True
            return plan_customers(
                uploads, cluster, faulty, flips=flips, name=prefix, checksum=self.checksum
            )
        if balancers := balancers_for(cluster, flips[0].link):
            space = key_space(cluster, balancers, name=prefix, checksum=self.checksum)
            uploads.generators.append(small_objects(uploads.add(space)))
        else:
            self._traffic = GossipTraffic(cluster, flips[0].link)
        return ()

    def alarms(self) -> Iterator[tuple[str, str]]:
        """Yield the name and culprit of each alarm that the trial's faults can have caused.

        Alarms about balancers come first.
        A fault on an HTTP link does not make gossip fail. A gossip alarm during such a trial
        has another cause, such as exchanges that time out after a partition has healed.
        """
        if self._monitor is not None:
            self._monitor.look()
            for alarm in self._monitor.alarms:
                yield alarm.name, alarm.culprit
        if self._targets_gossip:
            for line in self._logs.alarms():
                yield str(line.fields["defence"]), str(line.fields["culprit"])

    def why_no_alarm(self) -> str:
        """See Managed."""
        defences = []
        if self._monitor is not None:
            defences.append("bad-digest-alarm")
        if self._targets_gossip:
            defences.append("gossip-alarm")
        reasons = [self.why_blind(defence) for defence in defences]
        return " ".join(reasons) if all(reasons) else ""

    def why_blind(self, check: str) -> str:
        """Return why `check` could not detect anything in this trial, or "" if it could."""
        defences = self._cluster.defences
        if check in DEFENCES:
            return "" if check in defences else f"The defence {check} is off."

        # The remaining checks are upload checksums, which matter only in trials on HTTP links.
        if check not in CHECKSUMS or self._monitor is None:
            return ""
        if "content-checksum" not in defences:
            return "The defence content-checksum is off, so storage nodes ignore checksums."
        return "" if self._custom_traffic else explain_unsent(check, self.checksum)

    def steady(self) -> Iterable[str]:
        """Return the cluster's problems, ignoring services that a test paused or stopped."""
        if self._custom_probe:
            with not_the_tests_own():
                return list(self._custom_probe(self._cluster))
        return probe_steady(self._cluster, tolerate_away=True)

    def drive(self, link: str) -> Iterator[Answer]:
        """Send one step of traffic, and yield the answers."""
        if self.uploads is not None:
            self.uploads.step()
        if self._traffic is None:
            return
        # The trial detects unresponsive nodes by itself.
        with suppress(ControlError), not_the_tests_own():
            yield from self._traffic.step() or ()

    def reread(self) -> Iterator[Answer]:
        """Read back what a test's own traffic wrote."""
        if self._traffic is not None:
            with not_the_tests_own():
                yield from self._traffic.reread() or ()

    def read_rotten_objects(self, recorder: Recorder) -> Iterator[str]:
        """See InstrumentedSystem."""
        cluster = self._cluster
        for rotten in cluster.disks.rotten_copies[self._first_rot :]:
            for balancer in cluster.endpoints():
                s3 = cluster.keep(f"rot:{balancer}", partial(cluster.harness_client, balancer))
                through = replace(recorder, node=balancer, link=str(Link(CLIENT, balancer)))
                through.send(s3, S3Request("GET", rotten.bucket, rotten.key))
            yield rotten.digest

    def golden(self) -> State:
        """Return an empty state for each service, since `state` lists only wrong values."""
        return {name: {} for name in service_names(self._cluster.topology)}

    def state(self) -> State:
        """Return the wrong values in each service's view."""
        views = self._cluster.views()
        unresponsive = [name for name, view in views.items() if isinstance(view, NodeSilentError)]
        return wrong_state(self.golden(), self._cluster.wrong(views), silent=unresponsive)

    def is_beyond_recovery(self) -> bool:
        """See Managed."""
        return is_permanent(self._cluster.wrong(), service_names(self._cluster.topology))

    def notices(self) -> Iterable[Notice]:
        """Return the rejections and parse errors that nodes have logged since the last call."""
        return self._logs.new_notices()

    def felt(self, receipt: Receipt) -> float | None:
        """Return when the receiver read the message."""
        if self._wires.get(receipt.proxy) == "http1":
            return self._logs.when_request_was_read(receipt)
        return self._logs.when_frame_was_read(receipt)

    def came(self, link: str) -> str:
        """Return how many gossip frames of each kind were received on `link`, as text."""
        counts = self._logs.count_frames(link)
        return ", ".join(f"{count} {kind}" for kind, count in sorted(counts.items()))

    def lost(self) -> Iterable[str]:
        """Return a line for each node that could not write log lines since `prepare`."""
        return self._logs.describe_gaps()

    def aftershock(self) -> Iterator[Step]:
        """Restart every service, one after another."""
        for name in service_names(self._cluster.topology):
            self._cluster.restart(name)
            yield None
