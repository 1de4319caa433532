"""Find a user's compose files, and the folder of the suite that tests them."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import click

from straybit.cli._options import F
from straybit.inputs.suite_files import DESCRIPTION, FOLDER
from straybit.targets.compose.description.files import (
    FOR_KEY,
    default_files,
    named_files,
    without_override,
)
from straybit.targets.compose.description.own_file import split_files
from straybit.targets.compose.description.unusable import why_empty, why_unreadable


@dataclass(frozen=True)
class Project:
    """The `folder` of a suite, and the compose `files`. Either may not exist.

    `is_named` is false if the files were found by their default names.
    """

    folder: Path
    files: tuple[Path, ...]
    is_named: bool

    @property
    def description(self) -> Path:
        """The path of the suite's description."""
        return self.folder / DESCRIPTION

    @property
    def is_described(self) -> bool:
        """Whether the suite's description exists."""
        return os.path.lexists(self.description)

    def require_same_files(self) -> None:
        """Raise click.UsageError unless the existing description is that of `files`."""
        described = compose_files_of([self.description])
        if without_override(described) == without_override(compose_files_of(self.files)):
            return
        reason = f"It describes {list_files(described)}. Name another folder."
        if described == [self.description.resolve()]:
            problem = why_unreadable(self.description) or why_empty(self.description)
            problem = problem or f"has no top-level {FOR_KEY}."
            reason = f"It {problem} Correct it, or name another folder."
        raise click.UsageError(
            f"{self.folder} already has {DESCRIPTION}; nothing was written. {reason}"
        )


def files_option(command: F) -> F:
    """Add the option `files`."""
    option = click.option(
        "-f",
        "--file",
        "files",
        multiple=True,
        type=click.Path(path_type=Path, exists=True, dir_okay=False),
        help="Compose file; can be repeated. Default: those that `docker compose` finds.",
    )
    return option(command)


def find_project(folder: Path | None, files: Sequence[Path]) -> Project:
    """Complete the user's arguments. Without `files`, look for them as compose does.

    If they are in a parent folder, so is the suite, unless the current folder has one.
    """
    if named := named_files([str(file) for file in files]):
        return Project(folder or Path(FOLDER), tuple(named), is_named=True)
    found = default_files()
    if folder is None:
        is_here = not found or os.path.lexists(FOLDER)
        folder = Path(FOLDER if is_here else os.path.relpath(found[0].parent / FOLDER))
    return Project(folder, tuple(file.resolve() for file in found), is_named=False)


def compose_files_of(files: Sequence[Path]) -> list[Path]:
    """Return `files`, with a description replaced by the compose files that it names."""
    compose_files, _ = split_files([str(file) for file in files])
    return [Path(file).resolve() for file in compose_files]


def list_files(files: Sequence[Path]) -> str:
    """Return the paths of `files` for a message."""
    return " and ".join(map(os.path.relpath, files))
