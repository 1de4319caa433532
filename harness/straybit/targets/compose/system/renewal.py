"""Bring a compose application back to its baseline, so that the next test can use it."""

from __future__ import annotations

import math
from collections.abc import Collection

from straybit.targets.announce import announce
from straybit.targets.compose.containers.health import ContainerHealth
from straybit.targets.compose.system.host import ComposeHost
from straybit.targets.compose.system.readiness import Readiness
from straybit.targets.compose.system.traffic_answers import describe_failure
from straybit.targets.compose.system.traffic_runs import TrafficRuns


class Renewal:
    """Repairs an application between tests: starts the exited services, and resets the data."""

    def __init__(
        self,
        host: ComposeHost,
        runs: TrafficRuns,
        *,
        health: ContainerHealth,
        readiness: Readiness,
        is_cluster: bool,
    ) -> None:
        self._host = host
        self._services = host.services
        self._runs = runs
        self._health = health
        self._readiness = readiness
        self._is_cluster = is_cluster

    def run(self, replacement_s: float, *, has_waited: bool) -> bool:
        """Repair an application after a test; return whether it is as in the baseline runs again.

        `replacement_s` is how long it would take to start a new copy instead, and limits each wait.
        If it is infinite, a second attempt also restarts the services that call other services. If
        it is finite and a trial `has_waited` in vain for a recovery, this waits only if it has to
        start a container. Raises BackendError and ProxyError.
        """
        self._host.links.reset()
        within_s = replacement_s
        attempts: list[Collection[str]] = [()]
        if within_s == math.inf:
            attempts.append(self._services.proxies.callers())
        elif has_waited and not self._health.absent():
            within_s = 0.0
        for restart in attempts:
            self._services.revive(restart, within_s=within_s)
            self._host.s3_endpoints.forget_bucket()
            if (is_renewed := self._reset(within_s)) is not None:
                self._runs.forget()
                return is_renewed
        return False

    def _reset(self, within_s: float) -> bool | None:
        """Run the user's `reset` and `traffic` commands; return whether the data is normal again.

        The data is normal if it is as in the baseline runs. Return None instead of False if
        restarting the services could still repair it.
        """
        if self._is_cluster and self._readiness.await_health(within_s):
            return None
        self._services.reset()
        if describe_failure(self._runs.run()):
            return None
        if self._runs.is_as_learned():
            return True
        if not self._is_cluster:
            return None
        # A node that restarts would only get the wrong value back from its peers.
        announce("An earlier test has left wrong values, and no `reset` removes them.")
        return False
