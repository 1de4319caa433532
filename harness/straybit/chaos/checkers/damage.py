"""Which differences in the state are damage.

Whatever is wrong or missing at the end of the recovery is damage.
So is a wrong value that came and went, with one exception: nodes rightly see a peer differently
while it is down. After a disruption, such a value only counts if a message was changed, too.
"""

from __future__ import annotations

import math
from functools import partial

from straybit.chaos.checkers.attribution import receiver_of
from straybit.chaos.checkers.spread import Spread
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import Damage, TrialHistory


def check_damage(history: TrialHistory) -> Spread:
    """Find the wrong values in the services' data during a trial, and trace how they spread."""
    spread = Spread(receivers_of(history), partial(_owner_of, history))
    excused_from, excused_until = excused_span(history)
    after_recovery = history.last_state(TrialStage.RECOVERY)
    after_aftershock = history.last_state(TrialStage.AFTERSHOCK)
    for reading in history.states:
        if reading is after_recovery or reading is after_aftershock:
            spread.add(reading.wrong + reading.missing, reading.step, at=reading.at)
            continue
        is_excused = excused_from <= reading.at < excused_until
        if not is_excused or reading.stage is TrialStage.AFTERSHOCK:
            spread.add(reading.wrong, reading.step, at=reading.at)
    return spread


def excused_span(history: TrialHistory) -> tuple[float, float]:
    """Return the time span of a trial in which temporary changes of a node's state are harmless.

    Nodes rightly report a peer differently while it is down,
    so the span begins with the trial's first disruptive fault.
    It ends when a fault first corrupts a message.
    """
    if history.is_repair:
        return -math.inf, math.inf  # it may be what the test repairs
    disruptions = [period.began for period in history.periods if period.is_disruptive]
    changes = [receipt.sent for receipt in history.receipts if receipt.is_about_content]
    first_change = min((at for at in changes if at is not None), default=math.inf)
    return min(disruptions, default=math.inf), first_change


def receivers_of(history: TrialHistory) -> set[str]:
    """Return the services that a trial's faults hit directly, from which damage may spread.

    If the trial has faults on links, those are the receivers of the affected messages.
    """
    on_links = [period for period in history.faults if period.links]
    missed = [period for period in on_links if not period.receipts]
    periods = missed if on_links else history.periods
    aimed_at = {service for period in periods for service in period.services}
    # On a shared link, and between groups or replicas, only the receipts show who got a message.
    return aimed_at.union(map(receiver_of, history.receipts))


def damage_handed_on(history: TrialHistory, spread: Spread) -> list[Damage]:
    """Return the wrong values that one service of an application has passed on to another.

    This applies only to an application without replicas.
    For the trial's outcome, all its services count as one server, so such a value counts as stored
    and not as spread.
    """
    if history.application_replicas != ():
        return []
    damages = sorted(spread.all_damage)
    return [damage for damage in damages if not is_receiver(history, damage.service)]


def is_receiver(history: TrialHistory, service: str) -> bool:
    """Return whether a fault directly hit a service, or another one on the same server.

    Unlike `Spread`, this never treats a whole application as one server.
    """
    servers = {_server_of(history, receiver) for receiver in receivers_of(history)}
    return _server_of(history, service) in servers


def _server_of(history: TrialHistory, service: str) -> str:
    return history.servers.get(service, service)


def _owner_of(history: TrialHistory, service: str) -> str:
    replicas = history.application_replicas
    if replicas is None or service in replicas:
        return _server_of(history, service)
    return "the application"
