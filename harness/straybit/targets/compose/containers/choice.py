"""The user's choice of an application: compose files, or containers."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from straybit.backends.containers.engine import Engine
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.group import ContainerGroup
from straybit.targets.compose.containers.selection import Selection


@dataclass(frozen=True)
class ApplicationChoice:
    """Compose `files`, or the names and labels of containers. Raises ValueError for both.

    If all are empty, compose finds its file.
    """

    files: Sequence[str] = ()
    containers: Sequence[str] = ()
    labels: Sequence[str] = ()

    def __post_init__(self) -> None:
        if self.files and (self.containers or self.labels):
            raise ValueError("--file cannot be used with --container or --label.")

    def find(self, engine: Engine) -> ContainerGroup:
        """Return the application. Raises EngineError."""
        if self.containers or self.labels:
            return Selection(engine, self.containers, self.labels)
        return Application(engine, self.files)
