"""Learn what a compose application does without a fault."""

from __future__ import annotations

import time

from straybit.backends import BackendError
from straybit.chaos.errors import TargetError
from straybit.engine.experiment.runner import BASELINE_RUNS
from straybit.targets.compose.callers.ports import await_servers
from straybit.targets.compose.errors import FailingTestError
from straybit.targets.compose.evidence.damage_memory import find_earlier_damage
from straybit.targets.compose.evidence.log_notices import LogNotices
from straybit.targets.compose.system.data import ComposeData
from straybit.targets.compose.system.host import ComposeHost
from straybit.targets.compose.system.readiness import Readiness
from straybit.targets.compose.system.traffic_answers import describe_failure
from straybit.targets.compose.system.traffic_runs import TrafficRuns

QUIET_RUNS = 2
"""How many further baseline runs must have no new complaint, after one that had some."""


class BaselineRuns:
    """Runs an application without a fault, to learn its normal logs, data and traffic.

    Methods raise TargetError and BackendError.
    """

    def __init__(
        self,
        host: ComposeHost,
        runs: TrafficRuns,
        *,
        readiness: Readiness,
        log_notices: LogNotices,
        data: ComposeData,
    ) -> None:
        self._host = host
        self._services = host.services
        self._runs = runs
        self._readiness = readiness
        self._log_notices = log_notices
        self._data = data

    def record(self) -> str:
        """Do the baseline runs, and return a message if earlier tests have left damaged data.

        Return an empty string if they have not.
        """
        self._services.require_logs(self._services.description.notices, "`notices` in x-straybit")
        began = time.monotonic()
        try:
            return self._record()
        except (TargetError, BackendError):
            if limits := self._services.limits.reached(began):  # any other advice would mislead
                raise TargetError(f"Before any fault, {limits[0]}.") from None
            raise

    def _record(self) -> str:
        began = time.monotonic()
        if self._runs.has_traffic and self._services.description.callers and self._services.copy:
            await_servers(self._services, self._services.start_timeout_s)
        if problems := self._readiness.await_health():
            raise TargetError(
                f"The application did not work within {time.monotonic() - began:.0f} s, "
                f"without any fault: {problems[0]}"
            )
        self._host.own_data.learn()
        states = []
        for _ in range(BASELINE_RUNS):
            states.append(self._run_once())
            has_complained = self._log_notices.learn()
        if has_complained:  # it may have been a late message of the start
            for _ in range(QUIET_RUNS):
                states.append(self._run_once())
                self._log_notices.learn(must_be_quiet=True)
        self._services.learn_state(*states[-2:])
        earlier_damage = find_earlier_damage(self._services)
        self._services.forget_finished()
        self._data.learn()
        self._host.recognise()
        self._host.callers.learn()
        self._data.learn_application()
        return earlier_damage

    def _run_once(self) -> dict[str, str]:
        """Run the user's `reset` and `traffic` commands once, and return the output of `state`."""
        self._services.reset()
        if failure := describe_failure(self._runs.run()):
            raise FailingTestError(failure)
        state = self._services.print_state()
        self._host.try_uploads()
        self._host.s3_endpoints.send_baseline(len(self._services.names))
        return state
