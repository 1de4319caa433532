"""What a kind of target can do with a user's commands for a backup and a restore."""

from __future__ import annotations

from collections.abc import Callable, Collection
from concurrent.futures import Future
from contextlib import AbstractContextManager
from typing import NamedTuple, Protocol

from straybit.chaos.errors import UnsupportedError
from straybit.chaos.examiner import Examiner
from straybit.chaos.history.backup import FolderChange
from straybit.chaos.history.problems import Problem


class Loss(NamedTuple):
    """The receipt of each node that has lost files, and a line if data may have survived."""

    receipts: dict[str, str]
    survivors: str = ""


class RestoreWitness(Protocol):
    """Reads the data at two moments of a restore."""

    def inspect_empty(self, nodes: Collection[str]) -> None:
        """These nodes have started without any files, and the next command will fill them."""

    def inspect_restored(self, *, writer: str, file_count: int) -> None:
        """The commands have ended, and the application does not run yet, apart from any `writer`.

        They have written `file_count` files to the volumes of the services that are no stores.
        """


class Drill(Examiner, Protocol):
    """The `nodes` of one store, or of the whole application. Methods raise InvalidTrial.

    A command that names no service runs in the `leader`.
    """

    nodes: tuple[str, ...]
    is_whole: bool

    def prepare(self) -> None:
        """Find the folders of the data and the backups. Raises FlipIdError, too."""

    def prepare_store(self) -> str:
        """Let the stores behave like large ones. Return why one does not, or an empty string."""

    def churn(self) -> str:
        """Make the stores checkpoint or compact once. Return why that failed, if it did."""

    def begin_backup(self, leader: str) -> Future[str]:
        """Start the command. Its result says how it has failed, and is empty after a success."""

    def filling_disk(self) -> AbstractContextManager[Callable[[], bool]]:
        """Leave the backup almost no room during a block. Yield a check that it has used it up."""

    def inspect_folder(self) -> FolderChange | None:
        """Count the files of the backups, if their folder is known."""

    def describe_archive(self) -> str:
        """Return what a node says is wrong with the archive of its log, or an empty string."""

    def interrupt(self) -> None:
        """Kill the stores at one instant. Without a store, kill all nodes."""

    def end_interruption(self) -> None:
        """Start them again, and wait until all services work."""

    def halt(self) -> None:
        """Kill all nodes at one instant."""

    def lose_data(self, pattern: str) -> Loss:
        """Give the halted nodes new containers and empty volumes. `pattern` matches their data."""

    def restore(self, leader: str, witness: RestoreWitness) -> str:
        """Run the commands, and start the nodes. Return how a command has failed, if one has."""

    def await_application(self) -> bool:
        """Return whether all services work in time."""

    def restart(self) -> None:
        """Stop the stores and the services that use them, start them again, and wait for them."""

    def check_servers(self) -> list[Problem]:
        """Run the own healthchecks of the stores, as far as they had passed before the backup."""


class Backups:
    """A target without such commands."""

    def drill(self, name: str, fault: str, *, keeps_old: bool, fills_disk: bool) -> Drill:
        """Return the drill of a name in `backups`. It changes nothing yet. Raises FlipIdError."""
        raise UnsupportedError(f"{fault} needs a compose file with `backups` in x-straybit")
