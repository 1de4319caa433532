"""Parse the `x-straybit` key of a compose file: settings that straybit cannot infer."""

from __future__ import annotations

import json
import re

import msgspec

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
    """

    reset: dict[str, str] = {}
    state: dict[str, str] = {}
    notices: dict[str, str] = {}
    may_damage: tuple[str, ...] = ()
    traffic: str = ""


def hints_in(model: Model, overrides: Hints) -> Hints:
    """Return the hints in a compose file, combined with `overrides`. Raises TargetError."""
    in_file = _read_hints(model)
    hints = Hints(
        reset=in_file.reset | overrides.reset,
        state=in_file.state | overrides.state,
        notices=in_file.notices | overrides.notices,
        may_damage=in_file.may_damage + overrides.may_damage,
        traffic=overrides.traffic or in_file.traffic,
    )
    _validate(hints, model)
    return hints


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
    for name in (*hints.reset, *hints.state, *hints.notices):
        if name not in model["services"]:
            suggestion = suggest_alternatives(name, model["services"], "there are")
            raise TargetError(f"There is no service {name!r}; {suggestion}")
