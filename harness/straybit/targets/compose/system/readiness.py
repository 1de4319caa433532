"""Wait until the nodes of an application work, outside a trial."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.signals import is_stopping
from straybit.chaos.history.problems import Problem, sentences
from straybit.chaos.steady import await_no_problems
from straybit.targets.announce import announce
from straybit.targets.compose.containers.dead import find_dead
from straybit.targets.compose.containers.health import ContainerHealth
from straybit.targets.compose.containers.services import ComposeServices
from straybit.waiting import waiting_for

SILENT_WAIT_S = 10.0
"""How long to wait for healthy nodes before telling the user what is missing."""
START_POLL_S = 0.3


class Readiness:
    """Waits until the nodes of an application work, and returns the problems that remain.

    A method's `within_s` can shorten the wait. `try_uploads` uploads a test object to each S3
    endpoint, and returns the failures. Methods raise BackendError.
    """

    def __init__(
        self,
        services: ComposeServices,
        health: ContainerHealth,
        try_uploads: Callable[[], list[Problem]],
    ) -> None:
        self._services = services
        self._health = health
        self._try_uploads = try_uploads

    def await_health(self, within_s: float = math.inf) -> tuple[str, ...]:
        """Wait until all nodes are healthy and accept S3 uploads; return any remaining problems.

        This gives up early if a node has exited for good.
        """

        def wait(timeout_s: float) -> tuple[str, ...]:
            return await_no_problems(
                lambda: sentences(self._try_uploads() or self._health.failures()),
                LIVE,
                timeout_s,
                give_up=self._has_dead_node,
                every_s=START_POLL_S,
            )

        began = LIVE.now()
        timeout_s = min(within_s, self._services.start_timeout_s)
        problems = wait(min(SILENT_WAIT_S, timeout_s))
        if not problems or timeout_s <= SILENT_WAIT_S:
            return problems
        if self._has_dead_node() or self._services.limits.reached(began):
            return problems
        announce(f"Waiting for the application: {problems[0]}")
        with waiting_for("the nodes to be healthy", timeout_s - SILENT_WAIT_S):
            return wait(timeout_s - SILENT_WAIT_S)

    def _has_dead_node(self) -> bool:
        """Return whether a container that has a health check has crashed and stays down.

        A container without any health check may be a one-off job.
        """
        return any(map(self._health.has_command, find_dead(self._services)))

    def await_restart(self) -> tuple[str, ...]:
        """Wait until the nodes work after all were restarted; return any remaining problems.

        A node may exit while its peers are down, and is then started again.
        """

        def start_and_probe() -> Sequence[str]:
            if absent := self._health.absent():
                self._services.revive()
                return sentences(absent)
            return sentences(self._health.failures() or self._try_uploads()) or self._try_reads()

        timeout_s = SILENT_WAIT_S if is_stopping() else self._services.start_timeout_s
        with waiting_for("the restarted nodes to be healthy", timeout_s):
            return await_no_problems(start_and_probe, LIVE, timeout_s, every_s=START_POLL_S)

    def _try_reads(self) -> list[str]:
        try:
            self._services.print_state()
        except BackendError as error:
            return [str(error)]
        return []
