"""What a description lets a copy and its traffic reach."""

from __future__ import annotations

import re

import msgspec

from straybit.chaos.errors import TargetError
from straybit.targets.announce import announce
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.group import STARTED
from straybit.targets.compose.copying.addresses import address_variables
from straybit.targets.compose.description.hints import Hints
from straybit.targets.compose.description.reach import describe_reach


def lacks_seal(hints: Hints) -> bool:
    """Return whether a `Disaster` needs another copy than the other tests have, if any."""
    return bool(hints.backups and (hints.may_reach or not hints.copy))


def sealed(application: Application, hints: Hints) -> Hints:
    """Return the hints for a copy that reaches nothing, and that is all the traffic reaches."""
    announce("A Disaster runs on a copy of the application, which reaches no outside host.")
    traffic = hints.traffic
    if not hints.copy and _bypasses_copy(application, hints) and application.summaries(*STARTED):
        announce("Leaving out `traffic`, which would reach your own containers.")
        traffic = ""
    return msgspec.structs.replace(hints, may_reach=(), traffic=traffic)


def _bypasses_copy(application: Application, hints: Hints) -> bool:
    command = hints.traffic
    if not (command and isinstance(command, str)):
        return False
    return address_variables(application.model).keys().isdisjoint(re.findall(r"\w+", command))


def check_reach(application: Application, hints: Hints, *, has_function: bool) -> None:
    """Warn of `may_reach`. Raise TargetError for traffic that would go to the original."""
    if hints.may_reach:
        announce(describe_reach(hints.may_reach))
    if has_function or not _bypasses_copy(application, hints):
        return
    advice = "Run it in a service, as in `traffic: {SERVICE: COMMAND}`."
    if variables := [f"$${name}" for name in address_variables(application.model)]:
        advice = (
            f"Use its addresses, with two dollar signs: {', '.join(variables)}. "
            f"For example: curl -fsS http://{variables[0]}/"
        )
    if application.summaries(*STARTED):
        raise TargetError(
            f"`traffic` runs on this machine, and would reach your own containers, "
            f"but the tests run on a copy. {advice}"
        )
    announce(f"`traffic` runs on this machine, where the copy has none of your ports. {advice}")
