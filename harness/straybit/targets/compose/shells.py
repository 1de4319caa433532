"""Run a user's command in a container, also if its image has no shell."""

from __future__ import annotations

import re
import shlex

from straybit.backends.containers.containers import Containers
from straybit.backends.containers.engine import EngineError

_QUOTED = re.compile(r"""'[^']*'|"[^"$`]*"|\\.""")
_SHELL_SYNTAX = re.compile(r"[|&;<>()$`\n]")


class ContainerShells:
    """Runs commands with `sh`, and remembers which containers have none. Thread-safe."""

    def __init__(self, containers: Containers) -> None:
        self._containers = containers
        self._has_shell: dict[str, bool] = {}

    def run(self, name: str, command: str) -> str:
        """Return the output of a command. Raises EngineError if it fails."""
        if self._has_shell.get(name, True):
            try:
                output = self._containers.execute(name, ["sh", "-c", command])
            except EngineError:
                if name in self._has_shell or not self._lacks_shell(name):
                    raise
            else:
                self._has_shell[name] = True
                return output
        output = self._containers.execute(name, split_plain_command(command, name))
        self._has_shell[name] = False
        return output

    def _lacks_shell(self, name: str) -> bool:
        try:
            output = self._containers.execute(name, ["sh", "-c", "echo"], check=False)
        except EngineError:  # it is not running
            return False
        return bool(output.strip())  # the runtime prints why it cannot start a program


def split_plain_command(command: str, container: str) -> list[str]:
    """Return the words of a command. Raises EngineError if it needs a shell."""
    try:
        words = shlex.split(command)
    except ValueError as error:
        raise EngineError(f"{command!r} is not a command: {error}") from None
    if _SHELL_SYNTAX.search(_QUOTED.sub("", command.strip())):
        raise EngineError(
            f"{container} has no `sh`, which {command!r} needs. "
            "Write one program with its arguments, without pipes or variables."
        )
    return words
