"""A snapshot of an application's files, as one process of a run passes it to the others."""

from __future__ import annotations

from typing import Protocol

import msgspec

from straybit.backends.containers.guardian import FolderRemoval, Removal
from straybit.targets.compose.copying.footprint import Footprint


class Handover(msgspec.Struct, frozen=True, kw_only=True):
    """A snapshot of an application's files, as one pytest process passes it to the others.

    `starter` is a pickled `CopyStarter`, for the application that `key` describes. `removal` has
    the actions that delete the snapshot.
    """

    key: str
    starter: bytes
    removal: list[FolderRemoval | Removal]


class SeedKeeper(Protocol):
    """A process that keeps the snapshot of an application's files until all copies are gone.

    `owner` identifies the process in Docker labels.
    """

    owner: str

    def find_seed(self) -> Handover | None:
        """Return the snapshot of the application's files that a test process has shared, if any."""

    def keep_seed(self, handover: Handover, footprint: Footprint) -> None:
        """Share a snapshot of the application's files with the other pytest processes.

        This returns once the process that keeps the snapshot has agreed to delete it at the end.
        """
