"""A running compose application as the system of trials.

Theory of operation.
Baseline runs of the traffic, each after a reset, show which lines the `state` commands print.
Any other line is damage.
A missing or repeated line is damage only if the traffic passed:
otherwise, a service may simply have rejected the message and stored nothing.
During a trial, the reset is skipped if there is damage, so that the evidence is kept.
The application has recovered when it is healthy and the traffic passes again.

An *application* acts only when its traffic asks, and is done when that returns.
The nodes of a *cluster* also talk by themselves, so trials wait longer for messages and damage.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.experiment.runner import BASELINE_RUNS
from straybit.target import Answer, Late, Notice, State, Step, System
from straybit.targets.announce import announce
from straybit.targets.compose.cached_state import STATE_CACHE_S, CachedState
from straybit.targets.compose.errors import FailingTestError
from straybit.targets.compose.health import ContainerHealth
from straybit.targets.compose.host import ComposeHost
from straybit.targets.compose.log_notices import LogNotices
from straybit.trial.errors import TargetError
from straybit.trial.steady import await_no_problems
from straybit_faults.client import STREAMS, ProxyError
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt
from straybit_faults.traffic import TrafficEvent

START_TIMEOUT_S = 60.0
"""How long nodes may take to become healthy, at the start and between tests."""
SILENT_WAIT_S = 10.0
"""After this part of that time, the user is told what is missing."""
START_POLL_S = 0.3
OWN_PACE_S = 30.0
"""How long a trial waits for a message that the nodes of a cluster send by themselves."""
TRAFFIC_INTERVAL_S = 0.5
"""The pause between runs of a cluster's traffic in a trial.

Nodes pass a value on after the command has ended, and the next run could overwrite a wrong one.
"""
BASELINE_UPLOADS = 4
"""Number of uploads in each baseline run, so that a balancer uses all its servers."""


@dataclass
class _TrafficStatus:
    """The results of the latest traffic runs."""

    is_settled: bool = True
    """False if requests from a failed run, or sent during a fault, may still be in flight."""
    is_exact: bool = False
    """Whether the state comes from exactly one run that passed."""
    has_recovered: bool = True
    """Whether the traffic has passed since the last trial or fault of a service began."""
    was_disturbed: bool = False
    """Whether a fault other than a flip may have left a node behind."""
    wrong_answers: list[Answer] = field(default_factory=list)
    """The last wrong answers during the recovery."""


class ComposeSystem(System):
    """The system of a compose file. `send` runs its traffic once; None if it has none."""

    backend: ComposeHost
    steady_s = 0.0
    application_replicas: Collection[str] | None = ()

    def __init__(self, host: ComposeHost, send: Callable[[], Iterable[Answer]] | None) -> None:
        self.backend = host
        self._services = host.services
        self._send = send or list
        hints = host.services.hints
        self.checks = (*hints.checks, *host.services.application.model["services"])
        self.check_advice = {
            check: f"No log line matched {pattern!r}. If one should, check the service's log level."
            for check, pattern in hints.checks.items()
        }
        self._has_traffic = send is not None
        self._is_cluster = hints.describes_cluster or not self._has_traffic
        if self._is_cluster:
            self.sent_within_s = OWN_PACE_S
        self.health = ContainerHealth(host.services)
        self._log_notices = LogNotices(host.services)
        self._observed_links: set[str] = set()
        self._events: list[TrafficEvent] = []
        self._state = CachedState(host.services)
        self._status = _TrafficStatus()
        self._last_run_at = 0.0
        self._sending = threading.Lock()
        """Held from a reset to the end of its traffic, since the state may differ in between."""

    def learn(self) -> None:
        """Send the traffic without a fault, as a baseline. Raises TargetError and BackendError."""
        if problems := self._await_health():
            raise TargetError(
                f"The application did not work within {START_TIMEOUT_S:g} s, "
                f"without any fault: {problems[0]}"
            )
        states = []
        for run in range(1, BASELINE_RUNS + 1):
            began = time.monotonic()
            self._services.reset()
            if failure := describe_failure(self._run()):
                raise FailingTestError(failure)
            states.append(self._services.print_state())
            self.first_probe_s = time.monotonic() - began
            for _ in range(BASELINE_UPLOADS):
                self.try_uploads()
            self._log_notices.learn(is_last_run=run == BASELINE_RUNS)
        self._services.learn_state(*states[-2:])
        for service, baseline in self._services.baseline_states.items():
            if self._is_cluster and not baseline.lines:
                raise TargetError(
                    f"`state` prints nothing in {service}, so a wrong value could not show. "
                    "Let it print what the node holds."
                )
        self._services.forget_finished()
        self.backend.recognise()

    def _await_health(self) -> tuple[str, ...]:
        """Wait until all nodes are healthy and take uploads. Return what is still wrong."""

        def probe() -> list[str]:
            return self.try_uploads() or self.health.failures()

        problems = await_no_problems(probe, LIVE, SILENT_WAIT_S, every_s=START_POLL_S)
        if not problems:
            return ()
        announce(f"Waiting for the application: {problems[0]}")
        return await_no_problems(probe, LIVE, START_TIMEOUT_S - SILENT_WAIT_S, every_s=START_POLL_S)

    def try_uploads(self) -> list[str]:
        """Upload and read one object through each S3 endpoint, and return the failures."""
        endpoints = self.backend.s3_endpoints
        return endpoints.probe(endpoints.automatic)

    def note_disturbance(self) -> None:
        """Forget that the traffic has passed, because a fault has begun or ended."""
        self._status.is_settled = False
        self._status.is_exact = False
        self._status.was_disturbed = True
        self._status.has_recovered = False
        self._state.invalidate()

    def try_traffic(self) -> list[str]:
        """Run the traffic once, and return its failure, if any."""
        failure = describe_failure(self.drive(""))
        return [failure] if failure else []

    def renew(self) -> bool:
        """Start the services that have exited, reset the data, and return whether that worked.

        If the first attempt fails, also restart the services that call other services.
        """
        with suppress(BackendError, ProxyError):
            self.backend.proxy.reset()
            self._observed_links.clear()
            for restart in ((), self._services.proxies.callers()):
                self._services.revive(restart)
                self.backend.s3_endpoints.forget_bucket()
                if self._is_cluster and self._await_health():
                    continue
                self._services.reset()
                failure = describe_failure(self._run())
                if not failure and not self._is_damaged():
                    self._status.has_recovered = True
                    return True
                if self._is_cluster and not failure:
                    # A node that restarts would only get the wrong value back from its peers.
                    announce("An earlier test has left wrong values, and no `reset` removes them.")
                    break
        return False

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """See System. Also record traffic on the flipped links, which `felt` needs."""
        for link in {str(flip.link) for flip in flips} - self._observed_links:
            for stream in STREAMS.values():
                self.backend.proxy.add_toxic(
                    link, "observe", {"brief": True}, stream=stream, name=f"observe-{stream}"
                )
            self._observed_links.add(link)
        # A receiver without `state` only hands a value on to the service that stores it.
        receivers = {self.backend.server(flip.receiver) for flip in flips}
        has_own_state = not receivers.isdisjoint(self._services.baseline_states)
        self.application_replicas = None if has_own_state else ()
        if self._services.close_gaps():
            self._status.has_recovered = False
        if self._may_hold_evidence():
            self._services.reset()
            self._run()
        doubts = list(self.steady())
        if self._is_damaged():
            doubts.append("`reset` does not remove earlier damage")
        self._events = []
        self._status = _TrafficStatus(is_settled=self._status.is_settled, has_recovered=False)
        return doubts

    def steady(self) -> Iterable[str]:
        """See System."""
        troubles = self.health.absent() or self.health.failures()
        if troubles or self._status.has_recovered or self._may_hold_evidence():
            return troubles
        was_settled = self._status.is_settled
        answers = self.drive("")
        wrong_answers = [answer for answer in answers if answer.wrong]
        # After an unfinished run, a wrong answer may be that run's late result.
        if wrong_answers and was_settled:
            self._status.wrong_answers = wrong_answers
        failure = describe_failure(answers)
        self._status.has_recovered = not failure
        return [failure] if failure else []

    def drive(self, link: str) -> Iterable[Answer]:
        """See System. The traffic is the same for all links."""
        is_too_soon = time.monotonic() - self._last_run_at < TRAFFIC_INTERVAL_S
        if link and self._is_cluster and is_too_soon:
            return []
        # Before its first trial, a campaign cuts connections, which may make a service exit.
        if link and not self._observed_links and not self.backend.away():
            self._services.revive()
        with self._sending:
            return self._reset_and_run()

    def _reset_and_run(self) -> list[Answer]:
        is_reset = False
        if not self._services.hints.reset:
            is_reset = self._status.is_settled and not self._status.was_disturbed
        elif not self._is_damaged():
            with suppress(BackendError):  # the fault may have stopped that service
                self._services.reset()
                is_reset = self._status.is_settled
        answers = self._run()
        self._status.is_exact = is_reset and not describe_failure(answers)
        return answers

    def reread(self) -> Iterable[Answer]:
        """See System. Return the wrong answers that the traffic received during recovery."""
        return self._status.wrong_answers

    def golden(self) -> State:
        """See System."""
        return {service: {} for service in self._services.baseline_states}

    def state(self) -> State:
        """See System. Return the lines that differ from those of baseline runs."""
        return self._state.get(is_exact=self._status.is_exact)

    @contextmanager
    def sampling_in_background(self, keep: Callable[[State], None]) -> Iterator[None]:
        """See Managed. The nodes of a cluster may overwrite a wrong value at any time."""
        has_ended = threading.Event()

        def sample() -> None:
            while self._is_cluster and not has_ended.wait(STATE_CACHE_S):
                with self._sending:
                    state = self._state.read(is_exact=False) if self._state.is_stale else {}
                # Nodes rightly see a peer differently while it is down.
                if any(state.values()) and not self._status.was_disturbed:
                    keep(state)

        thread = threading.Thread(target=sample, name="straybit-state", daemon=True)
        thread.start()
        try:
            yield
        finally:
            has_ended.set()
            thread.join()

    def go_on(self) -> Iterator[Step]:
        """See System. An application's traffic is synchronous, so one look is enough for it."""
        self._state.invalidate()
        yield None
        if self._is_cluster:
            yield from super().go_on()

    def notices(self) -> Iterable[Notice]:
        """See System."""
        return self._log_notices.take()

    def came(self, link: str) -> str:
        """See System."""
        seen = self.backend.came(link)
        if self._has_traffic:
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

    def _run(self) -> list[Answer]:
        answers = list(self._send())
        self._last_run_at = time.monotonic()
        # A wrong answer ends its request. After any other failure, the request may still be open.
        self._status.is_settled = all(answer.wrong for answer in answers if _has_failed(answer))
        self._state.invalidate()
        return answers

    def _may_hold_evidence(self) -> bool:
        """Return whether the traffic could overwrite damage.

        A node's `state` may fail, or lack a line, just because a value is wrong.
        """
        if self._is_damaged():
            return True
        if not self._is_cluster or self._services.hints.reset or self._status.was_disturbed:
            return False
        return any(isinstance(facts, Late | None) for facts in self.state().values())

    def _is_damaged(self) -> bool:
        return any(self.state().values())


def _has_failed(answer: Answer) -> bool:
    return bool(answer.wrong or answer.noticed_by or answer.lost or answer.hung)


def describe_failure(answers: Iterable[Answer]) -> str:
    """Describe the first failure in a traffic run. Return "" if the run passed."""
    for answer in answers:
        if _has_failed(answer):
            return f"{answer.request} {answer.wrong or 'failed'}".strip()
    return ""
