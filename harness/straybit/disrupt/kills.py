"""The kills of a plan that must be left out."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from straybit.disrupt.faults import CallFault
from straybit.disrupt.model import PlannedFault
from straybit.targets.compose.services import ComposeServices


def refused_kills(
    victims: Mapping[PlannedFault, str], services: ComposeServices, keepers: Collection[str] = ()
) -> dict[PlannedFault, str]:
    """Return the kills that would destroy something or hit nothing, each with the reason.

    `keepers` are the services that keep data themselves, as mocks and mail catchers do.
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
        elif victim in keepers and victim not in services.hints.may_restart:
            advice = f"if it does not, pass --may-restart {victim}"
            reasons[planned] = f"{victim} may keep its data in memory ({advice})"
    return reasons
