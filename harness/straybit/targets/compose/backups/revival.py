"""Recreate and start the containers whose data was erased to test a backup, and check them."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.causes import backups
from straybit.causes.records import Cause
from straybit.chaos.history.problems import Problem, sentences
from straybit.chaos.steady import await_no_problems
from straybit.targets.compose.backups.scope import DisasterScope
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.compose_commands import ComposeCommands
from straybit.targets.compose.containers.dead import find_dead
from straybit.targets.compose.system.readiness import START_POLL_S
from straybit.targets.compose.system.system import ComposeSystem
from straybit.waiting import waiting_for

UNCHANGED_S = 10.0
"""How long a new server that answers may stay unhealthy before the drill goes on.

An empty server may lack a login or a peer until the restore.
"""


class Revival:
    """Recreates, starts and checks the containers whose data was erased to test a backup.

    The function `answers` returns whether all of the stores respond to a request. Methods raise
    BackendError.
    """

    def __init__(
        self,
        system: ComposeSystem,
        copy: ApplicationCopy,
        scope: DisasterScope,
        answers: Callable[[], bool],
    ) -> None:
        self._system = system
        self._services = system.backend.services
        self._scope = scope
        self._answers = answers
        self._compose = ComposeCommands(
            system.backend.services, copy, guardian=system.disks.guardian, with_jobs=False
        )
        self._with_jobs = ComposeCommands(
            system.backend.services, copy, guardian=system.disks.guardian, with_jobs=True
        )
        self._healthy: list[str] = []
        self._after_restart: Sequence[str] = ()

    def learn(self) -> None:
        """Record which stores pass their Docker health check before their backup is tested.

        If a check fails already, its failure after the restore would prove nothing.
        """
        health = self._system.health
        self._healthy = [name for name in self._scope.stores if not health.own_failure_of(name)]

    def check_servers(self) -> list[Problem]:
        """Rerun the stores' Docker health checks that passed before the backup; return failures."""
        running = filter(self._services.running, self._healthy)
        return list(filter(None, map(self._system.health.own_failure_of, running)))

    def replace(self) -> None:
        """Create new containers for the killed services whose data was erased.

        Their images fill the empty volumes again.
        """
        names = self._services.with_guests(self._scope.victims)
        self._compose.relabel(names)
        with self._compose.stopping(names):
            self._compose.create(names)

    def start_stores(self) -> None:
        """Start the stopped stores whose backup is tested, and the user's proxies in front of them.

        An error of `docker compose up` is ignored, since a health check may need the restored data.
        The probes that follow find any real failure.
        """
        names = [*self._scope.stores, *self._scope.proxies]
        if stopped := [one for one in self._services.with_guests(names) if self._has_ended(one)]:
            self._compose.up(stopped)

    def _has_ended(self, name: str) -> bool:
        return self._services.status(name) not in ("running", "paused")

    def await_stores(self) -> None:
        """Wait for the stores to start during the restore of a backup.

        The wait ends when they are healthy, have answered for a while, or one is down for good.
        """
        stores = self._scope.stores
        answered_at = float("inf")

        def is_settled() -> bool:
            nonlocal answered_at
            if not any(map(self._system.health.failure_of, stores)):
                return True
            answered_at = min(answered_at, LIVE.now()) if self._answers() else float("inf")
            is_dead = not set(stores).isdisjoint(find_dead(self._services))
            return is_dead or LIVE.now() > answered_at + UNCHANGED_S

        timeout_s = self._services.start_timeout_s
        with waiting_for("the new servers to start", timeout_s):
            LIVE.wait_until(is_settled, timeout_s, every_s=START_POLL_S)

    @contextmanager
    def without_application(self) -> Iterator[str]:
        """Pause the services that use the stores during a `with` block that restores a backup.

        They then see no half-restored data. An operator would do the same. A container that runs a
        restore command keeps running. Yield the name of one such container, or an empty string.
        """
        services, scope = self._services, self._scope
        running = [name for name in scope.clients if services.running(name)]
        runners = scope.runners("restore_files", "restore")
        with ExitStack() as stack:
            for name in running:
                if name not in runners:
                    services.pause(name)
                    stack.callback(services.unpause, name)
            yield next((name for name in running if name in runners), "")

    def start_application(self) -> None:
        """Start all containers that are still down after a backup was restored.

        If the whole application was erased, its one-off services run again, as on a new machine.
        """
        self._system.backend.s3_endpoints.forget_bucket()
        if self._scope.is_whole:
            self._with_jobs.create()
            self._with_jobs.up()
        else:
            self.start_stores()

    def await_application(self) -> Sequence[str]:
        """Wait until the application works on data restored from a backup; return any problems."""
        system, timeout_s = self._system, self._services.start_timeout_s
        since = LIVE.now()

        def find_problems() -> Sequence[str]:
            for probe in system.health_probes(is_disrupted=True, since=since):
                if problems := sentences(probe.run()):
                    return problems
            return sentences(self.check_servers())

        def has_dead_service() -> bool:
            return bool(set(find_dead(self._services)) - set(system.backend.callers.optional))

        with waiting_for("the application to work on the restored data", timeout_s):
            return await_no_problems(
                find_problems, LIVE, timeout_s, give_up=has_dead_service, every_s=START_POLL_S
            )

    def restart(self) -> None:
        """Restart the stores and their callers after restoring a backup, and record any problems.

        The stores start first, since other tests cover the order in which services start.
        """
        scope = self._scope
        names = self._services.with_guests([*scope.stores, *scope.dependents])
        with self._compose.stopping(names):
            self._compose.stop(names)
        self.start_stores()
        self.await_stores()
        self._compose.up(names)
        self._after_restart = self.await_application()

    def find_obstacle(self) -> Cause | None:
        """Return a likely reason why a service fails after a backup was restored, or None."""
        if self._after_restart:
            return backups.restore_breaks_start()
        if not self._scope.is_whole:
            return None
        with suppress(BackendError):
            for job in self._with_jobs.find_failed_jobs():
                return backups.job_fails_after_restore(service_of(job.name), str(job))
            for name in find_dead(self._services):
                return backups.exits_after_restore(service_of(name), name)
        return None
