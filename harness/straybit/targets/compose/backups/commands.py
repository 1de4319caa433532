"""Run the commands of a backup or a restore in a copy.

A command runs in its service's container, as with `docker compose exec`. If that is not running,
it gets a new one, as with `docker compose run`. So do the arguments for an entry point.
"""

from __future__ import annotations

import shlex
import threading
from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import Future
from functools import partial

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError
from straybit.targets.compose.backups.containers import DrillContainers
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.containers.shells import UserCommand, split_plain_command

TIMEOUT_S = 900.0
POLL_S = 0.05

_Step = Callable[[], str]
"""A function that runs one command, and returns its failure or an empty string."""


class DrillCommands:
    """Runs the commands of a backup or a restore, each in its container.

    Methods raise BackendError. Messages name the commands by their `key`, since they may contain
    passwords. `logins` has the variables that the commands of some containers get.
    """

    def __init__(
        self,
        containers: DrillContainers,
        services: ComposeServices,
        with_entrypoint: Collection[str],
        logins: Mapping[str, Mapping[str, str]],
    ) -> None:
        self._with_entrypoint = with_entrypoint
        self._logins = logins
        self._containers = containers
        self._services = services
        self._engine = services.application.engine

    def run(self, key: str, commands: Mapping[str, str]) -> str:
        """Run backup or restore commands, each in its container. Return the first failure or ""."""
        return _first_failure(self._prepare(key, commands))

    def start(self, key: str, commands: Mapping[str, str]) -> Future[str]:
        """Start the user's backup or restore commands in the background, and return a future.

        Its result is the first failure, or "". The commands end when the copy is removed, at the
        latest.
        """
        steps = self._prepare(key, commands)
        result: Future[str] = Future()

        def run() -> None:
            try:
                result.set_result(_first_failure(steps))
            except Exception as error:
                result.set_exception(error)

        threading.Thread(target=run, name="straybit-backup", daemon=True).start()
        return result

    def _prepare(self, key: str, commands: Mapping[str, str]) -> list[_Step]:
        steps: list[_Step] = []
        for name, command in commands.items():
            login = self._logins.get(name, {})
            if service_of(name) in self._with_entrypoint:
                words = _split_arguments(command, name)
                id = self._containers.create_job(name, words, login, keeps_entrypoint=True)
                steps.append(partial(self._run_job, key, name, id))
            elif name in self._services.names and self._services.running(name):
                script = UserCommand(key, command, TIMEOUT_S, variables=login)
                steps.append(partial(self._execute, name, script))
            else:
                steps.append(partial(self._run_job, key, name, self._create_job(name, command)))
        return steps

    def _execute(self, name: str, command: UserCommand) -> str:
        try:
            self._services.run(name, command)
        except BackendError as error:
            return str(error)
        return ""

    def _create_job(self, name: str, command: str) -> str:
        login = self._logins.get(name, {})
        id = self._containers.create_job(name, ["sh", "-c", command], login)
        if self._has_shell(id):
            return id
        return self._containers.create_job(name, split_plain_command(command, name), login)

    def _has_shell(self, id: str) -> bool:
        try:
            chunks, _ = self._engine.ask(lambda api: api.get_archive(id, "/bin/sh"), "no shell")
        except EngineError as error:
            if error.reason == "not found":
                return False
            raise
        return any(list(chunks))

    def _run_job(self, key: str, name: str, id: str) -> str:
        def has_exited() -> bool:
            return not self._engine.inspect(id, f"the container of `{key}` is gone").state.running

        failure = f"`{key}` failed in {name}"
        try:
            self._services.application.require_separation(id)
            self._engine.ask(lambda api: api.start(id), "its container did not start")
        except EngineError as error:
            return f"{failure}: {error}"
        if not LIVE.wait_until(has_exited, TIMEOUT_S, every_s=POLL_S):
            reason = f"it did not finish within {TIMEOUT_S:g} s"
        elif status := self._engine.inspect(id, failure).state.exit_code:
            reason = f"exit code {status}"
        else:
            return ""
        output = self._services.application.quote_log("Its output ends with:", id)
        return "\n".join([f"{failure}: {reason}", *output])


def _split_arguments(command: str, name: str) -> list[str]:
    try:
        return shlex.split(command)
    except ValueError as error:
        raise EngineError(f"the arguments for the entry point of {name}: {error}") from None


def _first_failure(steps: Sequence[_Step]) -> str:
    return next(filter(None, (step() for step in steps)), "")
