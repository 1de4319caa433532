"""The process of a container that gets the signal to stop."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from straybit.backends.containers.engine import Engine, EngineError
from straybit.stores.roles import without_emulator

_SHELLS = frozenset({"sh", "ash", "bash", "dash", "ksh", "zsh"})
_INIT = "docker-init"
"""The program that `init: true` adds.

It passes the signal on to its child, and to no other process.
"""


@dataclass(frozen=True, kw_only=True)
class FirstProcess:
    """The main process of a container, which gets the signal of `docker stop`.

    `program` is the name of its program, and `children` has those of its child processes. `caught`
    is a bit mask of the signals that it handles.
    """

    program: str
    children: Sequence[str] = ()
    caught: int = 0
    is_behind_init: bool = False

    @property
    def server_of_shell(self) -> str:
        """The child program that a container's main process waits for, if that process is a shell.

        A shell loop that only sleeps has none.
        """
        servers = (child for child in self.children if child != "sleep")
        return next(servers, "") if self.program in _SHELLS else ""

    def handles(self, signal_number: int) -> bool:
        """Return whether a container's main process has a handler for a signal.

        Without one, Linux sends no signal to PID 1.
        """
        return bool(self.caught >> (signal_number - 1) & 1)


def find_first_process(engine: Engine, id: str) -> FirstProcess | None:
    """Return a container's main process; None if it does not run, or Docker cannot tell."""
    try:
        pid = engine.inspect(id, "it is gone").state.pid
        table = engine.ask(lambda api: api.top(id, "-o pid,ppid,caught,args"), "it has no `ps`")
        return parse_processes(table["Processes"] or (), str(pid))
    except (EngineError, ValueError, LookupError):
        return None


def parse_processes(rows: Sequence[Sequence[str]], pid: str) -> FirstProcess:
    """Parse the output of `ps` into a description of a container's main process.

    Each row has a pid, a parent, a signal mask and a command. Raises ValueError and LookupError.
    """
    programs = {row[0]: _program_of(row[-1]) for row in rows}
    masks = {row[0]: int(row[2], 16) for row in rows}
    is_behind_init = programs[pid] == _INIT
    if is_behind_init:
        pid = [row[0] for row in rows if row[1] == pid][0]  # noqa: RUF015 - an IndexError is wanted
    return FirstProcess(
        program=programs[pid],
        children=[programs[row[0]] for row in rows if row[1] == pid],
        caught=masks[pid],
        is_behind_init=is_behind_init,
    )


def _program_of(command: str) -> str:
    """Return the name of a command's program, without arguments, which may have a password."""
    return PurePosixPath(without_emulator(command).split()[0]).name.rstrip(":")
