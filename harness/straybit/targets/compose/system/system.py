"""A running compose application, as trials exercise and observe it.

The application has recovered when it is healthy and the traffic passes again.

An *application* acts only when its traffic asks, and is done when that returns.
For the nodes of a cluster, see `nodes.py`.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass

from typing_extensions import override

from straybit.backends import BackendError
from straybit.chaos.faults.flips import toxic_of
from straybit.chaos.history.problems import sentences
from straybit.chaos.instruments import HealthProbe
from straybit.target import Answer, Notice, State, Step
from straybit.targets.announce import announce
from straybit.targets.compose.containers.health import ContainerHealth
from straybit.targets.compose.containers.original_access import AccessGuard
from straybit.targets.compose.disks.copy_disks import CopyDisks
from straybit.targets.compose.evidence.log_notices import LogNotices
from straybit.targets.compose.system.baseline import BaselineRuns
from straybit.targets.compose.system.data import ComposeData
from straybit.targets.compose.system.host import ComposeHost
from straybit.targets.compose.system.observed import ObservedApplication
from straybit.targets.compose.system.readiness import Readiness
from straybit.targets.compose.system.renewal import Renewal
from straybit.targets.compose.system.traffic_answers import describe_failure
from straybit.targets.compose.system.traffic_runs import Send, TrafficRuns
from straybit_faults.attach.link_set import PORT_SEPARATOR
from straybit_faults.client import ProxyError
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt
from straybit_faults.traffic import TrafficEvent

CALL_TIMEOUT_S = 300.0
"""Time limit for a function that sends the traffic. Commands have their own, which are shorter."""


@dataclass(frozen=True, kw_only=True)
class SystemSetup:
    """Facts on how a compose application was started for tests, such as whether it is a copy."""

    has_own_function: bool = False
    """Whether the traffic is a function of the test, which can report the name of any check."""
    found_as: str = ""
    """The name by which `straybit replay` can find this application, if there is one."""
    disks: CopyDisks | None = None
    """The disks of the copy, or None if the tests run on the user's own containers."""
    guard: AccessGuard | None = None
    """The guard that keeps tests from the original, if this is a copy."""
    is_temporary: bool = False
    """Whether straybit has created all containers and volumes, and removes them at the end."""
    is_only_for_disaster: bool = False
    """Whether the copy is sealed only for a `Disaster`, and not because its description asks."""


_PLAIN_SETUP = SystemSetup()


class ComposeSystem(ObservedApplication):
    """The object through which trials exercise and observe a running compose application.

    `send` runs the user's traffic once, and is None if there is no traffic.
    """

    steady_s = 0.0
    call_within_s = CALL_TIMEOUT_S
    probe_advice = "A `healthy` command in x-straybit, or the traffic, must notice the fault."
    application_replicas: Collection[str] | None = ()
    _is_cluster = False

    def __init__(
        self, host: ComposeHost, send: Send | None, setup: SystemSetup = _PLAIN_SETUP
    ) -> None:
        super().__init__(host)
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
        self._has_announced_blindness = False
        self.health = ContainerHealth(host.services, host.driver_probe)
        self._readiness = Readiness(host.services, self.health, host.try_uploads)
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
        self._baseline = BaselineRuns(
            host,
            self._runs,
            readiness=self._readiness,
            log_notices=self._log_notices,
            data=self.data,
        )
        self._renewal = Renewal(
            host,
            self._runs,
            health=self.health,
            readiness=self._readiness,
            is_cluster=self._is_cluster,
        )

    @property
    def is_sealed(self) -> bool:
        """Whether the system is a copy that reaches no outside host at all."""
        return self._services.copy is not None and not self._services.description.may_call

    @property
    def disks(self) -> CopyDisks:
        """The copy's volumes that disk faults may damage. Call `require_copy` first."""
        assert self.copy_disks is not None, "only a copy has disks that may be damaged"
        return self.copy_disks

    @property
    def is_spent(self) -> bool:
        """Whether the tests run on a copy that may be damaged, so the next test needs a new one."""
        return self.copy_disks is not None and self.copy_disks.is_spent

    def learn(self) -> None:
        """Do the baseline runs, to learn what the application does without a fault.

        Raises TargetError and BackendError.
        """
        self.tainted_baseline = self._baseline.record()

    def note_disturbance(self) -> None:
        """Record that a fault has begun or ended, so the user's `traffic` command must pass again.

        Until it does, the application does not count as recovered.
        """
        self._runs.note_disturbance()
        self._announce_if_blind()

    def _announce_if_blind(self) -> None:
        """Warn once if neither the description nor the test gives straybit a way to see damage.

        The warning is not given before a test runs, since its fixtures may supply clients or
        traffic.
        """
        description = self._services.description
        has_data = description.state or description.has_store or description.own_data
        sees_damage = self._runs.has_traffic or has_data or self.backend.test.has_clients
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

    def release_disks(self) -> None:
        """End a test's disk faults. If they have damaged the copy, no later test uses it."""
        if self.copy_disks is not None:
            self.copy_disks.release()

    def await_restart(self) -> Sequence[str]:
        """Wait until the nodes work after all were restarted; return any remaining problems."""
        self.note_disturbance()
        self.backend.s3_endpoints.forget_bucket()
        return self._readiness.await_restart()

    def renew(self, replacement_s: float = math.inf, *, has_waited: bool = False) -> bool:
        """Try to repair the application after a test; return whether it is as in the baseline.

        For the arguments, see `Renewal.run`.
        """
        copy = self._services.copy
        if self.is_spent or (copy and copy.has_data):  # a repair may not bring that back
            return False
        self._has_had_flips = False
        with suppress(BackendError, ProxyError):
            return self._renewal.run(replacement_s, has_waited=has_waited)
        return False

    @override
    def add_flips(self, flips: Sequence[Flip]) -> None:
        """Start recording the traffic on the links of bit flips that are added to a running trial.

        The recording shows when a receiver gets the corrupted message.
        """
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
        """Return the probes that tell whether the application works.

        They cover the containers, their health checks, the user's traffic and the callers. After a
        disruptive fault, the traffic runs in each round of probes, since one run may pass by luck.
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
    def drive(self, link: str) -> Iterable[Answer]:
        """Run the user's `traffic` command once, so that a flip has messages to corrupt.

        Return the command's results. It is the same command for any `link`.
        """
        if not self._has_had_flips:
            # Before its first trial, a campaign cuts connections, which may make a service exit.
            if not self.backend.away():
                self._services.revive()
        elif self._runs.lacks_lines():
            return []
        return self._runs.reset_and_run()

    @override
    def reread(self) -> Iterable[Answer]:
        """Return the wrong replies that the user's `traffic` command got during the recovery."""
        return self._runs.wrong_answers

    @override
    def golden(self) -> State:
        return self._runs.golden()

    @override
    def state(self) -> State:
        """Run the user's `state` commands, and return the lines that differ from baseline runs."""
        return self._runs.read_state()

    @override
    def go_on(self) -> Iterator[Step]:
        """Yield once, which makes a trial check the application's data for damage a single time.

        One check is enough, since the user's `traffic` command only returns when its work is done.
        """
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
        """Return the time at which a flipped message's receiver next replied or disconnected.

        That is taken as the sign that it has processed the message. Return None if it has done
        neither.
        """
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
