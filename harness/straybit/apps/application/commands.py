"""The commands that reset an application's data, and that print it."""

from __future__ import annotations

import subprocess
from typing import Protocol

from straybit.chaos.errors import TargetError
from straybit.quoting import gate
from straybit.targets.compose.description.description import Description

COMMAND_TIMEOUT_S = 60.0
MAX_ERROR_LENGTH = 200


class Stores(Protocol):
    """The `reset` and `state` commands of an application."""

    description: Description

    def reset(self) -> None:
        """Run the commands that prepare a run of the test."""

    def print_state(self) -> dict[str, str]:
        """Return the output of each `state` command."""


class LocalStores:
    """Runs the commands on this machine, where the servers have their own addresses."""

    def __init__(self, description: Description) -> None:
        self.description = description

    def reset(self) -> None:
        """See Stores. Raises TargetError."""
        for name, command in self.description.reset.items():
            run_here(f"--reset {name}", command)

    def print_state(self) -> dict[str, str]:
        """See Stores. Raises TargetError."""
        return {
            name: run_here(f"--state {name}", text) for name, text in self.description.state.items()
        }


def run_here(option: str, command: str) -> str:
    """Return the output of the command of an option. Raises TargetError."""
    try:
        done = subprocess.run(
            ["sh", "-c", command],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=COMMAND_TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise TargetError(f"{option} took more than {COMMAND_TIMEOUT_S:g} s. Print less.") from None
    if done.returncode:
        errors = gate.quote(done.stderr.decode(errors="replace").strip())[-MAX_ERROR_LENGTH:]
        raise TargetError(f"{option} exited with {done.returncode}: {errors}. Fix the command.")
    return done.stdout.decode(errors="backslashreplace")
