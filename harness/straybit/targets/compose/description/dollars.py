"""Commands in which compose would replace a variable that only straybit can fill in.

Compose turns `rm -rf /data/$KEY` into `rm -rf /data/`, and its model shows no trace of that.
So these functions ask compose for the description as it was written, with anchors resolved
and comments removed.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from straybit.backends.containers.engine import EngineError, ask_docker
from straybit.targets.compose.description.hints import KEY, Hints
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.mistakes import refuse

VARIABLES = ("ID", "KEY", "VALUE")

# `$$` comes first, so that dollar signs pair up from the left, as in compose.
_DOLLAR = re.compile(rf"\$\$|\$\{{?({'|'.join(VARIABLES)})\b", re.ASCII)
_MARKERS = {name: f"straybit-marks-{name.lower()}" for name in VARIABLES}


class AskCompose(Protocol):
    """Runs compose on some files, with more environment variables. Raises EngineError."""

    def __call__(self, *arguments: str, env: Mapping[str, str] = ...) -> str:
        """Return its output."""


@dataclass(frozen=True)
class SingleDollar:
    """The command `key` of a service or group, whose `variables` have a single dollar sign.

    `owner` is empty for the `traffic` of this machine.
    """

    key: str
    owner: str
    variables: tuple[str, ...]

    def describe(self, files: Sequence[Path]) -> str:
        """Return the mistake and its remedy. The command itself may contain a password."""
        command = f"`{self.key}` of {self.owner}" if self.owner else f"`{self.key}`"
        place = " or ".join(map(os.path.relpath, files))
        wrong = " and ".join(f"${name}" for name in self.variables)
        right = " and ".join(f"$${name}" for name in self.variables)
        return (
            f"{command} in {place} has {wrong} with a single dollar sign, which compose replaces, "
            f"usually with nothing; write {right}, or rename the variable if it is your own"
        )


def find_single_dollars(source: Model) -> list[SingleDollar]:
    """Return the mistakes in a model whose variables compose has not replaced."""
    mistakes = []
    for key, owner, command in _commands_in(source):
        names = filter(None, _DOLLAR.findall(command))
        if variables := tuple(dict.fromkeys(names)):
            mistakes.append(SingleDollar(key, owner, variables))
    return mistakes


def _commands_in(source: Model) -> Iterator[tuple[str, str, str]]:
    """Yield the key, owner and text of each command. `hints_in` refuses all other forms."""
    description = source.get(KEY)
    if not isinstance(description, dict):
        return
    for key in Hints().commands:
        value = description.get(key)
        by_owner = value if isinstance(value, dict) else {"": value}
        for owner, command in by_owner.items():
            if isinstance(command, str):
                yield key, owner, command


def read_source(ask: AskCompose, *flags: str) -> Model:
    """Return a model in which `VARIABLES` have not been replaced. Raises EngineError."""
    words = ["config", *flags, "--format=json"]
    try:
        output = ask(*words, "--no-interpolate")
    except EngineError:
        # Compose may need other variables, for example in the path of an included file.
        output = ask(*words, env=_MARKERS)
        for name, marker in _MARKERS.items():
            output = output.replace(marker, f"${{{name}}}")
    source: Model = json.loads(output)
    return source


def refuse_single_dollars(source: Model, files: Sequence[Path]) -> None:
    """Raise TargetError for the mistakes in `source`, which compose has merged from `files`."""
    mistakes = find_single_dollars(source)
    origins: dict[SingleDollar, list[Path]] = {}
    if mistakes and len(files) > 1:
        for file in files:  # a later file overrides an earlier one
            origins |= {mistake: [file] for mistake in _mistakes_of(file)}
    refuse([mistake.describe(origins.get(mistake, files)) for mistake in mistakes])


def _mistakes_of(file: Path) -> list[SingleDollar]:
    def ask(*arguments: str, env: Mapping[str, str] = {}) -> str:
        words = ["compose", "--project-name=straybit", f"--file={file}", *arguments]
        return ask_docker(words, env=env)

    with suppress(EngineError):  # it may be incomplete by itself
        return find_single_dollars(read_source(ask, "--no-consistency"))
    return []
