"""Run the test of an application, and collect its messages and the changes in its stores."""

from __future__ import annotations

import secrets
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from straybit.apps.application.session import ApplicationSession
from straybit.apps.application.state import ApplicationState, open_state
from straybit.apps.disrupt.history import Reading, ServiceCrash
from straybit.apps.disrupt.holds import HoldAim, holding
from straybit.apps.disrupt.model import ID_VARIABLE, HeldRequest, Observation
from straybit.apps.disrupt.network import ArmedFault, DisruptNetwork
from straybit.apps.disrupt.resend import resend
from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.engine.experiment.rerun import RerunDriver
from straybit.engine.state.readers.accepted import AcceptedEffects
from straybit.quoting import gate
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.identity import matches
from straybit_faults.receipt import Receipt

LOOK_PAUSE_S = 0.2
"""Pause before the stores are read again. No event tells when they have changed."""
LONG_HOLD_S = 0.3
"""Lets background work end, so that any write during a request is caused by that request."""
FIRST_ID = 100_000_000
"""Ids have nine digits, so they fit into any column for integers."""


class ApplicationRuns:
    """Each method returns what has happened since the previous one. `holds` mark the steps."""

    def __init__(self, session: ApplicationSession, network: DisruptNetwork) -> None:
        self.session = session
        self.network = network
        self.runner = session.new_runner()
        self.state: ApplicationState | None = None
        self.holds: Sequence[HoldAim] = ()
        self.long_holds: Sequence[HoldAim] = ()
        self.hold_limit_s: float | None = None
        self.holds_block_state = False
        """Whether the stores could not be read within that limit while a request was held."""
        self.count = 0
        """How often the test has run."""
        # The services are handled here, because most runs must keep the data of earlier ones.
        self._rerun = RerunDriver(self.runner, network)
        self._has_exits = False
        """Whether a service has exited since the latest run began."""
        self._accepted = AcceptedEffects()
        self._known_exits = 0 if session.services is None else len(session.services.exits())

    def open_stores(
        self, messages: Sequence[CapturedMessage], say: Callable[[str], None]
    ) -> ApplicationState:
        """Begin to read the stores that these messages show."""
        self.close()
        self.state = open_state(self.session, messages, say)
        return self.state

    def close(self) -> None:
        """Stop reading the stores."""
        if self.state is not None:
            self.state.close()
            self.state = None

    def reset(self) -> None:
        """Run the user's `reset`, and forget what it has changed."""
        if self.session.description.reset:
            self.session.reset()
            self._observe(self.network.exchange())

    def run(self, *, order_id: str = "", fault: ArmedFault | None = None) -> Observation:
        """Run the test once, and read the stores before each of its steps."""
        self.count += 1
        self._has_exits = False
        self._revive()
        order_id = order_id or _new_id()
        self.runner.environment = {**self.runner.environment, ID_VARIABLE: order_id}
        readings: list[Reading] = []
        held: list[HeldRequest] = []

        def read_stores(receipt: Receipt) -> None:
            if any(
                matches(aim.identity_pattern, receipt.identity or "") for aim in self.long_holds
            ):
                time.sleep(LONG_HOLD_S)
            if self.holds_block_state:
                return
            try:
                readings.append(reader.submit(self._read).result(self.hold_limit_s))
            except TimeoutError:
                self.holds_block_state = True
            held.append(
                HeldRequest(
                    receipt.identity or receipt.message or "", receipt.sent or 0.0, time.monotonic()
                )
            )

        reader = ThreadPoolExecutor(1, "straybit-stores")
        with reader, holding(self.session.traffic.server, self.holds, read_stores):
            try:
                run = self._rerun.run(TEST, fault=fault)
            finally:
                self.network.disarm()
        began = self.network.test_began
        seen = self._observe(run.capture)
        return replace(
            seen,
            began=began,
            ended=began + run.took_s,
            failure=gate.quote(run.trouble),
            failure_kind=self.runner.failure_kind,
            has_hung=run.hung,
            order_id=order_id,
            holds=tuple(held),
            readings=(*readings, *seen.readings),
            applied=None if fault is None else fault.applied,
        )

    def note_fault(self) -> None:
        """Record a fault that began outside a run, and give the services a moment to meet it."""
        self._rerun.has_run_faults = True
        time.sleep(LOOK_PAUSE_S)

    def look(self, *, pauses: bool = True) -> Observation:
        """Start the services that have exited, and read the stores."""
        if self._has_exits:
            self._revive()
        if pauses:
            time.sleep(LOOK_PAUSE_S)
        return self._observe(self.network.exchange())

    def resend(self, requests: Sequence[CapturedMessage], timeout_s: float) -> Observation:
        """Send one request of the test again."""
        self._revive()
        began = time.monotonic()
        resend(self.session, requests, timeout_s)
        ended = time.monotonic()
        return replace(self._observe(self.network.exchange()), began=began, ended=ended)

    def _observe(self, capture: Capture) -> Observation:
        reading = self._read()
        crashes = tuple(self._new_crashes())
        return Observation(
            at=reading.at,
            messages=capture.messages,
            unreadable=capture.unreadable,
            readings=(*self._accepted_in(capture), reading),
            exits=tuple(crash.service for crash in crashes),
            crashes=crashes,
        )

    def _accepted_in(self, capture: Capture) -> Iterator[Reading]:
        """Yield the effects that only the traffic shows, such as mails."""
        for message in capture.messages:
            for row in self._accepted.accepted_rows([message]):
                if self.state is None or row.store in self.state.commands:
                    continue
                if not self.state.is_excluded(row.store, row.table):
                    yield Reading(message.at, (row,))

    def _read(self) -> Reading:
        at = time.monotonic()
        return Reading(at, () if self.state is None else tuple(self.state.changes()))

    def _revive(self) -> None:
        # Before the first fault, a service that has exited is a job that has finished.
        if self.session.services is not None and self._rerun.has_run_faults:
            self.session.services.revive()

    def _new_crashes(self) -> Iterator[ServiceCrash]:
        services = self.session.services
        if services is None:
            return
        exits = services.exits()[self._known_exits :]
        self._known_exits += len(exits)
        self._has_exits |= bool(exits)
        for exit in exits:
            complaint = services.complaint_for(exit)
            policy = services.inspect(exit.service).host_config.restart_policy
            restarting = {"always", "unless-stopped", *(["on-failure"] if exit.status else [])}
            yield ServiceCrash(complaint.service, complaint.words, policy.name in restarting)


def _new_id() -> str:
    return str(FIRST_ID + secrets.randbelow(9 * FIRST_ID))


def new_order_environment() -> dict[str, str]:
    """Return the environment variables for a new run of the test."""
    return {ID_VARIABLE: _new_id()}
