"""A process that changes a compose application, and undoes the changes when the process that started it has ended.

It survives Ctrl-C and `kill -9` of its parent: it notices the end of its input, and undoes everything then.
"""

from __future__ import annotations

import fcntl
import os
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory, gettempdir
from zlib import crc32

import msgspec

from straybit.backends.containers.engine import EngineError, ask_docker

ADDED = "{added}"
STEP_S = 900.0
"""Time limit for a step, which may have to download and build images."""


class Step(msgspec.Struct, frozen=True):
    """Arguments of the docker client. In them, `ADDED` stands for a compose file with the text `added`.

    `what` is the beginning of the error if it fails.
    """

    arguments: tuple[str, ...]
    added: str = ""
    what: str = "docker failed"
    may_fail: bool = False


class _Request(msgspec.Struct, frozen=True):
    """A step, and the steps that undo it."""

    do: Step
    undo: tuple[Step, ...]


class _Answer(msgspec.Struct, frozen=True):
    """The output of a step, or the error in one line."""

    text: str = ""
    error: str | None = None


_REQUEST, _ANSWER = msgspec.json.Decoder(_Request), msgspec.json.Decoder(_Answer)


class Guardian:
    """Performs steps; `close` undoes them, the last one first. Methods raise EngineError."""

    def __init__(self, project: str, engine: str) -> None:
        name = f"straybit-{os.getuid()}-{project}-{crc32(engine.encode()):08x}.lock"
        with Path(gettempdir(), name).open("a") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                raise EngineError(f"another run of straybit uses {project}; wait until it has ended") from None
            self._process = subprocess.Popen(
                [sys.executable, "-P", "-m", __name__],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                pass_fds=[lock.fileno()],  # it is held until everything is undone
                start_new_session=True,  # so that Ctrl-C does not reach it
            )

    def do(self, step: Step, *, undo: Sequence[Step] = ()) -> str:
        """Perform a step and return its output. `undo` is performed later even if the step fails."""
        assert self._process.stdin is not None
        self._process.stdin.write(msgspec.json.encode(_Request(step, tuple(undo))) + b"\n")
        self._process.stdin.flush()
        assert self._process.stdout is not None
        return self._answer(self._process.stdout.readline())

    def close(self) -> None:
        """Undo everything."""
        answers, _ = self._process.communicate()  # the first one may be that of an interrupted step
        self._answer(answers.strip().rpartition(b"\n")[2])

    def _answer(self, line: bytes) -> str:
        if not line:
            raise EngineError("the process that changes the application has ended")
        answer = _ANSWER.decode(line)
        if answer.error is not None:
            raise EngineError(answer.error)
        return answer.text


def _perform(step: Step) -> _Answer:
    with TemporaryDirectory(prefix="straybit-") as folder:
        path = Path(folder, "compose.yaml")
        path.write_text(step.added)
        try:
            words = [str(path) if word == ADDED else word for word in step.arguments]
            return _Answer(ask_docker(words, what=step.what, budget_s=STEP_S))
        except EngineError as error:
            return _Answer(error=None if step.may_fail else str(error))


def main() -> None:
    """Perform the steps on standard input, then undo them."""
    undo: list[Step] = []

    def answer(result: _Answer) -> None:
        with suppress(BrokenPipeError):  # the parent was killed
            os.write(sys.stdout.fileno(), msgspec.json.encode(result) + b"\n")

    for line in sys.stdin:
        request = _REQUEST.decode(line)
        undo[:0] = request.undo
        answer(_perform(request.do))
    errors = [result.error for step in undo if (result := _perform(step)).error is not None]
    answer(_Answer(error="; ".join(errors) or None))


if __name__ == "__main__":
    main()
