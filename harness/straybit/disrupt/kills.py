"""The kills of a plan that must be left out."""

from __future__ import annotations

from collections.abc import Iterable

from straybit.disrupt.faults import CallFault, receiver_of
from straybit.disrupt.model import PlannedFault
from straybit.targets.compose.services import ComposeServices


def refused_kills(
    plan: Iterable[PlannedFault], services: ComposeServices
) -> dict[PlannedFault, str]:
    """Return the kills that would destroy something or hit nothing, each with the reason."""
    reasons = {}
    for planned in plan:
        if planned.fault is not CallFault.KILLED:
            continue
        victim = receiver_of(planned.key)
        if victim not in services.names:
            reasons[planned] = f"{victim} does not run between tests (start it before straybit)"
        elif refusal := services.stop_refusal(victim):
            advice = refusal.advice[0].lower() + refusal.advice[1:]
            reasons[planned] = f"{refusal.reason} ({advice})"
    return reasons
