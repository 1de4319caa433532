"""Commands in which compose would replace a variable that only straybit can fill in.

Compose turns `rm -rf /data/$KEY` into `rm -rf /data/`, and its model shows no trace of that.
So these functions ask compose for the description as it was written, with anchors resolved
and comments removed. A user's own variable of such a name is allowed where it cannot be that slip.
The commands of `backups` delete files, so there any variable without a value is refused.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryFile

from straybit.backends.containers.engine import EngineError
from straybit.targets.compose.description.asking import FileReader
from straybit.targets.compose.description.description import KEY, Description
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.mistakes import refuse

VARIABLES = ("ID", "KEY", "VALUE", "PREPARED", "WRITTEN")
_NEEDED = {"write": {"ID"}, "put": {"KEY", "VALUE"}, "get": {"KEY"}, "delete": {"KEY"}}
"""The variables that straybit fills in, by the key of the command."""

_VARIABLE = rf"\{{?({'|'.join(VARIABLES)})\b"
# `$$` comes first, so that dollar signs pair up from the left, as in compose.
_SINGLE_DOLLAR = re.compile(rf"\$\$|\${_VARIABLE}", re.ASCII)
_DOUBLE_DOLLAR = re.compile(rf"\$\$(?:{_VARIABLE})?", re.ASCII)
_WITHOUT_DEFAULT = re.compile(r"\$\$|\$(?:([a-z_]\w*)|\{([a-z_]\w*)\})", re.ASCII | re.IGNORECASE)
_PROBE_KEY = f"{KEY}-variables"
_MARKERS = {name: f"straybit-marks-{name.lower()}" for name in VARIABLES}

FindValues = Callable[[Collection[str]], Collection[str]]


@dataclass(frozen=True)
class SingleDollar:
    """The command `key` of a service or group, whose `variables` have a single dollar sign.

    `owner` is empty for a command that stands alone, such as the `traffic` of this machine.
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
        needs = "a value"
        if needed := " and ".join(f"$${name}" for name in sorted(_NEEDED.get(self.key, ()))):
            needs += f", and {needed} in the same command"
        return (
            f"{command} in {place} has {wrong} with a single dollar sign, which compose replaces, "
            f"usually with nothing; write {right}. A variable of your own needs {needs}"
        )


def find_single_dollars(source: Model, with_values: Collection[str] = ()) -> list[SingleDollar]:
    """Return the mistakes in a model whose variables compose has not replaced.

    The variables `with_values` are the user's own, unless the command lacks one of straybit's.
    """
    mistakes = []
    for key, owner, command in _commands_in(source):
        is_complete = _NEEDED.get(key, set()) <= set(_DOUBLE_DOLLAR.findall(command))
        own = with_values if is_complete else ()
        names = dict.fromkeys(filter(None, _SINGLE_DOLLAR.findall(command)))
        if variables := tuple(name for name in names if name not in own):
            mistakes.append(SingleDollar(key, owner, variables))
    for key, owner, command in _backup_commands_in(source):
        names = dict.fromkeys(filter(None, map("".join, _WITHOUT_DEFAULT.findall(command))))
        if variables := tuple(name for name in names if name not in with_values):
            mistakes.append(SingleDollar(key, owner, variables))
    return mistakes


def find_variables_with_values(ask: FileReader, names: Collection[str]) -> list[str]:
    """Return the variables that compose replaces with something. `ask` must name files."""
    probe = {_PROBE_KEY: {name: f"${{{name}:+yes}}" for name in names}}
    with TemporaryFile() as file, suppress(EngineError):
        file.write(json.dumps(probe).encode())
        file.seek(0)
        model = json.loads(ask("--file=-", "config", "--format=json", stdin=file))
        return [name for name in names if model.get(_PROBE_KEY, {}).get(name)]
    return []


def _commands_in(source: Model) -> Iterator[tuple[str, str, str]]:
    """Yield the key, owner and text of each command. `description_in` refuses all other forms."""
    description = source.get(KEY)
    if not isinstance(description, dict):
        return
    for key in Description().commands:
        value = description.get(key)
        by_owner = value if isinstance(value, dict) else {"": value}
        for owner, command in by_owner.items():
            if isinstance(command, str):
                yield key, owner, command


def _backup_commands_in(source: Model) -> Iterator[tuple[str, str, str]]:
    description = source.get(KEY)
    backups = description.get("backups") if isinstance(description, dict) else None
    for name, entry in backups.items() if isinstance(backups, dict) else ():
        for key in ("backup", "restore_files", "restore") if isinstance(entry, dict) else ():
            value = entry.get(key)
            for command in value.values() if isinstance(value, dict) else [value]:
                if isinstance(command, str):
                    yield key, f"backups.{name}", command


def read_source(ask: FileReader, *flags: str) -> Model:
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


def refuse_single_dollars(source: Model, files: Sequence[Path], find_values: FindValues) -> None:
    """Raise TargetError for the mistakes in `source`, which compose has merged from `files`.

    `find_values` returns which variables have a value, and is only called if that matters.
    """
    doubtful = {name for mistake in find_single_dollars(source) for name in mistake.variables}
    with_values = find_values(doubtful) if doubtful else ()
    mistakes = find_single_dollars(source, with_values)
    origins: dict[SingleDollar, list[Path]] = {}
    if mistakes and len(files) > 1:
        for file in files:  # a later file overrides an earlier one
            origins |= {mistake: [file] for mistake in _mistakes_of(file, with_values)}
    refuse([mistake.describe(origins.get(mistake, files)) for mistake in mistakes])


def _mistakes_of(file: Path, with_values: Collection[str]) -> list[SingleDollar]:
    ask = FileReader(["--project-name=straybit", f"--file={file}"], [file])
    with suppress(EngineError):  # it may be incomplete by itself
        return find_single_dollars(read_source(ask, "--no-consistency"), with_values)
    return []
