"""The interface through which a target runs a user's backup and restore commands."""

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
    """The result of erasing a store's data: a receipt for each node that lost files.

    `survivors` describes any data that may have survived.
    """

    receipts: dict[str, str]
    survivors: str = ""


class RestoreWitness(Protocol):
    """An observer that reads the data before and after the commands of a restore."""

    def inspect_empty(self, nodes: Collection[str]) -> None:
        """Read the nodes that have started empty, before the next command fills them."""

    def inspect_restored(self, *, writer: str, file_count: int) -> None:
        """Read the restored data, before any service except `writer` uses it.

        `file_count` is how many files the restore wrote to volumes of services that are not stores.
        """


class Drill(Examiner, Protocol):
    """The steps of backing up, erasing and restoring one store or a whole application.

    Methods raise InvalidTrial.

    A command that names no service runs in the `leader`.
    """

    nodes: tuple[str, ...]
    is_whole: bool
    has_store: bool
    """Whether `interrupt` kills a store. Otherwise, it kills the application."""

    def prepare(self) -> None:
        """Find the folders of the data and the backups. May also raise FlipIdError."""

    def prepare_store(self) -> str:
        """Make the stores behave like large ones. Return why that failed, or ""."""

    def churn(self) -> str:
        """Make the stores checkpoint or compact once. Return why that failed, if it did."""

    def begin_backup(self, leader: str) -> Future[str]:
        """Start the backup command. The future gives its error, or "" after a success."""

    def filling_disk(self) -> AbstractContextManager[Callable[[], bool]]:
        """Keep the backup's disk almost full during a block.

        Yield a function that tells whether the backup has used up the remaining space.
        """

    def inspect_folder(self) -> FolderChange | None:
        """Count the old and the new files in the backup folder, or return None without one."""

    def describe_archive(self) -> str:
        """Return what a node says is wrong with the archive of its log, or an empty string."""

    def interrupt(self) -> None:
        """Kill the stores at one instant. Without a store, kill all nodes."""

    def end_interruption(self) -> None:
        """Start the killed nodes again, and wait until all services work."""

    def halt(self) -> None:
        """Kill all nodes at one instant."""

    def lose_data(self, pattern: str) -> Loss:
        """Give the halted nodes new containers and empty volumes. `pattern` matches their data."""

    def restore(self, leader: str, witness: RestoreWitness) -> str:
        """Run the restore commands, and start the nodes. Return a command's error, or ""."""

    def await_application(self) -> bool:
        """Wait for the application, and return whether all services work in time."""

    def restart(self) -> None:
        """Stop the stores and the services that use them, start them again, and wait for them."""

    def check_servers(self) -> list[Problem]:
        """Run those healthchecks of the stores that passed before the backup."""


class Backups:
    """The backups of a target. This default has none, and refuses every drill."""

    def drill(self, name: str, fault: str, *, keeps_old: bool, fills_disk: bool) -> Drill:
        """Return the drill for one entry of `backups`.

        It changes nothing yet. Raises FlipIdError.
        """
        raise UnsupportedError(f"{fault} needs a compose file with `backups` in x-straybit")
