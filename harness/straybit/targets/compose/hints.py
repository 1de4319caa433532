"""Parse the `x-straybit` key of a compose file: settings that straybit cannot infer."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

import msgspec

from straybit.backends.containers.engine import EngineError
from straybit.targets.compose.files import find_dropped_key
from straybit.targets.compose.links import Model
from straybit.trial.errors import TargetError
from straybit_faults.names import suggest_alternatives

KEY = "x-straybit"


class Hints(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Commands and patterns, by service.

    `reset` has commands that prepare each run of the test.
    `state` has commands that print the data stored by the test.
    `notices` has patterns for the lines of a log that report damage.
    `may_damage` names servers outside the application that may receive corrupted values.
    `traffic` is the command that exercises the application in trials.
    `may_restart` names services that may be restarted although that empties their tmpfs.
    """

    reset: dict[str, str] = {}
    state: dict[str, str] = {}
    notices: dict[str, str] = {}
    may_damage: tuple[str, ...] = ()
    traffic: str = ""
    may_restart: tuple[str, ...] = ()


def hints_in(model: Model, overrides: Hints) -> Hints:
    """Return the hints in a compose file, combined with `overrides`. Raises TargetError."""
    in_file = _read_hints(model)
    hints = Hints(
        reset=in_file.reset | overrides.reset,
        state=in_file.state | overrides.state,
        notices=in_file.notices | overrides.notices,
        may_damage=in_file.may_damage + overrides.may_damage,
        traffic=overrides.traffic or in_file.traffic,
        may_restart=in_file.may_restart + overrides.may_restart,
    )
    _validate(hints, model)
    return hints


def ignored_hints(files: Sequence[Path]) -> Iterator[str]:
    """Yield a warning for each place in the compose files where hints are not read."""
    for place in find_dropped_key(KEY, files):
        yield f"{KEY} {place} is not read. Move it to the top level of {files[0].name}."


def refuse_hosts(sources: Mapping[str, str]) -> None:
    """Raise EngineError for these hosts, if there are any. `sources` says where each was found."""
    if not sources:
        return
    host, source = next(iter(sources.items()))
    options = " ".join(f"--may-damage {host}" for host in sources)
    raise EngineError(
        f"{source} {host}, where wrong values could damage data. "
        f"Allow that with {options}, or with `may_damage` in {KEY}."
    )


def _read_hints(model: Model) -> Hints:
    # Compose escapes each dollar sign as `$$` in its output, so undo that.
    unescaped = json.dumps(model.get(KEY) or {}).replace("$$", "$")
    try:
        return msgspec.convert(json.loads(unescaped), Hints)
    except msgspec.ValidationError as error:
        keys = ", ".join(Hints.__struct_fields__)
        raise TargetError(f"{KEY}: {error}. Its keys are {keys}.") from error


def _validate(hints: Hints, model: Model) -> None:
    for pattern in hints.notices.values():
        try:
            re.compile(pattern)
        except re.error as error:
            message = f"notices: {pattern!r} is not a regular expression: {error}"
            raise TargetError(message) from error
    for name in (*hints.reset, *hints.state, *hints.notices, *hints.may_restart):
        if name not in model["services"]:
            suggestion = suggest_alternatives(name, model["services"], "there are")
            raise TargetError(f"There is no service {name!r}; {suggestion}")
