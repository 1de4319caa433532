"""The engine's volumes, and those among them that are copies of the user's folders."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from straybit.backends.containers.details import Mount
from straybit.backends.containers.engine import Engine


def list_volumes(engine: Engine) -> dict[str, dict[str, Any]]:
    """Return the description of each of the engine's volumes, by name."""
    listing = engine.ask(lambda api: api.volumes(), "volumes cannot be listed")
    return {volume["Name"]: volume for volume in listing["Volumes"] or ()}


@dataclass(frozen=True, kw_only=True)
class Copies:
    """What stands in for the user's folders and files during a run."""

    data: frozenset[str] = frozenset()
    """The volumes for the folders in `copy_mounts`."""
    others: frozenset[str] = frozenset()
    """The volumes for other folders. Faults leave them alone, unless they may hold data."""
    files: frozenset[str] = frozenset()
    """The paths of the copies of single files, which are bind mounts."""

    @property
    def volumes(self) -> frozenset[str]:
        """The volumes for all folders."""
        return self.data | self.others

    def include(self, mount: Mount) -> bool:
        """Return whether a mount is one of them."""
        return mount.name in self.volumes or mount.source in self.files
