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
    """The application that the user has asked to test: compose files, or selected containers.

    Containers are selected by name or by label. If nothing is given, compose finds its default
    file. Raises ValueError if there are both files and containers.
    """

    files: Sequence[str] = ()
    containers: Sequence[str] = ()
    labels: Sequence[str] = ()

    def __post_init__(self) -> None:
        if self.files and (self.containers or self.labels):
            raise ValueError("--file cannot be used with --container or --label.")

    def find(self, engine: Engine) -> ContainerGroup:
        """Return the application that the user has chosen, by its compose files or its containers.

        Raises EngineError.
        """
        if self.containers or self.labels:
            return Selection(engine, self.containers, self.labels)
        return Application(engine, self.files)
