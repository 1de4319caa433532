"""Detect commands in which compose would replace a variable that only straybit can fill in.

Compose turns `rm -rf /data/$KEY` into `rm -rf /data/`, and its model shows no trace of that.
So these functions ask compose for the description as it was written, with anchors resolved
and comments removed. A user's own variable of such a name is allowed where it cannot be that slip.
Any other variable must be set, or have a default. The commands of `backups` delete files, so there
an empty value is refused, too.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryFile

from straybit.backends.containers.engine import EngineError
from straybit.quoting.patterns import MASK
from straybit.targets.compose.description.asking import FileReader
from straybit.targets.compose.description.command_text import BACKUP_KEYS, why_unusable
from straybit.targets.compose.description.description import KEY, Description
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.description.mistakes import refuse
from straybit.targets.compose.description.source import Source

VARIABLES = ("ID", "KEY", "VALUE", "PREPARED", "WRITTEN")
_NEEDED = {"write": {"ID"}, "put": {"KEY", "VALUE"}, "get": {"KEY"}, "delete": {"KEY"}}
"""The variables that each command must use, by the key of the command."""

_VARIABLE = rf"\{{?({'|'.join(VARIABLES)})\b"
# `$$` comes first, so that dollar signs pair up from the left, as in compose.
_SINGLE_DOLLAR = re.compile(rf"\$\$|\${_VARIABLE}", re.ASCII)
_DOUBLE_DOLLAR = re.compile(rf"\$\$(?:{_VARIABLE})?", re.ASCII)
_WITHOUT_DEFAULT = re.compile(r"\$\$|\$(?:([a-z_]\w*)|\{([a-z_]\w*)\})", re.ASCII | re.IGNORECASE)
_NEEDING_VALUE = re.compile(rf"{_WITHOUT_DEFAULT.pattern}|\$\{{[^}}]*\}}", re.ASCII | re.IGNORECASE)
"""Matches a variable that needs a value.

It also matches a whole `${A:-$B}`, without a name: that works without B if A is set.
"""
_PROBE_KEY = f"{KEY}-variables"
_MARKERS = {name: f"straybit-marks-{name.lower()}" for name in VARIABLES}


@dataclass(frozen=True)
class Variables:
    """The environment variables that have a value when compose runs, and those that are unset."""

    with_values: Collection[str] = ()
    unset: Collection[str] = ()


LookUp = Callable[[Collection[str]], Variables]


@dataclass(frozen=True)
class SingleDollar:
    """A mistake in a description's command: `$NAME` where compose needs `$$NAME` to leave it alone.

    `key` names the command, and `owner` its service or group. `owner` is empty for a command that
    has none, such as a `traffic` that runs on this machine.
    """

    key: str
    owner: str
    variables: tuple[str, ...]

    def describe(self, files: Sequence[Path]) -> str:
        """Return an error message that tells the user to write `$$` instead of `$` in a command.

        It does not quote the command, which may contain a password.
        """
        command = _name_command(self.key, self.owner)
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


@dataclass(frozen=True)
class Command:
    """A command of the description as the user wrote it, with the YAML keys that lead to it."""

    key: str
    owner: str
    path: tuple[str, ...]
    text: str = field(repr=False)


def _name_command(key: str, owner: str) -> str:
    return f"`{key}` of {owner}" if owner else f"`{key}`"


def find_single_dollars(source: Model, with_values: Collection[str] = ()) -> list[SingleDollar]:
    """Find commands in a description that have `$NAME` where they need `$$NAME`.

    Compose would replace that variable before straybit can.

    `source` is the compose configuration before variables are replaced. The variables in
    `with_values` count as the user's own, unless the command lacks one of straybit's.
    """
    mistakes = []
    for command in _commands_in(source):
        is_complete = _NEEDED.get(command.key, set()) <= set(_DOUBLE_DOLLAR.findall(command.text))
        own = with_values if is_complete else ()
        names = dict.fromkeys(filter(None, _SINGLE_DOLLAR.findall(command.text)))
        if variables := tuple(name for name in names if name not in own):
            mistakes.append(SingleDollar(command.key, command.owner, variables))
    for command in _backup_commands_in(source):
        names = dict.fromkeys(filter(None, map("".join, _WITHOUT_DEFAULT.findall(command.text))))
        if variables := tuple(name for name in names if name not in with_values):
            mistakes.append(SingleDollar(command.key, command.owner, variables))
    return mistakes


def _other_variables_in(command: str) -> list[str]:
    """Return the variables that a description's command uses without a default value.

    Those that straybit fills in, such as `$ID`, are left out.
    """
    names = dict.fromkeys(filter(None, map("".join, _NEEDING_VALUE.findall(command))))
    return [name for name in names if name not in VARIABLES]


def _describe_unset(command: str, unset: Collection[str]) -> str:
    """Return an error message if a description's command uses unset variables, or else "".

    The result continues a sentence that names the command.
    """
    names = [name for name in _other_variables_in(command) if name in unset]
    if not names:
        return ""
    shown = dict.fromkeys(
        f"${name if _is_surely_variable(name, command) else MASK}" for name in names
    )
    return (
        f"has no value for {' and '.join(shown)}, so compose would leave a gap. "
        "Set your own variables in the shell or in .env, or write ${NAME:-} if one may be empty. "
        "For a variable of the script, or a dollar sign itself, write $$"
    )


def _is_surely_variable(name: str, command: str) -> bool:
    """Return whether a `$NAME` in a command is surely a variable.

    Otherwise, it may be the end of a password or a cookie with a dollar sign.
    """
    signs = [rf"\$\{{{name}\}}", rf"(?<![\w$])({name}=|(for|read) {name}\b)"]
    if re.fullmatch(r"[A-Z][A-Z_]+\d?", name):
        signs.append(rf"(?<!\w)\${name}\b")
    return any(re.search(sign, command) for sign in signs)


def look_up_variables(ask: FileReader, names: Collection[str]) -> Variables:
    """Ask compose which of the given environment variables are set, and which have a value.

    `ask` must name its compose files explicitly.
    """
    probe = {_PROBE_KEY: {name: [f"${{{name}:+yes}}", f"${{{name}+yes}}"] for name in names}}
    with TemporaryFile() as file, suppress(EngineError, KeyError):
        file.write(json.dumps(probe).encode())
        file.seek(0)
        answers = json.loads(ask("--file=-", "config", "--format=json", stdin=file))[_PROBE_KEY]
        return Variables(
            with_values=[name for name, (has_value, _) in answers.items() if has_value],
            unset=[name for name, (_, is_set) in answers.items() if not is_set],
        )
    return Variables()


def _commands_in(source: Model) -> Iterator[Command]:
    """Yield each command of an unparsed description, except those under `backups`.

    Malformed entries are skipped, since `description_in` refuses them.
    """
    description = source.get(KEY)
    if not isinstance(description, dict):
        return
    for key in Description().commands:
        for owner, text in _by_owner(description.get(key)):
            yield Command(key, owner, (key, owner) if owner else (key,), text)


def _backup_commands_in(source: Model) -> Iterator[Command]:
    description = source.get(KEY)
    backups = description.get("backups") if isinstance(description, dict) else None
    for name, entry in backups.items() if isinstance(backups, dict) else ():
        for key in BACKUP_KEYS if isinstance(entry, dict) else ():
            for service, text in _by_owner(entry.get(key)):
                path = ("backups", name, key, service) if service else ("backups", name, key)
                yield Command(key, f"backups.{name}", path, text)


def _by_owner(value: object) -> list[tuple[str, str]]:
    """Return the commands under one key of a description, each with its service or group.

    For a single command without a service, that name is empty.
    """
    by_owner = value if isinstance(value, dict) else {"": value}
    return [(owner, text) for owner, text in by_owner.items() if isinstance(text, str)]


def read_source(ask: FileReader, *flags: str) -> Model:
    """Read the compose configuration without replacing straybit's own variables, such as `$ID`.

    Raises EngineError.
    """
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


def refuse_mistakes(source: Model, files: Sequence[Path], look_up: LookUp) -> None:
    """Raise TargetError for each command of a description that would not run as it was typed.

    `source` is what compose has merged from `files`, with no variable replaced. `look_up` is only
    called if a variable matters.
    """
    doubtful = {name for mistake in find_single_dollars(source) for name in mistake.variables}
    for command in _commands_in(source):
        doubtful.update(_other_variables_in(command.text))
    variables = look_up(doubtful) if doubtful else Variables()

    mistakes = find_single_dollars(source, variables.with_values)
    origins: dict[SingleDollar, list[Path]] = {}
    if mistakes and len(files) > 1:
        for file in files:  # a later file overrides an earlier one
            origins |= {mistake: [file] for mistake in _mistakes_of(file, variables.with_values)}
    lines = [mistake.describe(origins.get(mistake, files)) for mistake in mistakes]
    refuse([*lines, *_find_other_mistakes(source, files, variables.unset)])


def _find_other_mistakes(
    source: Model, files: Sequence[Path], unset: Collection[str]
) -> Iterator[str]:
    commands = [*_commands_in(source), *_backup_commands_in(source)]
    written = Source(files if commands else ())
    for command in commands:
        entry = written.find([KEY, *command.path])
        problem = why_unusable(command.text, command.path[-1], entry.scalar if entry else None)
        if not problem and command.key not in BACKUP_KEYS:  # those are refused as single dollars
            problem = _describe_unset(command.text, unset)
        if problem:
            place = entry.place if entry else " or ".join(map(os.path.relpath, files))
            yield f"{_name_command(command.key, command.owner)} in {place} {problem}"


def _mistakes_of(file: Path, with_values: Collection[str]) -> list[SingleDollar]:
    ask = FileReader(["--project-name=straybit", f"--file={file}"], [file])
    with suppress(EngineError):  # it may be incomplete by itself
        return find_single_dollars(read_source(ask, "--no-consistency"), with_values)
    return []
