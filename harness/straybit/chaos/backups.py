"""What a kind of target can do with a user's commands for a backup and a restore."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future
from contextlib import AbstractContextManager
from typing import NamedTuple, Protocol

from straybit.chaos.errors import UnsupportedError
from straybit.chaos.history.backup import FolderChange


class Loss(NamedTuple):
    """The receipt of each node that has lost files, and a line if data may have survived."""

    receipts: dict[str, str]
    survivors: str = ""


class Drill(Protocol):
    """The `nodes` of one store, and their commands. Methods raise InvalidTrial.

    A command that names no service runs in the `leader`.
    """

    nodes: tuple[str, ...]

    def prepare(self) -> None:
        """Find the folders of the data and the backups. Raises FlipIdError, too."""

    def prepare_store(self) -> str:
        """Let the store behave like a large one. Return why it does not, or an empty string."""

    def churn(self) -> str:
        """Make the store checkpoint or compact once. Return why that failed, or an empty string."""

    def begin_backup(self, leader: str) -> Future[str]:
        """Start the command. Its result says how it has failed, and is empty after a success."""

    def filling_disk(self) -> AbstractContextManager[Callable[[], bool]]:
        """Leave the backup almost no room during a block. Yield a check that it has used it up."""

    def inspect_folder(self) -> FolderChange | None:
        """Count the files of the backups, if their folder is known."""

    def describe_archive(self) -> str:
        """Return what a node says is wrong with the archive of its log, or an empty string."""

    def halt(self) -> None:
        """Kill the nodes at one instant."""

    def restart(self) -> None:
        """Start them again, and wait until all services work."""

    def lose_data(self, pattern: str) -> Loss:
        """Give the halted nodes new containers and empty volumes. `pattern` matches their data."""

    def restore(self, leader: str, *, inspect_empty: Callable[[], None]) -> str:
        """Run the commands, and start the nodes. Return how a command has failed, if one has.

        If the nodes start without any files, `inspect_empty` is called before the next command.
        """


class Backups:
    """A target without such commands."""

    def drill(self, name: str, fault: str, *, keeps_old: bool, fills_disk: bool) -> Drill:
        """Return the drill of a store. It changes nothing yet. Raises FlipIdError."""
        raise UnsupportedError(f"{fault} needs a compose file with `backups` in x-straybit")
