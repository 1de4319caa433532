"""The process that starts and changes containers, and undoes its changes when its parent has ended.

It survives Ctrl-C and `kill -9` of its parent:
it notices the end of its input, and undoes everything then.
The reference cluster and users' applications both run through it.
"""

from __future__ import annotations

import logging
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from straybit.backends.containers.engine import COMPOSE_S, EngineError, ask_docker, find_engine
from straybit.backends.containers.leftovers import IN_USE, find_leftovers, remove

_LOG = logging.getLogger(__name__)


class DockerCall(msgspec.Struct, frozen=True, tag=True):
    """A call of the docker client, with more variables in `env`.

    With `may_fail`, its failure is ignored.
    """

    arguments: tuple[str, ...]
    env: Mapping[str, str] = {}
    may_fail: bool = False


class ComposeCall(DockerCall, frozen=True, kw_only=True):
    """A call of `docker compose`.

    `options` name the project and its files; `added` is the text of one more file.
    """

    options: tuple[str, ...]
    added: str = ""
    budget_s: float = COMPOSE_S


class Removal(msgspec.Struct, frozen=True, tag=True):
    """The removal of all containers, networks and volumes of a run, as by `straybit sweep`."""

    run: str


Action = DockerCall | ComposeCall | Removal


class _Request(msgspec.Struct, frozen=True):
    """An action, and the actions that undo it."""

    do: Action
    undo: tuple[Action, ...]


_REQUEST, _ERRORS = msgspec.json.Decoder(_Request), msgspec.json.Decoder(list[str])


class Guardian:
    """Performs actions; `close` undoes them, the last one first. Methods raise EngineError.

    It keeps the file descriptors `holds` open until everything is undone,
    and with them their locks.
    """

    def __init__(self, holds: Sequence[int] = ()) -> None:
        self._process = subprocess.Popen(
            [sys.executable, "-P", "-m", __name__],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            pass_fds=holds,
            start_new_session=True,  # so that Ctrl-C does not reach it
        )

    def do(self, action: Action, *, undo: Sequence[Action] = ()) -> None:
        """Perform an action. `undo` is performed later even if the action fails."""
        assert self._process.stdin is not None
        self._process.stdin.write(msgspec.json.encode(_Request(action, tuple(undo))) + b"\n")
        self._process.stdin.flush()
        assert self._process.stdout is not None
        _raise_errors(self._process.stdout.readline())

    def close(self) -> None:
        """Undo everything."""
        answers, _ = (
            self._process.communicate()
        )  # the first one may be that of an interrupted action
        _raise_errors(answers.strip().rpartition(b"\n")[2])


def _raise_errors(answer: bytes) -> None:
    """Raise the errors in an answer, except for empty networks that the engine keeps,
    which only get a warning.
    """
    errors = _ERRORS.decode(answer) if answer else ["the process that changes containers has ended"]
    if any(IN_USE not in error for error in errors):
        raise EngineError("; ".join(errors))
    for error in errors:
        _LOG.warning("straybit: %s; restart the engine, and `straybit sweep` removes it", error)


def _perform(action: Action) -> Sequence[str]:
    """Perform an action and return its errors."""
    try:
        if isinstance(action, Removal):
            with closing(find_engine(any_clock=True)) as engine:
                return [
                    line
                    for left in find_leftovers(engine)
                    if left.run == action.run
                    for line in remove(engine, left)
                ]
        if isinstance(action, ComposeCall):
            _compose(action)
        else:
            ask_docker(action.arguments, env=action.env)
    except EngineError as error:
        return [] if isinstance(action, DockerCall) and action.may_fail else [str(error)]
    return []


def _compose(call: ComposeCall) -> None:
    with TemporaryDirectory(prefix="straybit-") as folder:
        added = Path(folder, "compose.yaml")
        added.write_text(call.added)
        words = [
            "compose",
            "--progress",
            "quiet",
            *call.options,
            *([f"--file={added}"] if call.added else []),
        ]
        what = f"docker compose {call.arguments[0]} failed"
        ask_docker([*words, *call.arguments], env=call.env, budget_s=call.budget_s, what=what)


def main() -> None:
    """Perform the actions on standard input, then undo them."""
    undo: list[Action] = []

    def answer(errors: Sequence[str]) -> None:
        with suppress(BrokenPipeError):  # the parent was killed
            os.write(sys.stdout.fileno(), msgspec.json.encode(errors) + b"\n")

    for line in sys.stdin:
        request = _REQUEST.decode(line)
        undo[:0] = request.undo
        answer(_perform(request.do))
    answer([error for action in undo for error in _perform(action)])


if __name__ == "__main__":
    main()
