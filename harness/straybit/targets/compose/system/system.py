"""A running compose application as the system of trials.

The application has recovered when it is healthy and the traffic passes again.

An *application* acts only when its traffic asks, and is done when that returns.
For the nodes of a cluster, see `nodes.py`.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

from typing_extensions import override

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.causes.records import Advice, Defect
from straybit.chaos.checkers.attribution import receiver_of
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.errors import TargetError, UnsupportedError
from straybit.chaos.faults.flips import toxic_of
from straybit.chaos.gaps import ALL_DATA, Gap
from straybit.chaos.history.hindrances import Hindrance
from straybit.chaos.history.problems import Problem, sentences
from straybit.chaos.history.records import TrialHistory, WriteTrace
from straybit.chaos.history.rot import RotReceipt
from straybit.chaos.instruments import HealthProbe, InstrumentedSystem, PendingUpdate
from straybit.chaos.workload.connections.store import DataWatch, UpdateWatch
from straybit.engine.experiment.runner import BASELINE_RUNS
from straybit.target import Answer, Notice, State, Step
from straybit.targets.announce import announce
from straybit.targets.compose.callers.ports import await_servers
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.dead import find_dead
from straybit.targets.compose.containers.health import ContainerHealth
from straybit.targets.compose.containers.original_access import AccessGuard
from straybit.targets.compose.disks.copy_disks import CopyDisks
from straybit.targets.compose.errors import FailingTestError
from straybit.targets.compose.evidence.changed_mounts import blame_changed_mounts
from straybit.targets.compose.evidence.check_advice import DISK_CHECK
from straybit.targets.compose.evidence.damage_memory import find_earlier_damage, remember_damage
from straybit.targets.compose.evidence.log_notices import LogNotices
from straybit.targets.compose.evidence.remedies import explain_history
from straybit.targets.compose.evidence.start_advice import explain_failed_start
from straybit.targets.compose.network.traffic import link_ends, without_port
from straybit.targets.compose.system.data import ComposeData
from straybit.targets.compose.system.host import ComposeHost
from straybit.targets.compose.system.readiness import Readiness
from straybit.targets.compose.system.traffic_answers import describe_failure
from straybit.targets.compose.system.traffic_runs import Send, TrafficRuns
from straybit.targets.compose.system.unnamed_checks import suggest_checks
from straybit_faults.attach.link_set import PORT_SEPARATOR
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt
from straybit_faults.traffic import TrafficEvent

CALL_TIMEOUT_S = 300.0
"""Time limit for a function that sends the traffic. Commands have their own, which are shorter."""
QUIET_RUNS = 2
"""How many further baseline runs must have no new complaint, after one that had some."""


@dataclass(frozen=True, kw_only=True)
class SystemSetup:
    """How a compose application was started."""

    has_own_function: bool = False
    """Whether the traffic is a function of the test, which can report the name of any check."""
    found_as: str = ""
    """The target with which a command can replay a trial, if there is one."""
    disks: CopyDisks | None = None
    """The disks of the copy, or None if the tests run on the user's own containers."""
    guard: AccessGuard | None = None
    """The guard that keeps tests from the original, if this is a copy."""
    is_temporary: bool = False
    """Whether straybit has created all containers and volumes, and removes them at the end."""
    is_only_for_disaster: bool = False
    """Whether the copy is sealed only for a `Disaster`, and not because its description asks."""


_PLAIN_SETUP = SystemSetup()


class ComposeSystem(InstrumentedSystem):
    """The system of a compose file. `send` runs its traffic once; None if it has none."""

    backend: ComposeHost
    steady_s = 0.0
    call_within_s = CALL_TIMEOUT_S
    probe_advice = "A `healthy` command in x-straybit, or the traffic, must notice the fault."
    application_replicas: Collection[str] | None = ()
    replacement_s = math.inf
    """How long it would take to start a new application, if one may replace this one.

    No repair gets longer than that.
    """
    _is_cluster = False

    def __init__(
        self, host: ComposeHost, send: Send | None, setup: SystemSetup = _PLAIN_SETUP
    ) -> None:
        self.backend = host
        self._services = host.services
        self.copy_disks = setup.disks
        self.guard = setup.guard
        self.is_temporary = setup.is_temporary
        self.is_only_for_disaster = setup.is_only_for_disaster
        self.found_as = setup.found_as
        description = host.services.description
        checks = (*description.checks, *host.services.application.model["services"])
        self.checks = () if setup.has_own_function else checks
        self.check_advice = {
            check: f"No log line matched {pattern!r}. If one should, check the service's log level."
            for check, pattern in description.checks.items()
        }
        self.accepted_gaps = description.accept_gaps
        self.has_clients: Callable[[], bool] = lambda: False
        """Returns whether the current test brings clients or traffic of its own."""
        self._has_announced_blindness = False
        self.health = ContainerHealth(host.services, host.driver_probe)
        self._readiness = Readiness(host.services, self.health, self.try_uploads)
        self._log_notices = LogNotices(host.services)
        self._has_had_flips = False
        self._events: list[TrafficEvent] = []
        self._runs = TrafficRuns(
            host.services,
            send,
            is_cluster=self._is_cluster,
            forbids_reset=lambda: self.data.forbids_reset,
        )
        self.data = ComposeData(
            host,
            run_traffic=lambda: not describe_failure(self._runs.run()),
            is_as_learned=self._runs.is_as_learned,
        )

    @property
    def is_sealed(self) -> bool:
        """Whether the system is a copy that reaches no outside host at all."""
        return self._services.copy is not None and not self._services.description.may_call

    @property
    def disks(self) -> CopyDisks:
        """The volumes of the copy. A fault must call `require_copy` first."""
        assert self.copy_disks is not None, "only a copy has disks that may be damaged"
        return self.copy_disks

    @property
    def is_spent(self) -> bool:
        """Whether the system is a copy that the next test must not use."""
        return self.copy_disks is not None and self.copy_disks.is_spent

    def require_copy(self, fault: str) -> ApplicationCopy:
        """Return the copy that the tests run on. Raises UnsupportedError if there is none."""
        if self._services.copy is None:
            raise UnsupportedError(
                f"{fault} needs a copy of the application, because it could destroy your data. "
                "Remove `copy: false` from x-straybit"
            )
        return self._services.copy

    def learn(self) -> None:
        """Send the traffic without a fault, as a baseline. Raises TargetError and BackendError."""
        self._services.require_logs(self._services.description.notices, "`notices` in x-straybit")
        began = time.monotonic()
        try:
            self._record_baseline()
        except (TargetError, BackendError):
            if limits := self.limits_reached(began):  # any other advice would mislead
                raise TargetError(f"Before any fault, {limits[0]}.") from None
            raise

    def _record_baseline(self) -> None:
        began = time.monotonic()
        if self._runs.has_traffic and self._services.description.callers and self._services.copy:
            await_servers(self._services, self._services.start_timeout_s)
        if problems := self._readiness.await_health():
            raise TargetError(
                f"The application did not work within {time.monotonic() - began:.0f} s, "
                f"without any fault: {problems[0]}"
            )
        self.backend.own_data.learn()
        states = []
        for _ in range(BASELINE_RUNS):
            states.append(self._run_baseline())
            has_complained = self._log_notices.learn()
        if has_complained:  # it may have been a late message of the start
            for _ in range(QUIET_RUNS):
                states.append(self._run_baseline())
                self._log_notices.learn(must_be_quiet=True)
        self._services.learn_state(*states[-2:])
        self.tainted_baseline = find_earlier_damage(self._services)
        self._services.forget_finished()
        self.data.learn()
        self.backend.recognise()
        self.backend.callers.learn()
        self.data.learn_application()

    def _run_baseline(self) -> dict[str, str]:
        """Run the traffic once after a reset, and return what the `state` commands print."""
        self._services.reset()
        if failure := describe_failure(self._runs.run()):
            raise FailingTestError(failure)
        state = self._services.print_state()
        self.try_uploads()
        self.backend.s3_endpoints.send_baseline(len(self._services.names))
        return state

    def try_uploads(self) -> list[Problem]:
        """Probe the known servers behind each S3 endpoint, and return the failures."""
        endpoints = self.backend.s3_endpoints
        return endpoints.probe_every_server(endpoints.automatic)

    def note_disturbance(self) -> None:
        """Forget that the traffic has passed, because a fault has begun or ended."""
        self._runs.note_disturbance()
        self._announce_if_blind()

    def _announce_if_blind(self) -> None:
        """Warn once if nothing in the description or the test could show damage.

        Only a test can tell, since its fixtures may supply what x-straybit lacks.
        """
        description = self._services.description
        has_data = description.state or description.has_store or description.own_data
        sees_damage = self._runs.has_traffic or has_data or self.has_clients()
        if not (sees_damage or self._has_announced_blindness):
            self._has_announced_blindness = True
            announce(
                "x-straybit has no `stores`, `traffic`, `state` or `s3`, and no client writes "
                "any data, so damage cannot be seen."
            )

    @override
    def announce_limits(self, flips: Sequence[Flip], *, aftershock: bool) -> None:
        self._announce_if_blind()
        host = self.backend
        for flip in flips:
            toxic = toxic_of(flip, host.links)
            if toxic.kind == "bitflip" and PORT_SEPARATOR in toxic.link:
                continue  # it is meant for one message on that port
            untouched = host.untouched(
                toxic.link, toxic.kind, direction=toxic.direction, attributes=toxic.attributes
            )
            announce(untouched)

    @override
    def describe_reaction(self, check: str, receipt: Receipt) -> str:
        if check not in self._services.description.checks or receipt.sent is None:
            return ""
        node = without_port(receiver_of(receipt))
        return self.backend.logs.describe(check, node, since=receipt.sent, event="got the message")

    @override
    def describe_reaction_to_rot(self, check: str | None, receipt: RotReceipt) -> str:
        return self.backend.logs.describe(
            check or DISK_CHECK, receipt.node, since=receipt.at, event="got the damaged file"
        )

    @override
    def suggest_checks(self, history: TrialHistory) -> Sequence[str]:
        with suppress(BackendError):  # advice must not change a verdict
            return list(suggest_checks(self.backend, history))
        return ()

    @override
    def trace_writes(self, history: TrialHistory) -> WriteTrace:
        return self.backend.writes.trace(history)

    @override
    def explain_risks(self, history: TrialHistory, risks: Sequence[Risk]) -> Iterable[Advice]:
        services = self._services
        advice: Iterable[Advice] = explain_history(
            history,
            risks,
            processes=services.processes,
            groups=services.description.groups,
            upstreams=self.backend.s3_endpoints.upstreams,
            suggest_volumes=self.backend.edits.suggest_volumes,
        )
        if (copy := services.copy) and copy.version is not copy.first_version:
            advice = blame_changed_mounts(advice, history, copy.next_up)
        return self.backend.edits.with_steps(advice, history.surveys)

    @override
    def find_update(self) -> PendingUpdate:
        copy = self.require_copy("The rehearsal of an update")
        return PendingUpdate(copy.has_update, copy.next_up.describe(), copy.next_up.gaps)

    @override
    def describe_pending_update(self) -> str:
        copy = self._services.copy
        return copy.next_up.describe() if copy and copy.next_up.changes else ""

    @override
    def find_defects(self) -> Sequence[Defect]:
        """Return the defects found apart from trials, such as a failed start on the user's data.

        A user who accepts an empty copy does not test the data, and gets no such defect.
        """
        copy = self._services.copy
        failures = copy.data_failures if copy and ALL_DATA not in self.accepted_gaps else {}
        of_start = (explain_failed_start(name, failure) for name, failure in failures.items())
        return [*of_start, *self.backend.defects]

    @override
    def find_gaps(self) -> Sequence[Gap]:
        copy = self._services.copy
        view_gaps = copy.find_view_gaps() if copy else ()
        return [*self.backend.gaps, *self.backend.callers.list_new_titles(), *view_gaps]

    @override
    def missing_logs(self, nodes: Collection[str], check: str | None = None) -> Sequence[str]:
        """Return the containers without a log that could have reported a detection.

        Any service that talks to others may verify a checksum.
        """
        missing = self._services.without_log()
        if not missing:
            return ()
        if check is not None and check not in self._services.description.checks:
            involved = {check}  # a service, or a check of a client
        else:
            involved = {service_of(without_port(node)) for node in nodes}
            involved.update(*map(link_ends, self.backend.used_links()))
        return [name for name in missing if service_of(name) in involved]

    @override
    def limits_reached(self, since: float) -> Sequence[str]:
        return self._services.limits.reached(since)

    @override
    def remember_damage(self) -> None:
        remember_damage(self._services)

    def release_disks(self) -> None:
        """End a test's faults of disks. A copy that they have damaged `is_spent` afterwards."""
        if self.copy_disks is not None:
            self.copy_disks.release()

    def await_restart(self) -> Sequence[str]:
        """Wait for nodes that were all restarted, and return what is still wrong."""
        self.note_disturbance()
        self.backend.s3_endpoints.forget_bucket()
        return self._readiness.await_restart()

    def renew(self, *, has_waited: bool = False) -> bool:
        """Start the services that have exited, reset the data, and return whether that worked.

        If the first attempt fails, also restart the services that call other services,
        unless the whole application can be replaced instead.
        If so, and a trial `has_waited` for it in vain, only a start is worth another wait.
        """
        copy = self._services.copy
        if self.is_spent or (copy and copy.has_data):  # a repair may not bring that back
            return False
        with suppress(BackendError, ProxyError):
            self.backend.links.reset()
            self._has_had_flips = False
            within_s = self.replacement_s
            attempts: list[Collection[str]] = [()]
            if within_s == math.inf:
                attempts.append(self._services.proxies.callers())
            elif has_waited and not self.health.absent():
                within_s = 0.0
            for restart in attempts:
                self._services.revive(restart, within_s=within_s)
                self.backend.s3_endpoints.forget_bucket()
                if (is_renewed := self._try_renewal(within_s)) is not None:
                    self._runs.forget()
                    return is_renewed
        return False

    def _try_renewal(self, within_s: float) -> bool | None:
        """Reset and run the traffic, and return whether the data is as in the baseline.

        Return None if a restart could help.
        """
        self._services.reset()
        if describe_failure(self._runs.run()) or not self._runs.is_as_learned():
            return None
        return True

    @override
    def add_flips(self, flips: Sequence[Flip]) -> None:
        """Record the traffic on the links of more flips, which `felt` needs."""
        self._watch_links(flips)
        self._services.restarts.close_gaps()

    def _watch_links(self, flips: Sequence[Flip]) -> None:
        for flip in flips:
            self.backend.links.observe(str(flip.link))
            self._has_had_flips = True
        # A receiver without `state` only hands a value on to the service that stores it.
        receivers = {self.backend.server(flip.receiver) for flip in flips}
        receivers.update(*(self._services.description.groups.get(name, ()) for name in receivers))
        has_own_state = not receivers.isdisjoint(self._services.baseline_states)
        self.application_replicas = None if has_own_state else ()

    @override
    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        self._watch_links(flips)
        if self._services.restarts.close_gaps():
            self._runs.require_new_run()
        if self._runs.find_evidence():
            self._services.reset()
            self._runs.run()
        doubts = list(self.steady())
        if self._runs.is_damaged():
            doubts.append("`reset` does not remove earlier damage")
        doubts += sentences(self._runs.find_evidence())
        if not (doubts or self.backend.away()):
            self.backend.callers.prepare()
            self._services.restarts.await_calm()
        self._events = []
        self._runs.begin_trial()
        return doubts

    @override
    def steady(self) -> Iterable[str]:
        failures = self.health.absent() or self.health.failures() or self._runs.try_once()
        return list(sentences(failures))

    @override
    def health_probes(self, *, is_disrupted: bool, since: float = 0.0) -> list[HealthProbe]:
        """Return the probes of the containers, their health, the traffic and the callers.

        After a disruption, the traffic runs in each round, since one run may pass by luck.
        """
        try_traffic = self._runs.try_again if is_disrupted else self._runs.try_once
        return [
            HealthProbe("containers", self.health.absent, is_symptom=False),
            HealthProbe("healthy", self.health.failures),
            # After a reset and a failed run, there is nothing to lose, and `state` may even fail.
            HealthProbe("traffic", try_traffic, overwrites=self._runs.is_complete),
            *self.backend.callers.probes(since),
        ]

    @override
    def watch_own_data(self) -> Sequence[DataWatch]:
        self._begin_trial()
        return self.backend.own_data.watch()

    @override
    def watch_update(self) -> UpdateWatch:
        self._begin_trial()
        return self.backend.own_data.watch_update()

    def _begin_trial(self) -> None:
        self.backend.writes.begin_trial()
        self.backend.hindrances.begin_trial()

    @override
    def find_dead(self, since: float) -> Sequence[str]:
        return [self.backend.node_of(name) for name in find_dead(self._services, since)]

    @override
    def find_hindrances(self, node: str, since: float) -> Sequence[Hindrance]:
        with suppress(BackendError):  # without evidence, there is no excuse
            return list(self.backend.hindrances.find(node, since))
        return ()

    @override
    def quote_log(self, node: str) -> str:
        return self.backend.logs.quote(node)

    @override
    def quote_logs_since(self, dependent: str, since: float) -> str:
        return self.backend.logs.quote_since(dependent, since)

    @override
    def drive(self, link: str) -> Iterable[Answer]:
        """Run the traffic once, and return its answers. It is the same for all links."""
        if not self._has_had_flips:
            # Before its first trial, a campaign cuts connections, which may make a service exit.
            if not self.backend.away():
                self._services.revive()
        elif self._runs.lacks_lines():
            return []
        return self._runs.reset_and_run()

    @override
    def reread(self) -> Iterable[Answer]:
        """Return the wrong answers that the traffic received during the recovery."""
        return self._runs.wrong_answers

    @override
    def golden(self) -> State:
        return self._runs.golden()

    @override
    def state(self) -> State:
        """Return the lines of `state` that differ from those of baseline runs."""
        return self._runs.read_state()

    @override
    def go_on(self) -> Iterator[Step]:
        """Ask for one reading of the state, since an application's traffic is synchronous."""
        yield None

    @override
    def notices(self) -> Iterable[Notice]:
        return self._log_notices.take()

    @override
    def came(self, link: str) -> str:
        seen = self.backend.came(link)
        if self._runs.has_traffic:
            return seen
        return f"{seen or 'none'}. To provoke the message, add `traffic` to x-straybit"

    def felt(self, receipt: Receipt) -> float | None:
        """Return when the receiver of a changed message next used or closed that connection."""
        if receipt.in_datagram:
            return receipt.felt  # the proxy watches the receiver's socket
        self._events += self.backend.new_events()
        sent_at = receipt.sent or 0.0
        on_link = [event for event in self._events if event.proxy == receipt.proxy]
        # The changed message is the last data that was sent in its direction by then.
        connection = None
        for event in on_link:
            if event.data and event.direction is receipt.direction and event.t <= sent_at:
                connection = event.connection
        for event in on_link:
            is_reply = event.connection == connection and event.direction is not receipt.direction
            if is_reply and event.t > sent_at:
                return event.t
        return None
