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
    """Proof that a store's data was erased before a restore, for each node that lost files.

    `survivors` describes any data that may have survived.
    """

    receipts: dict[str, str]
    survivors: str = ""


class RestoreWitness(Protocol):
    """An observer that reads a store's data before and after it is restored from a backup."""

    def inspect_empty(self, nodes: Collection[str]) -> None:
        """Read the data of nodes that started with empty volumes, before a restore fills them."""

    def inspect_restored(self, *, writer: str, file_count: int) -> None:
        """Read the data just restored from a backup, before the application can change it.

        `writer` is a service that had to run during the restore.
        `file_count` is how many files the restore wrote to volumes of services that are not stores.
        """


class Drill(Examiner, Protocol):
    """The steps of backing up, erasing and restoring one store or a whole application.

    Methods raise InvalidTrial.

    A backup or restore command that names no service runs in the node `leader`.
    """

    nodes: tuple[str, ...]
    is_whole: bool
    has_store: bool
    """Whether `interrupt` kills a store. Otherwise, it kills the application."""

    def prepare(self) -> None:
        """Find the folders in which the stores keep their data and their backups.

        Raises InvalidTrial and FlipIdError.
        """

    def prepare_store(self) -> str:
        """Make the stores behave like large, slow ones before their backup is tested.

        Return why that failed, or an empty string.
        """

    def churn(self) -> str:
        """Make the stores checkpoint or compact their files once. Return an error, or ""."""

    def begin_backup(self, leader: str) -> Future[str]:
        """Start the user's backup command, and return a future of its error message.

        The message is "" after a success.
        """

    def filling_disk(self) -> AbstractContextManager[Callable[[], bool]]:
        """Keep the disk that receives a backup almost full during a `with` block.

        Yield a function that tells whether the backup has used up the remaining space.
        """

    def inspect_folder(self) -> FolderChange | None:
        """Count the files in the backup folder that predate the backup, and those it wrote.

        Return None if the description names no backup folder.
        """

    def describe_archive(self) -> str:
        """Return what a node says is wrong with the archiving of its write-ahead log, or ""."""

    def interrupt(self) -> None:
        """Kill the stores at one instant, to interrupt a running backup.

        If there is no store, kill all nodes.
        """

    def end_interruption(self) -> None:
        """Start the nodes that were killed during a backup, and wait until all services work."""

    def halt(self) -> None:
        """Kill all nodes whose data is about to be erased, at one instant."""

    def lose_data(self, pattern: str) -> Loss:
        """Erase the data of the nodes that were killed for a restore test.

        They get new containers and empty volumes.
        `pattern` matches the values that they have stored.
        """

    def restore(self, leader: str, witness: RestoreWitness) -> str:
        """Run the user's commands that restore a backup, and start the nodes.

        Return a command's error, or "".
        """

    def await_application(self) -> bool:
        """Wait for the application after a restore. Return whether all services work in time."""

    def restart(self) -> None:
        """Restart the stores and the services that use them after a restore, and wait for them."""

    def check_servers(self) -> list[Problem]:
        """Run the stores' healthchecks that passed before the backup, and return the problems."""


class Backups:
    """The interface for testing a target's backups. This base class refuses every such test."""

    def drill(self, name: str, fault: str, *, keeps_old: bool, fills_disk: bool) -> Drill:
        """Return an object that tests the backup `name` of the description by restoring it.

        It changes nothing yet. Raises FlipIdError.
        """
        raise UnsupportedError(f"{fault} needs a compose file with `backups` in x-straybit")
