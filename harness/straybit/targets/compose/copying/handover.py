"""A seed as one process of a run passes it to the others."""

from __future__ import annotations

from typing import Protocol

import msgspec

from straybit.backends.containers.guardian import FolderRemoval, Removal
from straybit.targets.compose.copying.footprint import Footprint


class Handover(msgspec.Struct, frozen=True, kw_only=True):
    """A seed that one process passes to the others, with the actions that remove it.

    `starter` is a pickled `CopyStarter`, for the application that `key` describes.
    """

    key: str
    starter: bytes
    removal: list[FolderRemoval | Removal]


class SeedKeeper(Protocol):
    """A process that outlasts all copies of a run. `owner` identifies it in labels."""

    owner: str

    def find_seed(self) -> Handover | None:
        """Return the seed that the keeper has been given, if any."""

    def keep_seed(self, handover: Handover, footprint: Footprint) -> None:
        """Give the keeper a seed, and return once it has taken on the seed's removal."""
