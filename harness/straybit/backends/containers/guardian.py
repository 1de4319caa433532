"""A helper process that changes containers, and undoes the changes when its parent exits.

The helper survives Ctrl-C, SIGTERM and `kill -9` of its parent, and cleans up when stdin is closed.
It starts the containers of both the reference cluster and users' applications.
"""

from __future__ import annotations

import logging
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from typing import Any

import msgspec

from straybit.backends.containers.engine import (
    COMPOSE_TIMEOUT_S,
    EngineError,
    ask_docker,
    find_engine,
)
from straybit.backends.containers.env_errors import explain_env_error
from straybit.backends.containers.leftovers import IN_USE, find_leftovers, remove
from straybit.backends.containers.new_volumes import NewVolumes, remove_unused
from straybit.backends.containers.revival import Revival, revive
from straybit.backends.containers.variables import users_environment
from straybit.backends.temporary import temporary_folder

_LOG = logging.getLogger(__name__)


class DockerCall(msgspec.Struct, frozen=True, tag=True):
    """A docker CLI command. `env` holds extra environment variables.

    If `may_fail` is true, errors are ignored.
    """

    arguments: tuple[str, ...]
    env: Mapping[str, str] = {}
    may_fail: bool = False


class ComposeCall(DockerCall, frozen=True, kw_only=True):
    """A `docker compose` command.

    `options` select the project and its files.
    `added` is the content of a compose override file, and `adjustments` that of one before it.
    `budget_s` is the command's timeout.
    """

    options: tuple[str, ...]
    adjustments: str = ""
    added: str = ""
    budget_s: float = COMPOSE_TIMEOUT_S


class Removal(msgspec.Struct, frozen=True, tag=True):
    """Remove a run's containers, networks and volumes, as `straybit sweep` does."""

    run: str


class FolderRemoval(msgspec.Struct, frozen=True, tag=True):
    """Remove a temporary folder of this machine."""

    path: str


class Creation(msgspec.Struct, frozen=True, tag=True):
    """Create a container. `body` is the request of the Engine API."""

    name: str
    body: dict[str, Any]


class Teardown(msgspec.Struct, frozen=True, tag=True):
    """Remove containers with a compose command, and then the new volumes that this has freed."""

    call: ComposeCall
    volumes: NewVolumes


Action = DockerCall | ComposeCall | Creation | FolderRemoval | Removal | Revival | Teardown


class _Request(msgspec.Struct, frozen=True):
    """An action, and the actions that undo it. They replace those of an earlier `key`."""

    do: Action | None
    undo: tuple[Action, ...]
    key: str = ""
    forgets: bool = False
    """Whether all earlier actions are dropped."""


_REQUEST_DECODER = msgspec.json.Decoder(_Request)
_ERRORS_DECODER = msgspec.json.Decoder(list[str])


class Guardian:
    """Performs actions; `close` undoes them in reverse order. Methods raise EngineError.

    The helper keeps `lock_fds` open, and so holds their locks, until everything is undone.
    """

    def __init__(self, lock_fds: Sequence[int] = ()) -> None:
        self._process = subprocess.Popen(
            [sys.executable, "-P", "-m", __name__],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            pass_fds=lock_fds,
            env=users_environment(),
            start_new_session=True,  # so that Ctrl-C does not reach it
        )

    def do(self, action: Action, *, undo: Sequence[Action] = ()) -> None:
        """Perform an action. `undo` is performed later even if the action fails."""
        self._send(_Request(action, tuple(undo)))

    def set_undo(self, key: str, undo: Sequence[Action]) -> None:
        """Add actions for `close`. Later ones with the same `key` take their place in the order."""
        self._send(_Request(None, tuple(undo), key))

    def abandon(self) -> None:
        """Undo nothing of what has been done so far."""
        self._send(_Request(None, (), forgets=True))

    def _send(self, request: _Request) -> None:
        assert self._process.stdin is not None
        self._process.stdin.write(msgspec.json.encode(request) + b"\n")
        self._process.stdin.flush()
        assert self._process.stdout is not None
        _raise_errors(self._process.stdout.readline())

    def close(self) -> None:
        """Undo everything."""
        output, _ = self._process.communicate()
        # Earlier lines may be the answer to an action that was interrupted.
        last_line = output.strip().rpartition(b"\n")[2]
        _raise_errors(last_line)


def _raise_errors(answer: bytes) -> None:
    """Raise the errors in an answer. A network that is still in use only causes a warning."""
    if not answer:
        raise EngineError("the container helper process exited unexpectedly")
    errors = _ERRORS_DECODER.decode(answer)
    if any(IN_USE not in error for error in errors):
        raise EngineError("; ".join(errors))
    for error in errors:
        _LOG.warning(
            "straybit: %s; to remove the network, restart Docker and run `straybit sweep`", error
        )


def _perform(action: Action) -> Sequence[str]:
    """Perform an action and return its errors."""
    try:
        if isinstance(action, Removal):
            return _remove_run(action.run)
        if isinstance(action, Revival):
            with closing(find_engine()) as engine:
                return revive(engine, action)
        if isinstance(action, Creation):
            _create(action)
        elif isinstance(action, FolderRemoval):
            shutil.rmtree(action.path, ignore_errors=True)
        elif isinstance(action, Teardown):
            _tear_down(action)
        elif isinstance(action, ComposeCall):
            _compose(action)
        else:
            ask_docker(action.arguments, env=action.env)
    except EngineError as error:
        may_fail = isinstance(action, DockerCall) and action.may_fail
        if not may_fail:
            return [str(error)]
    return []


def _remove_run(run: str) -> list[str]:
    errors: list[str] = []
    with closing(find_engine()) as engine:
        for leftover in find_leftovers(engine):
            if leftover.run == run:
                errors += remove(engine, leftover)
    return errors


def _create(creation: Creation) -> None:
    with closing(find_engine()) as engine:
        engine.ask(
            lambda api: api.create_container_from_config(creation.body, creation.name),  # type: ignore[no-untyped-call]
            f"{creation.name} cannot be created",
        )


def _tear_down(teardown: Teardown) -> None:
    with closing(find_engine()) as engine:
        names = teardown.volumes.find(engine)
    try:
        _compose(teardown.call)
    finally:  # it may have failed only at a network
        remove_unused(names)


def _compose(call: ComposeCall) -> None:
    with temporary_folder("compose") as folder:
        arguments = ["compose", "--progress", "quiet", *call.options]
        for number, text in enumerate(filter(None, [call.adjustments, call.added])):
            added_file = folder / f"compose-{number}.yaml"
            added_file.write_text(text)
            arguments.append(f"--file={added_file}")
        arguments += call.arguments
        error_prefix = f"docker compose {call.arguments[0]} failed"
        try:
            ask_docker(arguments, env=call.env, budget_s=call.budget_s, what=error_prefix)
        except EngineError as error:
            if reason := explain_env_error(error.output):
                raise EngineError(f"{error_prefix}: {reason}", reason) from None
            raise


def main() -> None:
    """Perform the actions on standard input, then undo them."""
    # Unlike SIG_IGN, a handler is not inherited by the programs that this one runs.
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: None)
    undo: dict[str | int, Sequence[Action]] = {}

    def answer(errors: Sequence[str]) -> None:
        with suppress(BrokenPipeError):  # the parent was killed
            os.write(sys.stdout.fileno(), msgspec.json.encode(errors) + b"\n")

    for line in sys.stdin:
        request = _REQUEST_DECODER.decode(line)
        if request.forgets:
            undo.clear()
        undo[request.key or len(undo)] = request.undo
        answer([] if request.do is None else _perform(request.do))

    undo_errors: list[str] = []
    for actions in reversed(undo.values()):
        for action in actions:
            undo_errors += _perform(action)
    answer(undo_errors)


if __name__ == "__main__":
    main()
