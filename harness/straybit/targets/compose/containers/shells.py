"""Run a user's command in a container, with a time limit, also if its image has no shell."""

from __future__ import annotations

import re
import secrets
import shlex
import threading
import time
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field

from straybit.backends import clean_up_on_error
from straybit.backends.clock import LIVE
from straybit.backends.containers.command_run import COMMAND_TIMEOUT_S, CommandRun
from straybit.backends.containers.containers import Containers
from straybit.backends.containers.engine import Engine, EngineError
from straybit.backends.containers.exec_stream import ExecStream
from straybit.backends.containers.reaper import TAG_VARIABLE, CommandReaper
from straybit.backends.containers.shell import ContainerShell, NoShellError
from straybit.quoting import gate
from straybit.targets.announce import LOG
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.containers.limits import LimitWatch

INSPECT_INTERVAL_S = 0.5
"""How often a slow command asks the engine whether another program has paused its container."""
MAX_OCCUPIED_SHELLS = 8
"""How many shells of one key and container are kept for their background jobs."""
MAX_CLOSING_SHELLS = 4
"""How many shells of one key and container may be closing when another starts.

Without a limit, commands that time out in a starved container pile up faster than they end.
"""
CLOSING_POLL_S = 0.2
MAX_MASKED_BYTES = 1 << 16
MAX_QUOTED_WORDS = 30
MAX_QUOTED_LENGTH = 1000

_QUOTED = re.compile(r"""'[^']*'|"[^"$`]*"|\\.""")
_SHELL_SYNTAX = re.compile(r"[|&;<>()$`\n]")
_WITHOUT_WARNINGS = r"""
{ errors=$("$0" -c "$1" 2>&1 >&3); } 3>&1 && exit
status=$?
printf '%s\n' "$errors"
exit $status
"""


@dataclass(frozen=True)
class UserCommand:
    """One of the user's commands for a container: a script for `sh`, or a list of arguments.

    It may contain passwords, so messages name only its `key` in the description, such as `healthy`.
    """

    key: str
    text: str | Sequence[str] = field(repr=False)
    timeout_s: float = COMMAND_TIMEOUT_S
    hides_warnings: bool = False
    """Whether to drop the command's standard error if it succeeds."""
    variables: Mapping[str, str] = field(default_factory=dict, repr=False)
    """The variables that a script gets in addition to the container's own."""
    shell: str = "sh"

    @property
    def words(self) -> Sequence[str]:
        """The argument list that runs a user's command in a container that has a shell."""
        if not isinstance(self.text, str):
            return self.text
        exports = (
            f"export {name}={shlex.quote(value)}; " for name, value in self.variables.items()
        )
        script = "".join(exports) + self.text
        if self.hides_warnings:
            return ["sh", "-c", _WITHOUT_WARNINGS, self.shell, script]
        return [self.shell, "-c", script]


@dataclass
class _Pool:
    """The reusable shells in one container for one kind of user command, such as `healthy`.

    Each kind has its own shells. Otherwise, killing a `healthy` command that hangs could end the
    background jobs of a `reset` command.
    """

    free: list[ContainerShell] = field(default_factory=list)
    occupied: list[ContainerShell] = field(default_factory=list)
    closing: set[ContainerShell] = field(default_factory=set)


class ContainerShells:
    """Runs the user's commands in containers, in shells that stay open between commands.

    It is thread-safe, and no command waits for a running one.
    """

    def __init__(
        self, engine: Engine, containers: Containers, limits: LimitWatch | None = None
    ) -> None:
        self._engine = engine
        self._containers = containers
        self._limits = limits or LimitWatch(engine, containers, {})
        self._has_shell: dict[str, bool] = {}  # by the container's id
        self._pools: dict[tuple[str, str], _Pool] = defaultdict(_Pool)
        self._reaper = CommandReaper(lambda: proxy_image(engine, LOG.info))
        self._lock = threading.Lock()
        self._is_closed = False

    def run(self, name: str, command: UserCommand) -> str:
        """Return what a command prints on standard output and standard error.

        Raises EngineError if it fails or times out, or if the container is paused or stopped.
        """
        self._limits.sample(name)
        began = time.monotonic()
        try:
            output = self._output_of(name, command)
        except EngineError:
            if limit := self._limits.explain_failure(name, began):
                self._close_free_shells(name)
                raise EngineError(f"`{command.key}` failed: {limit}") from None
            raise
        self._limits.sample(name)
        return output

    def has_shell(self, name: str) -> bool:
        """Return whether a container has `sh`, which is assumed until a command shows otherwise."""
        return self._has_shell.get(self._containers.id_of(name), True)

    def _close_free_shells(self, name: str) -> None:
        """Close straybit's idle shells in a container, so that they do not use up its `pids_limit`.

        They would otherwise keep it at that limit for all later tests.
        """
        with self._lock:
            for (container, _), pool in self._pools.copy().items():
                while container == name and pool.free:
                    pool.free.pop().close()

    def _output_of(self, name: str, command: UserCommand) -> str:
        failure = f"`{command.key}` failed in {name}"
        run = CommandRun(command.timeout_s, self._container_check(name))
        try:
            run.check()
            exit_code = self._run(name, command, run)
        except EngineError as error:
            message = f"{failure}: {gate.mask(str(error))}"
            if output := _quote_output(run, command):
                message += f" (it printed: {output})"
            raise EngineError(message) from None
        if exit_code:
            reason = _quote_output(run, command) or f"exit code {exit_code}"
            raise EngineError(f"{failure}: {reason}")
        return run.text()

    def close(self) -> None:
        """End straybit's shells in all containers, with their commands and background jobs."""
        with self._lock:
            self._is_closed = True
            for pool in self._pools.values():
                for shell in (*pool.free, *pool.occupied):
                    shell.close()
            self._pools.clear()
        self._reaper.wait()

    def _container_check(self, name: str) -> Callable[[], None]:
        """Return a function that raises EngineError if a container can run no more commands.

        It is called while waiting for a command, to end that wait if the container has stopped.
        """
        inspected_at = time.monotonic()

        def check() -> None:
            nonlocal inspected_at
            if self._is_closed:
                raise EngineError("straybit has detached")
            if name not in self._containers:
                raise EngineError("it has no container; start it")
            if not self._containers.running(name):
                raise EngineError("the container is not running")
            if time.monotonic() - inspected_at > INSPECT_INTERVAL_S:
                self._require_running(name)
                inspected_at = time.monotonic()

        return check

    def _require_running(self, name: str) -> None:
        if self._containers.inspect(name).state.status != "running":
            raise EngineError("the container is not running")

    def _run(self, name: str, command: UserCommand, run: CommandRun) -> int:
        while shell := self._take_free_shell(name, command):
            with suppress(NoShellError):  # the container has restarted
                return self._run_in(shell, name, command, run)
        container_id = self._containers.id_of(name)
        if self._has_shell.get(container_id, True):
            self._await_closing_shells(self._pools[name, command.key], run)
            shell = ContainerShell(self._engine, container_id)
            try:
                return self._run_in(shell, name, command, run)
            except NoShellError:
                self._require_running(name)
                if self._has_shell.get(container_id):
                    raise
        exit_code = self._run_without_shell(name, command, run)
        if exit_code == 0:  # so the container can start programs, just not `sh`
            self._has_shell.setdefault(container_id, False)
        return exit_code

    def _await_closing_shells(self, pool: _Pool, run: CommandRun) -> None:
        while len(pool.closing) >= MAX_CLOSING_SHELLS:
            run.check()
            exited = [shell for shell in pool.closing.copy() if shell.has_exited()]
            pool.closing.difference_update(exited)
            if not exited:
                LIVE.pause(CLOSING_POLL_S)

    def _take_free_shell(self, name: str, command: UserCommand) -> ContainerShell | None:
        with self._lock:
            free = self._pools[name, command.key].free
            return free.pop() if free else None

    def _run_in(
        self, shell: ContainerShell, name: str, command: UserCommand, run: CommandRun
    ) -> int:
        pool = self._pools[name, command.key]
        container_id = self._containers.id_of(name)

        def give_up() -> None:
            shell.close()
            pool.closing.add(shell)

        with clean_up_on_error(give_up):
            exit_code = shell.run(command.words, run)
        self._has_shell[container_id] = True
        with self._lock:
            if self._is_closed:
                shell.close()
            elif shell.is_free:
                pool.free.append(shell)
            else:
                pool.occupied.append(shell)
            if len(pool.occupied) > MAX_OCCUPIED_SHELLS:
                pool.occupied.pop(0).close()
        return exit_code

    def _run_without_shell(self, name: str, command: UserCommand, run: CommandRun) -> int:
        words = command.text
        if isinstance(words, str):
            words = split_plain_command(words, name)
        container_id = self._containers.id_of(name)
        tag = secrets.token_hex(8)

        def kill() -> None:
            if self._containers.ended(name) is None:
                self._reaper.kill(container_id, tag)

        stream = ExecStream(
            self._engine,
            container_id,
            words,
            environment={**command.variables, TAG_VARIABLE: tag},
            separates_errors=command.hides_warnings,
        )
        with closing(stream), clean_up_on_error(kill):
            return run.read_until_exit(stream)


def _quote_output(run: CommandRun, command: UserCommand) -> str:
    """Return the end of a command's output as one line, with secrets masked."""
    output = run.output[-MAX_MASKED_BYTES:].decode(errors="backslashreplace")
    # bash repeats a line that has a syntax error.
    for line in command.words[-1].splitlines():
        if len(line.split()) > 1:
            output = output.replace(line.strip(), "...")
    last_words = gate.mask(output).split()[-MAX_QUOTED_WORDS:]
    return " ".join(last_words)[-MAX_QUOTED_LENGTH:]


def split_plain_command(command: str, container: str) -> list[str]:
    """Split a command into arguments for a container without a shell.

    Raises EngineError if the command needs a shell.
    """
    try:
        words = shlex.split(command)
    except ValueError as error:
        raise EngineError(f"it is not a command: {error}") from None
    if _SHELL_SYNTAX.search(_QUOTED.sub("", command.strip())):
        raise EngineError(
            f"{container} has no `sh`, which the command needs. "
            "Write one program with its arguments, without pipes or variables."
        )
    return words
