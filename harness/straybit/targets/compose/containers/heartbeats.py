"""Health checks that pass only once for each heartbeat of their service.

A worker touches a file, and its `healthcheck` deletes that file. The engine leaves an interval
between two runs, in which the worker touches it again. straybit's runs follow each other closely,
so each has to wait for the next heartbeat.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass

from straybit.backends.clock import LIVE

REPEATS = 2
"""How often a health check is repeated at once after it passes.

A heartbeat may happen to come before one of these runs.
"""
CONFIRMATIONS = 3
"""How often a health check must fail right after a pass to count as needing a heartbeat.

A single failure may have another cause, such as a lost connection.
"""
POLL_S = 0.1


@dataclass(frozen=True, kw_only=True)
class HealthcheckRunner:
    """A runner of one container's `healthcheck`.

    `run` runs it once, and returns why it has failed, if it has.
    """

    run: Callable[[], str]
    is_running: Callable[[], bool]
    patience_s: float

    def await_pass(self) -> str:
        """Repeat a container's health check until it passes; on a timeout, return its failure."""
        reason = ""

        def has_ended() -> bool:
            nonlocal reason
            reason = self.run()
            return not (reason and self.is_running())

        LIVE.wait_until(has_ended, self.patience_s, every_s=POLL_S)
        return reason

    def needs_heartbeat(self) -> bool:
        """Return whether a service's health check passes only once for each of its heartbeats.

        An example is a check that deletes a file which a worker touches regularly. It always fails
        right after it has passed, and passes again after the next heartbeat.
        """
        for _ in range(CONFIRMATIONS):
            has_failed = any(self.run() for _ in range(REPEATS))
            if not has_failed or self.await_pass():
                return False
        return True


class Heartbeats:
    """Runs health checks, and waits for those that pass only once for each heartbeat.

    An example is a check that deletes a file which a worker touches regularly. Whether a service
    has such a check is tested when its check first passes.
    """

    def __init__(self) -> None:
        self._has_run: set[str] = set()
        self._is_needed: dict[str, bool] = {}

    def check(self, service: str, runner: HealthcheckRunner, *, was_healthy: bool) -> str:
        """Run a service's health check, and return why it fails, or an empty string.

        Some checks pass only once for each heartbeat, as when they delete a file that the service
        touches regularly. Those are repeated until the next heartbeat. `was_healthy` is the health
        status that Docker reports.
        """
        # The engine's own run may just have used up a heartbeat.
        may_need_one = was_healthy and service not in self._has_run
        self._has_run.add(service)
        reason = runner.await_pass() if self._is_needed.get(service, may_need_one) else runner.run()
        if not reason and service not in self._is_needed:
            self._is_needed[service] = runner.needs_heartbeat()
        return reason
