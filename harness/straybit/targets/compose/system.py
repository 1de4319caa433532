"""A running compose application as the system of trials.

Theory of operation.
Unharmed runs of the traffic, each after a reset, show which lines the `state` commands print.
Any other line is damage.
A missing or repeated line is damage only if the traffic passed:
a service that refuses a message stores nothing.
Within a trial, no reset erases damage.
The application has recovered when it is healthy and the traffic passes again.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import AbstractContextManager, suppress

from straybit.backends import BackendError
from straybit.experiment.runner import BASELINE_RUNS
from straybit.target import Answer, Notice, State, Step, System
from straybit.targets.compose.host import ComposeHost
from straybit.targets.reference.host_faults import HostFault, HostReceipt, inject_host_fault
from straybit.targets.reference.network_toxics import Shown, network_toxic
from straybit.trial.errors import TargetError
from straybit_faults.client import STREAMS, ProxyError, Stream
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt
from straybit_faults.traffic import TrafficEvent

FRESH_S = 0.35
"""How long the state is not read again without traffic:
a command in a container takes a third of that.
"""


class ComposeSystem(System):
    """What the fixture `cluster` is for a compose file. `send` uses the application once."""

    backend: ComposeHost
    steady_s = 0.0
    application_replicas = ()

    def __init__(self, host: ComposeHost, send: Callable[[], Iterable[Answer]]) -> None:
        self.backend = host
        self._services = host.services
        self._send = send
        self.checks = tuple(host.services.application.model["services"])
        self._normal: set[tuple[str, str]] = set()
        self._observed: set[str] = set()
        self._passages: list[TrafficEvent] = []
        self._state: State = {}
        self._read_at = 0.0
        self._is_settled = True
        """Whether nothing can still arrive from a run that failed,
        or from what a test sent during a fault.
        """
        self._wrong: list[Answer] = []
        """The last wrong answers during the recovery."""
        self._is_exact = False
        """Whether the state comes from exactly one run that passed."""
        self._has_recovered = True
        """Whether the traffic has passed since the last trial or fault of a service began."""

    def learn(self) -> None:
        """Send the traffic without a fault, to see what is normal.

        Raises TargetError and BackendError.
        """
        states = []
        for _ in range(BASELINE_RUNS):
            self._services.reset()
            if failure := _failure_in(self._run()):
                raise TargetError(f"without any fault, {failure}; make it pass every time")
            states.append(self._services.print_state())
            new = [said for said in self._services.complaints() if said.kind not in self._normal]
            self._normal |= {said.kind for said in new}
        for said in new:
            raise TargetError(
                f"{said.service} complains without any fault ({said.brief}); "
                "give it `notices` in x-straybit"
            )
        self._services.learn_state(*states[-2:])
        self._services.forget_finished()
        self.backend.recognise()

    def fault(self, fault: HostFault) -> AbstractContextManager[HostReceipt]:
        """Return a context manager that applies `Kill`, `Pause` or `Restart` to a service,
        and yields the receipt.
        """
        self._is_settled = self._is_exact = self._has_recovered = False
        return inject_host_fault(self.backend, fault)

    def toxic(
        self, kind: str, *links: str, stream: Stream = "upstream", **attributes: object
    ) -> AbstractContextManager[tuple[Shown, ...]]:
        """Return a context manager that adds a toxic to links:
        `toxic("latency", "web:db", latency=200)`.
        """
        return network_toxic(self.backend.proxy, kind, attributes, links, stream=stream)

    def renew(self) -> bool:
        """Start what has ended and reset the data.

        If that does not help, restart the services that call others.
        """
        with suppress(BackendError, ProxyError):
            self.backend.proxy.reset()
            self._observed.clear()
            for restart in ((), self._services.application.added.changed):
                self._services.revive(restart)
                self._services.reset()
                if not (_failure_in(self._run()) or self._is_damaged()):
                    self._has_recovered = True
                    return True
        return False

    def prepare(self, flips: Sequence[Flip]) -> Iterable[str]:
        """See System. The links of the flips are recorded, for `felt`."""
        for link in {str(flip.link) for flip in flips} - self._observed:
            for stream in STREAMS.values():
                self.backend.proxy.add_toxic(
                    link, "observe", {"brief": True}, stream=stream, name=f"observe-{stream}"
                )
            self._observed.add(link)
        if self._is_damaged():
            self._services.reset()
            self._run()
        doubts = [
            *self.steady(),
            *(["`reset` does not remove earlier damage"] if self._is_damaged() else []),
        ]
        self._passages, self._wrong, self._has_recovered, self._is_exact = [], [], False, False
        return doubts

    def steady(self) -> Iterable[str]:
        """See System."""
        troubles = [*filter(None, map(self._services.trouble, self._services.names))]
        if troubles or self._has_recovered or self._is_damaged():
            return troubles
        is_settled = self._is_settled
        answers = self.drive("")
        self._wrong = [one for one in answers if one.wrong and is_settled] or self._wrong
        failure = _failure_in(answers)
        self._has_recovered = not failure
        return [failure] if failure else []

    def drive(self, link: str) -> Iterable[Answer]:
        """See System. The traffic is the same for all links."""
        if (
            not self._observed
        ):  # before its first trial, a campaign cuts connections, which may end a service
            self._services.revive()
        is_reset = False
        if not self._is_damaged():
            with suppress(BackendError):  # the fault may have stopped that service
                self._services.reset()
                is_reset = self._is_settled
        answers = self._run()
        self._is_exact = is_reset and not _failure_in(answers)
        return answers

    def reread(self) -> Iterable[Answer]:
        """See System: the traffic has run again during the recovery."""
        return self._wrong

    def golden(self) -> State:
        """See System."""
        return {service: {} for service in self._services.usual}

    def state(self) -> State:
        """See System: the lines that differ from those of unharmed runs."""
        if time.monotonic() - self._read_at > FRESH_S:
            self._state = {service: self._differences(service) for service in self._services.usual}
            self._read_at = time.monotonic()
        return self._state

    def go_on(self) -> Iterator[Step]:
        """See System. The traffic has waited for its result, so one look is enough."""
        self._read_at = 0.0
        yield None

    def notices(self) -> Iterable[Notice]:
        """See System: complaints in logs, each by the name of its service."""
        found = [said for said in self._services.complaints() if said.kind not in self._normal]
        wall, now = time.time(), time.monotonic()
        return [
            Notice(
                by=said.service,
                service=said.service,
                at=now - max(0.0, wall - said.at),
                about=said.brief,
            )
            for said in found
        ]

    def felt(self, receipt: Receipt) -> float | None:
        """Return when the receiver of a changed message next sent something on that connection,
        or closed it.
        """
        self._passages += self.backend.proxy.traffic().passages
        link, sent = (
            [one for one in self._passages if one.proxy == receipt.proxy],
            receipt.sent or 0.0,
        )
        earlier = [
            one.connection
            for one in link
            if one.data and one.direction is receipt.direction and one.t <= sent
        ]
        back = (
            one
            for one in link
            if one.connection in earlier[-1:] and one.direction is not receipt.direction
        )
        return next((one.t for one in back if one.t > sent), None)

    def _run(self) -> list[Answer]:
        answers = [*self._send()]
        self._is_settled = all(one.wrong for one in answers if _has_failed(one))
        self._read_at = 0.0
        return answers

    def _is_damaged(self) -> bool:
        return any(self.state().values())

    def _differences(self, service: str) -> dict[str, str] | None:
        try:
            found = self._services.read_state(service)
        except BackendError:
            return None
        wrong = self._services.usual[service].compare(found, is_exact=self._is_exact)
        return {fact: self._services.application.secrets.mask(line) for fact, line in wrong.items()}


def _has_failed(answer: Answer) -> bool:
    return bool(answer.wrong or answer.noticed_by or answer.lost or answer.hung)


def _failure_in(answers: Iterable[Answer]) -> str:
    """Return what went wrong in a run of the traffic; empty if it passed."""
    return next(
        (f"{one.request} {one.wrong or 'failed'}".strip() for one in answers if _has_failed(one)),
        "",
    )
