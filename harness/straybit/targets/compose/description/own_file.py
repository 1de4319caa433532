"""A description in a file of its own, which stands for the compose file that it names.

Compose parses that file too, so variables and dollar signs mean the same in both places.
"""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from straybit.backends.containers.engine import ask_docker
from straybit.chaos.errors import TargetError
from straybit.targets.compose.description.files import has_top_level_key
from straybit.targets.compose.description.hints import KEY
from straybit.targets.compose.description.links import Model

FOR_KEY = f"{KEY}-for"
"""The key with the path of the compose file, relative to the description."""


@dataclass(frozen=True)
class DescriptionFile:
    """The file at `path`, which describes the services of `compose_file`."""

    path: Path
    compose_file: Path

    def add_to(self, model: Model, options: Sequence[str]) -> Model:
        """Return a model with the keys of both files. Raises TargetError and EngineError.

        `options` tell compose where to find the values of variables.
        """
        own = _parse(self.path, options).get(KEY) or {}
        shared = model.get(KEY) or {}
        if not (isinstance(own, dict) and isinstance(shared, dict)):
            raise TargetError(f"{KEY} must be a mapping.")
        if twice := [f"`{key}`" for key in own if key in shared]:
            raise TargetError(
                f"Both {os.path.relpath(self.path)} and {os.path.relpath(self.compose_file)} have "
                f"{' and '.join(twice)} in {KEY}. Keep each key in only one of them."
            )
        return {**model, KEY: shared | own}


def split_files(files: Sequence[str]) -> tuple[list[str], DescriptionFile | None]:
    """Return the compose files that the user means, and the description if one is among them.

    Raises TargetError and EngineError.
    """
    descriptions = [file for file in files if has_top_level_key(FOR_KEY, Path(file))]
    if not descriptions:
        return list(files), None
    if len(descriptions) > 1:
        raise TargetError(f"{' and '.join(descriptions)} each have {FOR_KEY}. Name only one.")
    description = _read_head(Path(descriptions[0]))
    paths = [description.compose_file if file in descriptions else Path(file) for file in files]
    return list(dict.fromkeys(os.path.abspath(path) for path in paths)), description  # noqa: PTH100 - compose does not follow links


def _read_head(path: Path) -> DescriptionFile:
    content = _parse(path, (), "--no-interpolate")
    if content.get("services"):
        raise TargetError(f"{path} has {FOR_KEY}, so its services belong in the compose file.")
    name = str(content.get(FOR_KEY) or "").replace("$$", "$")
    compose_file = path.resolve().parent / name
    if not compose_file.is_file():
        raise TargetError(
            f"{FOR_KEY} in {path} names {name!r}, which is not a file. "
            f"Write the path of the compose file, relative to {path.name}."
        )
    return DescriptionFile(path.resolve(), Path(os.path.normpath(compose_file)))


def _parse(path: Path, options: Sequence[str], *flags: str) -> Model:
    words = ["compose", "--project-name=straybit", *options, f"--file={path}"]
    words += ["config", *flags, "--format=json"]
    model: Model = json.loads(ask_docker(words, what=f"{os.path.relpath(path)} cannot be read"))
    return model
