"""The kills of a plan that must be left out."""

from __future__ import annotations

import re
import shlex
from collections.abc import Collection, Mapping

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.history import DisruptHistory
from straybit.apps.disrupt.model import PlannedFault
from straybit.targets.compose.containers.services import ComposeServices

TAIL_BYTES = 65_536

_PATH = re.compile(r"(?<=\s)(?!/dev/|/proc/)/?\w[\w./-]*(?=\s|$)")


def refused_kills(
    victims: Mapping[PlannedFault, str], services: ComposeServices, keepers: Collection[str] = ()
) -> dict[PlannedFault, str]:
    """Return the kills that would destroy something or hit nothing, each with the reason.

    For `keepers`, see `memory_keepers`.
    """
    reasons = {}
    for planned, victim in victims.items():
        if planned.fault is not CallFault.KILLED:
            continue
        if victim not in services.names:
            reasons[planned] = f"{victim} does not run between tests (start it before straybit)"
        elif refusal := services.stop_refusal(victim):
            advice = refusal.advice[0].lower() + refusal.advice[1:]
            reasons[planned] = f"{refusal.reason} ({advice})"
        elif victim in keepers:
            advice = f"if it does not, pass --may-restart {victim}"
            reasons[planned] = f"{victim} may keep its data in memory ({advice})"
    return reasons


def memory_keepers(services: ComposeServices, history: DisruptHistory) -> set[str]:
    """Return the services that may keep data in memory, as mocks and mail catchers do."""
    tokens = history.baseline[-1].tokens
    printed = {
        name for name in services.description.state if not _prints_files(services, name, tokens)
    }
    return (printed | history.unread.keys()) - set(services.description.may_restart)


def _prints_files(services: ComposeServices, name: str, tokens: Collection[str]) -> bool:
    """Return whether the `state` of a service names a file or folder that has the test's data."""
    paths = shlex.join(_PATH.findall(services.description.state[name]))
    if not paths or not tokens:
        return False
    patterns = " ".join(f"-e {token}" for token in tokens)  # only letters and digits
    search = f"(ls {paths}; tail -c {TAIL_BYTES} {paths}) 2>/dev/null | grep -c {patterns} || true"
    return services.shell(name, search).strip() not in ("", "0")
