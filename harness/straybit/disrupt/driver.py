"""Carry out the moves of `straybit disrupt` through the rerun driver."""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterable, Sequence

from straybit.application.state import Stores
from straybit.capture.messages import CapturedMessage
from straybit.disrupt.faults import CallFault, receiver_of, steps_open_to, toxic_for
from straybit.disrupt.model import ID_VARIABLE, Move, MoveResult, PlannedFault, Turn
from straybit.disrupt.network import ArmedFault, DisruptNetwork
from straybit.disrupt.steps import BackgroundTraffic, steps_in, steps_with
from straybit.experiment.command import CommandRunner
from straybit.experiment.model import Probe
from straybit.experiment.rerun import RerunDriver
from straybit.quoting import gate
from straybit.targets.compose.services import ComposeServices
from straybit.targets.compose.traffic import TEST, link_ends

LOOK_PAUSE_S = 0.25
"""Pause before the state is read again. No event tells when it has changed."""
RUNS_AFTER_RESTART = 3
FIRST_ID = 100_000_000
"""Ids have nine digits, so they fit into any column for integers."""


class DisruptDriver:
    """Runs the test, and collects the messages and the state of each run.

    `services` are the application's containers, if it has any.
    """

    def __init__(
        self,
        runner: CommandRunner,
        network: DisruptNetwork,
        stores: Stores,
        services: ComposeServices | None,
    ) -> None:
        self.runner = runner
        self.network = network
        self.stores = stores
        self.services = services
        # The services are handled here, because most runs must keep the data of earlier ones.
        self._rerun = RerunDriver(runner, network, drains=True)
        self.background = BackgroundTraffic(())
        self.clean_runs: list[Sequence[CapturedMessage]] = []
        """The messages of the baseline runs, and of the latest run that passed after a fault."""
        self._disrupted_id = ""

    def run(self, probe: Probe[Turn]) -> MoveResult:
        """Carry out one move."""
        planned = probe.fault.planned
        match probe.fault.move:
            case Move.DISRUPT:
                self._disrupted_id = _new_id()
                return self.order(resets=True, order_id=self._disrupted_id, planned=planned)
            case Move.REPEAT:
                return self.order(resets=False, order_id=self._disrupted_id)
            case Move.LOOK:
                return self.look()
            case Move.RESTORE:
                return self._restore(planned)
            case move:
                result = self.order(resets=move is Move.ORDER_AFTER_RESET)
                if not result.failure:
                    self.clean_runs[-1] = result.messages
                return result

    def order(
        self, *, resets: bool, order_id: str = "", planned: PlannedFault | None = None
    ) -> MoveResult:
        """Run the test once."""
        earlier_exits = self._revive()
        if resets:
            self.stores.reset()
        state_before = self.stores.print_state() if resets else {}
        order_id = order_id or _new_id()
        self.runner.environment = {**self.runner.environment, ID_VARIABLE: order_id}
        fault = None if planned is None else self._aim(planned)
        started: list[float] = []
        try:
            run = self._rerun.run(
                TEST, fault=fault, on_prepared=lambda: started.append(time.monotonic())
            )
        finally:
            self.network.disarm()
        return MoveResult(
            state_before=state_before,
            began=started[0],
            ended=started[0] + run.took_s,
            failure=gate.quote(run.trouble),
            order_id=order_id,
            messages=run.capture.messages,
            unreadable=run.capture.unreadable,
            applied=None if fault is None else fault.applied,
            miss="" if fault is None else fault.miss,
            exits=self._exits_since(earlier_exits),
            at=time.monotonic(),
            state=self.stores.print_state(),
        )

    def look(self) -> MoveResult:
        """Wait a moment, and return the state and the messages since the last move."""
        time.sleep(LOOK_PAUSE_S)
        earlier_exits = self._revive()
        capture = self.network.exchange()
        return MoveResult(
            messages=capture.messages,
            unreadable=capture.unreadable,
            exits=self._exits_since(earlier_exits),
            at=time.monotonic(),
            state=self.stores.print_state(),
        )

    def _aim(self, planned: PlannedFault) -> ArmedFault:
        """Aim by the latest run that had the call: a service may have prepared or cached since."""
        for run in reversed(self.clean_runs):
            equal = steps_with(planned.key, steps_in(run, self.background))
            if calls := steps_open_to(planned.fault, equal):
                break
        call = calls[-1 if planned.is_last else 0]
        receiver = receiver_of(call.key)
        links = [link for link in self.network.links() if receiver in link_ends(link)]
        toxic = toxic_for(planned.fault, call, run, links)
        victim = receiver if planned.fault is CallFault.KILLED else ""
        return ArmedFault(planned.key.link, toxic, planned.fault.duration_s, victim)

    def _revive(self) -> int:
        """Start the services that a fault made exit, and return the number of exits so far."""
        if self.services is None:
            return 0
        if self._rerun.has_run_faults:
            self.services.revive()
        return len(self.services.exits())

    def _exits_since(self, count: int) -> tuple[str, ...]:
        exits = () if self.services is None else self.services.exits()[count:]
        return tuple(self.services.complaint_for(exit).service for exit in exits if self.services)

    def _restore(self, planned: PlannedFault) -> MoveResult:
        """Restart the caller, and then all callers, until the test passes."""
        suspects: list[Iterable[str]] = [[planned.key.caller]]
        if self.services is not None:
            suspects.append(self.services.proxies.callers())
        for names in suspects:
            if self.services is not None:
                self.services.revive([name for name in names if name != TEST])
            for _ in range(RUNS_AFTER_RESTART):
                result = self.order(resets=True)
                if not result.failure:
                    return result
                self.look()
        return result


def _new_id() -> str:
    return str(FIRST_ID + secrets.randbelow(9 * FIRST_ID))


def new_order_environment() -> dict[str, str]:
    """Return the environment variables for a new order."""
    return {ID_VARIABLE: _new_id()}
