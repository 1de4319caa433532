"""A running compose application as the system of trials.

Theory of operation.
Baseline runs of the traffic, each after a reset, show which lines the `state` commands print.
Any other line is damage.
A missing or repeated line is damage only if the traffic passed:
otherwise, a service may simply have rejected the message and stored nothing.
During a trial, the reset is skipped if there is damage, so that the evidence is kept.
The application has recovered when it is healthy and the traffic passes again.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, suppress
from dataclasses import dataclass, field

from straybit.backends import BackendError
from straybit.experiment.runner import BASELINE_RUNS
from straybit.quoting import gate
from straybit.quoting.complaints import KnownComplaints
from straybit.target import Answer, Notice, State, Step, System
from straybit.targets.compose.errors import FailingTestError
from straybit.targets.compose.host import ComposeHost
from straybit.targets.compose.services import ComposeServices
from straybit.targets.reference.host_faults import HostFault, HostReceipt, inject_host_fault
from straybit.targets.reference.network_toxics import ListedToxic, network_toxic
from straybit.trial.errors import TargetError
from straybit_faults.client import STREAMS, ProxyError, Stream
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt
from straybit_faults.traffic import TrafficEvent

STATE_CACHE_S = 0.35
"""How long the state is cached while there is no traffic: about three times the cost of a read."""


@dataclass
class _TrafficStatus:
    """The results of the latest traffic runs."""

    is_settled: bool = True
    """False if requests from a failed run, or sent during a fault, may still be in flight."""
    is_exact: bool = False
    """Whether the state comes from exactly one run that passed."""
    has_recovered: bool = True
    """Whether the traffic has passed since the last trial or fault of a service began."""
    wrong_answers: list[Answer] = field(default_factory=list)
    """The last wrong answers during the recovery."""


class _CachedState:
    """The lines that differ from those of baseline runs, by service."""

    def __init__(self, services: ComposeServices) -> None:
        self._services = services
        self._state: State = {}
        self._read_at = 0.0

    def get(self, *, is_exact: bool) -> State:
        if time.monotonic() - self._read_at > STATE_CACHE_S:
            self._state = {
                service: self._differences(service, is_exact=is_exact)
                for service in self._services.baseline_states
            }
            self._read_at = time.monotonic()
        return self._state

    def invalidate(self) -> None:
        self._read_at = 0.0

    def _differences(self, service: str, *, is_exact: bool) -> dict[str, str] | None:
        try:
            lines = self._services.read_state(service)
        except BackendError:
            return None
        wrong = self._services.baseline_states[service].compare(lines, is_exact=is_exact)
        return {fact: gate.mask(line) for fact, line in wrong.items()}


class ComposeSystem(System):
    """The `cluster` fixture for a compose file. `send` runs the traffic once."""

    backend: ComposeHost
    steady_s = 0.0
    application_replicas = ()

    def __init__(self, host: ComposeHost, send: Callable[[], Iterable[Answer]]) -> None:
        self.backend = host
        self._services = host.services
        self._send = send
        self.checks = tuple(host.services.application.model["services"])
        self._baseline_complaints = KnownComplaints()
        self._observed_links: set[str] = set()
        self._events: list[TrafficEvent] = []
        self._state = _CachedState(host.services)
        self._status = _TrafficStatus()

    def learn(self) -> None:
        """Send the traffic without a fault, as a baseline. Raises TargetError and BackendError."""
        states = []
        for _ in range(BASELINE_RUNS):
            self._services.reset()
            if failure := describe_failure(self._run()):
                raise FailingTestError(failure)
            states.append(self._services.print_state())
            new_complaints = self._baseline_complaints.new_among(self._services.complaints())
            self._baseline_complaints.add(new_complaints)
        # If even the last run logs new errors, every flip would appear to be detected.
        if new_complaints:
            complaint = new_complaints[0]
            raise TargetError(
                f"{complaint.service} complains without any fault ({complaint.brief}). "
                "Configure its `notices` in x-straybit."
            )
        self._services.learn_state(*states[-2:])
        self._services.forget_finished()
        self.backend.recognise()

    def fault(self, fault: HostFault) -> AbstractContextManager[HostReceipt]:
        """Return a context manager that applies `Kill`, `Pause` or `Restart` to a service.

        It yields the receipt.
        """
        self._status.is_settled = False
        self._status.is_exact = False
        self._status.has_recovered = False
        return inject_host_fault(self.backend, fault)

    def toxic(
        self, kind: str, *links: str, stream: Stream = "upstream", **attributes: object
    ) -> AbstractContextManager[tuple[ListedToxic, ...]]:
        """Return a context manager that adds a toxic to links.

        For example: `toxic("latency", "web:db", latency=200)`.
        """
        return network_toxic(self.backend.proxy, kind, attributes, links, stream=stream)

    def renew(self) -> bool:
        """Start the services that have exited, reset the data, and return whether that worked.

        If the first attempt fails, also restart the services that call other services.
        """
        with suppress(BackendError, ProxyError):
            self.backend.proxy.reset()
            self._observed_links.clear()
            for restart in ((), self._services.proxies.callers()):
                self._services.revive(restart)
                self._services.reset()
                failure = describe_failure(self._run())
                if not failure and not self._is_damaged():
                    self._status.has_recovered = True
                    return True
        return False

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """See System. Also record traffic on the flipped links, which `felt` needs."""
        for link in {str(flip.link) for flip in flips} - self._observed_links:
            for stream in STREAMS.values():
                self.backend.proxy.add_toxic(
                    link, "observe", {"brief": True}, stream=stream, name=f"observe-{stream}"
                )
            self._observed_links.add(link)
        if self._services.close_gaps():
            self._status.has_recovered = False
        if self._is_damaged():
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
        all_troubles = [self._services.trouble(name) for name in self._services.names]
        troubles = [trouble for trouble in all_troubles if trouble]
        if troubles or self._status.has_recovered or self._is_damaged():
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
        # Before its first trial, a campaign cuts connections, which may make a service exit.
        if not self._observed_links:
            self._services.revive()
        is_reset = False
        if not self._is_damaged():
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

    def go_on(self) -> Iterator[Step]:
        """See System. The traffic is synchronous, so checking the state once is enough."""
        self._state.invalidate()
        yield None

    def notices(self) -> Iterable[Notice]:
        """See System. Return newly logged errors, each attributed to its service."""
        notices = []
        for complaint in self._baseline_complaints.new_among(self._services.complaints()):
            age_s = max(0.0, time.time() - complaint.at)
            notice = Notice(
                by=complaint.service,
                service=complaint.service,
                at=time.monotonic() - age_s,
                about=complaint.brief,
            )
            notices.append(notice)
        return notices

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
        # A wrong answer ends its request. After any other failure, the request may still be open.
        self._status.is_settled = all(answer.wrong for answer in answers if _has_failed(answer))
        self._state.invalidate()
        return answers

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
