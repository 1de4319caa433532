"""A seed as one process of a run passes it to the others."""

from __future__ import annotations

from typing import Protocol

import msgspec

from straybit.backends.containers.guardian import FolderRemoval, Removal
from straybit.targets.compose.copying.footprint import Footprint


class Handover(msgspec.Struct, frozen=True, kw_only=True):
    """`starter` is a pickled `CopyStarter`, for the application that `key` describes."""

    key: str
    starter: bytes
    removal: list[FolderRemoval | Removal]


class SeedKeeper(Protocol):
    """A process that outlasts all copies of a run. `owner` identifies it in labels."""

    owner: str

    def find_seed(self) -> Handover | None:
        """Return what it has been given."""

    def keep_seed(self, handover: Handover, footprint: Footprint) -> None:
        """Return once it has taken on the removal of the seed."""
