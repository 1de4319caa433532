"""Let compose stop, replace and start the containers of a copy that is under test."""

from __future__ import annotations

import json
import secrets
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import NamedTuple

import msgspec

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import KILL_TIMEOUT_S, service_of
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import ComposeCall, DockerCall, Guardian
from straybit.quoting import gate
from straybit.targets.compose.containers.application_copy import ApplicationCopy
from straybit.targets.compose.containers.group import STARTED
from straybit.targets.compose.containers.programs import JOB_S
from straybit.targets.compose.containers.replacement_watch import EVENT_POLL_S, EVENT_TIMEOUT_S
from straybit.targets.compose.containers.services import ComposeServices
from straybit.waiting import waiting_for

UP_TIMEOUT_S = 300.0
"""How long `up` may wait for health checks and jobs."""
JOB_POLL_S = 0.2
_LABEL = "straybit.update"
_LASTING = ("always", "unless-stopped")


class FailedJob(NamedTuple):
    """A one-off job that has failed: the `name` of its container, and its exit `status`."""

    name: str
    status: int

    def __str__(self) -> str:
        return f"the job {self.name} exited with status {self.status}"


class ComposeCommands:
    """Runs the `docker compose` commands that stop, create and start the containers of a copy.

    With `with_jobs`, they also run the one-off jobs, such as migrations, that have finished in the
    original. Methods raise BackendError.
    """

    def __init__(
        self,
        services: ComposeServices,
        copy: ApplicationCopy,
        *,
        guardian: Guardian,
        with_jobs: bool,
    ) -> None:
        self._services = services
        self._guardian = guardian
        self._copy = copy
        self._with_jobs = with_jobs
        self._command = copy.compose_whole if with_jobs else copy.compose

    def _select(self, names: Collection[str]) -> list[str]:
        """Return the `docker compose` arguments that select the services of some containers.

        If `names` is empty, they select all services.
        """
        chosen = set(map(service_of, names or self._services.names))
        if self._with_jobs and not names:
            return sorted(chosen.union(self._copy.with_jobs))
        return ["--no-deps", *sorted(chosen)]

    @contextmanager
    def stopping(self, names: Collection[str]) -> Iterator[None]:
        """Expect containers to exit during the block, so that no exit is reported as a crash.

        The block must stop the containers in `names`.
        """
        services = self._services
        running = [name for name in services.names if services.ended(name) is None]
        for name in names:
            services.note_first_process(name)
        for name in running:
            services.expect_exit(name)
        self._copy.note_volumes()
        try:
            yield
            services.wait(names, KILL_TIMEOUT_S)
        finally:
            for name in running:
                if name not in names and services.status(name) == "running":
                    services.expect_no_exit(name)

    def down(self) -> None:
        """Stop and remove all containers of the copy with `docker compose down`."""
        with waiting_for("`docker compose down`"):
            self._guardian.do(self._copy.compose_whole("down", "--remove-orphans"))

    def remove(self, name: str) -> None:
        """Stop and remove one container of a copy, as `docker compose down` would."""
        services = self._services
        services.stop_together([name], is_patient=True)
        self._guardian.do(DockerCall(("rm", services.id_of(name))))

    def create(self, names: Collection[str] = ()) -> None:
        """Create the copy's containers as `docker compose up` would, without starting them.

        Also verify that none of them can change the original's files.
        """
        with waiting_for("compose to create the containers"):
            self._guardian.do(self._command("up", "--no-start", *self._select(names)))
        self.follow_creation()

    def follow_creation(self) -> None:
        """Wait until Docker has reported the copy's new containers, and check their isolation.

        None of them may be able to change the original's files.
        """
        copy, services = self._copy, self._services
        copy.note_volumes()
        summaries = copy.by_name()
        for summary in summaries.values():
            copy.require_separation(summary.id)
        ids = {summary.id for summary in summaries.values()}

        def is_followed() -> bool:
            return ids.issuperset(map(services.id_of, services.names))

        if not LIVE.wait_until(is_followed, EVENT_TIMEOUT_S, every_s=EVENT_POLL_S):
            raise EngineError("the engine has not reported the new containers")

    def relabel(self, names: Collection[str]) -> None:
        """Change a label on services, so that compose replaces their containers as in an update."""
        changes = json.loads(self._copy.adjustments or '{"services": {}}')
        for service in map(service_of, names):
            changes["services"][service] = {"labels": {_LABEL: secrets.token_hex(4)}}
        self._copy.adjustments = json.dumps(changes)

    def stop(self, names: Collection[str]) -> None:
        """Run `docker compose stop` for the services of the given containers."""
        with waiting_for("`docker compose stop`"):
            self._guardian.do(self._command("stop", *sorted(set(map(service_of, names)))))

    def up(self, names: Collection[str] = ()) -> str:
        """Run `docker compose up` for the given containers, or else for all services.

        Return compose's error message, or an empty string.
        """
        services = self._services
        services.leaving.update(name for name in services if name not in services.names)  # jobs
        call = self._command("up", "--detach", "--no-recreate", *self._select(names))
        error = self._try(msgspec.structs.replace(call, budget_s=UP_TIMEOUT_S))
        self.follow_starts(names)
        if self._with_jobs and not error:
            with waiting_for("the jobs to finish", UP_TIMEOUT_S):
                LIVE.wait_until(self._have_all_finished, JOB_S, every_s=JOB_POLL_S)
                LIVE.wait_until(
                    lambda: not self.list_running_jobs(), UP_TIMEOUT_S, every_s=JOB_POLL_S
                )
        return error

    def follow_starts(self, names: Collection[str]) -> None:
        """Wait until Docker has reported the start of the given containers, or else of all."""
        services = self._services
        services.replacements.catch_up()
        LIVE.wait_until(self._are_starts_known, EVENT_TIMEOUT_S, every_s=EVENT_POLL_S)
        for name in filter(services.is_down_on_purpose, names or services.names):
            services.expect_no_exit(name)

    def _try(self, call: ComposeCall) -> str:
        try:
            with waiting_for("`docker compose up`", call.budget_s):
                self._guardian.do(call)
        except EngineError as error:
            return gate.mask(str(error))
        return ""

    def _are_starts_known(self) -> bool:
        services = self._services
        waiting = filter(services.is_down_on_purpose, services.names)
        return not any(services.status(name) in STARTED for name in waiting)

    def _list_others(self) -> list[str]:
        """Return the copy's running containers that may be one-off jobs, such as migrations.

        Those are not under test, and have no restart policy that keeps them up.
        """
        settings = self._copy.model_with_profiles()["services"]
        others = []
        for name, summary in self._copy.by_name().items():
            is_lasting = settings[service_of(name)].get("restart") in _LASTING
            if summary.state in STARTED and not (name in self._services.names or is_lasting):
                others.append(name)
        return others

    def _have_all_finished(self) -> bool:
        """Return whether all of the copy's containers that may be one-off jobs have exited.

        A service that an update adds may be such a job, like a migration, or may run forever.
        """
        return not self._list_others()

    def list_running_jobs(self) -> list[str]:
        """Return the one-off jobs that finished in the original, and still run in the copy."""
        known = self._copy.first_version.with_jobs
        return [name for name in self._list_others() if service_of(name) in known]

    def describe_failed_jobs(self) -> Iterator[str]:
        """Yield a phrase for each one-off container, such as a migration, that has failed."""
        return map(str, self.find_failed_jobs())

    def find_failed_jobs(self) -> Iterator[FailedJob]:
        """Yield each one-off container, such as a migration, that has exited with an error."""
        for name, summary in self._copy.by_name().items():
            details = None if name in self._services.names else self._copy.inspect(summary.id)
            if details and details.state.exit_code:
                yield FailedJob(name, details.state.exit_code)
