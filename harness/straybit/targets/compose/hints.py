"""What a program can't know about a compose application: the key `x-straybit` of its file; pure."""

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

    `reset` has commands that prepare each run of the test,
    and `state` has commands that print what it leaves behind.
    `notices` has patterns for the lines of a log that report damage.
    `may_damage` names servers outside the application that may get wrong values.
    `traffic` is the command that uses the application in trials.
    """

    reset: dict[str, str] = {}
    state: dict[str, str] = {}
    notices: dict[str, str] = {}
    may_damage: tuple[str, ...] = ()
    traffic: str = ""


def hints_in(model: Model, more: Hints) -> Hints:
    """Return the hints in a compose file, extended and replaced by `more`. Raises TargetError."""
    try:
        own = msgspec.convert(
            json.loads(json.dumps(model.get(KEY) or {}).replace("$$", "$")), Hints
        )
        reset, state, notices = (
            own.reset | more.reset,
            own.state | more.state,
            own.notices | more.notices,
        )
        for pattern in notices.values():
            re.compile(pattern)
    except msgspec.ValidationError as error:
        raise TargetError(
            f"{KEY}: {error}; it takes {', '.join(Hints.__struct_fields__)}"
        ) from error
    except re.error as error:
        raise TargetError(
            f"notices: {error.pattern!r} is not a regular expression: {error}"
        ) from error
    for name in {*reset, *state, *notices} - model["services"].keys():
        raise TargetError(
            f"there is no service {name!r}; "
            f"{suggest_alternatives(name, model['services'], 'there are')}"
        )
    return Hints(
        reset, state, notices, own.may_damage + more.may_damage, more.traffic or own.traffic
    )
