"""A description in a file of its own, which stands for the compose files that it names.

Compose parses that file too, so variables and dollar signs mean the same in both places.
"""

from __future__ import annotations

import json
import os
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from straybit.chaos.errors import TargetError
from straybit.quoting import gate
from straybit.targets.compose.description.asking import FileReader
from straybit.targets.compose.description.description import KEY
from straybit.targets.compose.description.dollars import look_up_variables, refuse_mistakes
from straybit.targets.compose.description.errors import shown
from straybit.targets.compose.description.files import FOR_KEY, locate_described, may_have_key
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.unusable import misspelling_of


@dataclass(frozen=True)
class DescriptionFile:
    """A description in a separate file, such as `straybit.yaml`, and the compose files it is for.

    `source` is its content, with no variable replaced.
    """

    path: Path
    compose_files: Sequence[Path]
    source: Model = field(repr=False, compare=False)

    def add_to(self, model: Model, options: Sequence[str]) -> Model:
        """Return a compose configuration with the settings of a separate description file added.

        `options` tell compose where to find the values of variables. Raises TargetError and
        EngineError.
        """
        # The description itself is left out, since it may require a variable that has no value.
        ask = FileReader(["--project-name=straybit", *options], [])
        refuse_mistakes(self.source, [self.path], partial(look_up_variables, ask))
        content = _parse(self.path, options)
        if KEY not in content and KEY not in model:
            raise TargetError(
                f"{os.path.relpath(self.path)} describes nothing: it has {FOR_KEY}, but no {KEY}. "
                "Add that key at the top level, without indentation."
            )
        own = content.get(KEY) or {}
        shared = model.get(KEY) or {}
        if not (isinstance(own, dict) and isinstance(shared, dict)):
            raise TargetError(f"{KEY} must be a mapping.")
        if twice := [f"`{shown(key)}`" for key in own if key in shared]:
            others = " or ".join(map(os.path.relpath, self.compose_files))
            raise TargetError(
                f"Both {os.path.relpath(self.path)} and {others} have "
                f"{' and '.join(twice)} in {KEY}. Keep each key in only one of them."
            )
        return {**model, KEY: shared | own}


def split_files(files: Sequence[str]) -> tuple[list[str], DescriptionFile | None]:
    """Resolve the files that the user has named into compose files and at most one description.

    A description file is replaced by the compose files that it names. Raises TargetError and
    EngineError.
    """
    candidates = [file for file in files if may_have_key(FOR_KEY, Path(file))]
    sources = {file: _parse(Path(file), (), "--no-interpolate") for file in candidates}
    descriptions = [file for file, source in sources.items() if FOR_KEY in source]
    if not descriptions:
        return list(files), None
    if len(descriptions) > 1:
        raise TargetError(f"{' and '.join(descriptions)} each have {FOR_KEY}. Name only one.")
    description = _check_source(Path(descriptions[0]), sources[descriptions[0]])
    paths: list[Path] = []
    for file in files:
        paths += description.compose_files if file in descriptions else [Path(file)]
    return list(dict.fromkeys(os.path.abspath(path) for path in paths)), description  # noqa: PTH100 - compose does not follow links


def _check_source(path: Path, content: Model) -> DescriptionFile:
    if wrong := misspelling_of(KEY, content):
        raise TargetError(f"{path} has no {KEY}. Write that instead of `{wrong}`.")
    if content.get("services"):
        raise TargetError(f"{path} has {FOR_KEY}, so its services belong in the compose file.")
    compose_files = locate_described(path, content.get(FOR_KEY))
    for file in compose_files:
        if not file.is_file():
            name = os.path.relpath(file, path.resolve().parent)
            raise TargetError(
                f"{FOR_KEY} in {path} names {gate.quote_address(name)!r}, which is not a file. "
                f"Write the path of the compose file, relative to {path.name}."
            )
    return DescriptionFile(path.resolve(), compose_files, content)


def _parse(path: Path, options: Sequence[str], *flags: str) -> Model:
    what = f"{os.path.relpath(path)} cannot be read"
    ask = FileReader(["--project-name=straybit", *options, f"--file={path}"], [path], what)
    output = ask("config", *flags, "--format=json")
    model: Model = json.loads(output)
    return model
