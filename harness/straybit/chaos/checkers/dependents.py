"""Tell the failure of a *dependent* from that of the stores behind it.

A dependent is a service that can only work while the stores do, such as a proxy or an application.
Its probe says so, and these rules then apply to it, whatever that probe asks.
"""

from __future__ import annotations

from straybit.chaos.checkers.availability import check_availability, find_unavailable
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import TrialHistory


def stores_work_since(history: TrialHistory) -> float:
    """Return when a fault last ended, or a probe of the stores last failed.

    An earlier success proves nothing: a leader that returns may take writes until it is deposed.
    """
    results = (result for probes in history.probes for result in probes.results)
    failures = (result.ended for result in results if result.failures and not result.dependent)
    ends = (period.ended for period in history.periods if period.ended is not None)
    return max([history.start, *failures, *ends])


def find_failed_dependent(history: TrialHistory, risk: Risk) -> str:
    """Return the service that alone is to blame for a risk, or an empty string."""
    if risk is Risk.NO_FAILOVER and (until := history.reverted) is not None:
        stores = find_unavailable(history)
        proxies = [check_availability(history, store, until=until).proxy for store in stores]
        return min(proxies, default="")
    if risk not in (Risk.NO_RECOVERY, Risk.LATE_RECOVERY) or history.recovery is None:
        return ""
    rounds = history.rounds(TrialStage.RECOVERY)
    if risk is Risk.NO_RECOVERY:
        rounds = rounds[-1:]
    elif (
        stores_work_since(history) - history.recovery.began
        > history.budgets[history.recovery.budget]
    ):
        return ""
    failures = [result for probes in rounds for result in probes.results if result.problems]
    return failures[-1].dependent if failures else ""


def excused_exits(history: TrialHistory) -> set[str]:
    """Return the services that may exit while their store is away, if their policy starts them."""
    was_away = bool(history.rot) or any(period.is_outage for period in history.periods)
    return set(history.dependents) if was_away else set()


def blameless(history: TrialHistory) -> set[str]:
    """Return the services that need not work yet, because a store or another service does not."""
    return set(history.dependents) - {find_failed_dependent(history, Risk.NO_RECOVERY)}


def own_budget_since(history: TrialHistory) -> float | None:
    """Return when the stores recovered, if only a dependent still fails. It gets a whole budget."""
    return stores_work_since(history) if find_failed_dependent(history, Risk.NO_RECOVERY) else None
