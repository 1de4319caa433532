"""Check which hosts a description lets a copy and its `traffic` command reach."""

from __future__ import annotations

import re
from typing import TypeVar

import msgspec

from straybit.chaos.errors import TargetError
from straybit.chaos.history.visitor import VISITOR, names_visitor
from straybit.targets.announce import announce
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.group import STARTED
from straybit.targets.compose.copying.addresses import address_variables
from straybit.targets.compose.copying.attempts import IN_PLACE
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.reach import describe_reach
from straybit.targets.compose.writes.visits import read_visits

F = TypeVar("F")


def lacks_seal(description: Description) -> bool:
    """Return whether testing the described backups needs an extra, fully sealed copy.

    That is so if the other tests work in place, or on a copy that may call outside hosts.
    """
    return bool(description.backups and (description.may_call or not description.copy))


def sealed(
    application: Application, description: Description, function: F | None
) -> tuple[Description, F | None]:
    """Return a description changed so that its copy reaches no outside host, for tests of backups.

    Also return the user's `function` that generates traffic. If the traffic would reach the user's
    own containers, it is removed from the description, and the function is None.
    """
    announce("A Disaster runs on a copy of the application, which reaches no outside host.")
    description = msgspec.structs.replace(description, may_call=())
    is_meant_for_original = not description.copy and (
        function or _bypasses_copy(application, description)
    )
    if is_meant_for_original and application.summaries(*STARTED):
        announce("Leaving out `traffic`, which would reach your own containers.")
        return msgspec.structs.replace(description, traffic=""), None
    return description, function


def _bypasses_copy(application: Application, description: Description) -> bool:
    command = description.traffic
    if not (command and isinstance(command, str)):
        return False
    return address_variables(application.model).keys().isdisjoint(re.findall(r"\w+", command))


def require_copy(application: Application, description: Description) -> None:
    """Raise TargetError if a description has `copy: false` and a setting that needs a copy.

    Examples are `prepare` and `visits`, which would change the user's own data.
    """
    if description.copy:
        return
    if description.prepare:
        raise TargetError(
            "`prepare` would change your own data. Remove either it or `copy: false`."
        )
    if description.visits:
        raise TargetError("`visits` would change your own data. Remove either it or `copy: false`.")
    for key, commands in description.commands.items():
        if any(map(names_visitor, commands)) and VISITOR not in application.model["services"]:
            raise TargetError(
                f"`{key}` names the visitor, which only a copy has. Remove `copy: false`."
            )


def check_reach(application: Application, description: Description, *, has_function: bool) -> None:
    """Raise TargetError if a description's commands would reach the original instead of the copy.

    Also warn the user if `may_call` lets the copy reach outside hosts.
    """
    require_copy(application, description)
    list(read_visits(application, description))  # a mistake in their files needs no copy
    if not description.copy:
        if description.may_call:
            announce("`may_call` has no effect with `copy: false`.")
        return
    if description.may_call:
        announce(describe_reach(description.may_call))
    if has_function or not _bypasses_copy(application, description):
        return
    advice = "Run it as the visitor, whose `localhost` is the copy: `traffic: {visitor: COMMAND}`."
    if variables := [f"$${name}" for name in address_variables(application.model)]:
        advice += (
            f" Or use the copy's addresses, with two dollar signs: {', '.join(variables)}. "
            f"For example: curl -fsS http://{variables[0]}/"
        )
    advice += f"\n{IN_PLACE}"
    if application.summaries(*STARTED):
        raise TargetError(
            f"`traffic` runs on this machine, and would reach your own containers, "
            f"but the tests run on a copy. {advice}"
        )
    announce(f"`traffic` runs on this machine, where the copy has none of your ports. {advice}")
