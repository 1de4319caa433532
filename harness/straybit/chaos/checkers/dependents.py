"""Tell the failure of a *dependent* from that of the stores behind it.

A dependent is a service that can only work while the stores do, such as a proxy or an application.
Its probe says so, and these rules then apply to it, whatever that probe asks.
"""

from __future__ import annotations

from straybit.chaos.checkers.availability import check_availability, find_unavailable
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.recovery import check_recovery
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import ProblemKind, short_name
from straybit.chaos.history.records import ProbeResult, TrialHistory

TELLING_EXITS = 2
"""How many exits show that a dependent keeps exiting.

The first may still belong to a start from before the stores worked.
"""


def stores_work_since(history: TrialHistory) -> float:
    """Return the time since which all stores of a trial have worked without interruption.

    That is the end of the last fault or of the stores' last failed probe, whichever is later.
    An earlier success proves nothing: a leader that returns may take writes until it is deposed.
    """
    results = (result for probes in history.probes for result in probes.results)
    failures = (result.ended for result in results if result.failures and not result.dependent)
    ends = (period.ended for period in history.periods if period.ended is not None)
    return max([history.start, *failures, *ends])


def find_failed_dependent(history: TrialHistory, risk: Risk) -> str:
    """Return the caller or user's proxy that caused a failed recovery or failover, if any.

    Return an empty string if a store may be the cause, or for any other kind of harm.
    """
    if risk is Risk.NO_FAILOVER and (until := history.reverted) is not None:
        stores = find_unavailable(history)
        proxies = [check_availability(history, store, until=until).proxy for store in stores]
        stranded = find_stranded(history)
        return min(proxies, default=stranded.dependent if stranded else "")
    if risk not in (Risk.NO_RECOVERY, Risk.LATE_RECOVERY) or history.recovery is None:
        return ""
    if risk is Risk.LATE_RECOVERY and any(layout.late for layout in history.workloads):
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


def find_any_failed_dependent(history: TrialHistory) -> str:
    """Return a caller or proxy of the stores that did not work again in time, or ""."""
    risks = [Risk.NO_RECOVERY, Risk.NO_FAILOVER]
    start = history.recovery
    if start is not None and check_recovery(history).is_late(history.budgets[start.budget]):
        risks.append(Risk.LATE_RECOVERY)
    return next(filter(None, (find_failed_dependent(history, risk) for risk in risks)), "")


def lacks_only_subscription(history: TrialHistory) -> bool:
    """Return whether a recovery failed only because a caller did not renew its pub/sub channels."""
    last = history.rounds(TrialStage.RECOVERY)[-1:]
    kinds = {problem.kind for probes in last for problem in probes.failures}
    return kinds == {ProblemKind.UNSUBSCRIBED}


def find_stranded(history: TrialHistory) -> ProbeResult | None:
    """Return the last probe of a caller during the fault if that probe failed, or else None.

    This applies only if the test required callers to work during the fault.
    """
    if history.dependents_within_s is None:
        return None
    rounds = (one for one in history.rounds(TrialStage.FAULT) if one.results[0].dependent)
    last = [probes.results[-1] for probes in rounds][-1:]
    return next((result for result in last if result.failures), None)


def has_store_returned(history: TrialHistory) -> bool:
    """Return whether a trial's faults hit a store without erasing its data.

    Return False if they hit only the services that use the stores.
    """
    if any(period.emptied_services for period in history.periods):
        return False
    hit = {short_name(name) for period in history.periods for name in period.services}
    return not (hit and hit.issubset(history.dependents))


def excused_exits(history: TrialHistory) -> set[str]:
    """Return the services that may exit in a trial without that counting as a crash.

    They may exit because a service that they need was down.
    Their restart policy must start them again.
    """
    was_away = bool(history.rot) or any(period.is_outage for period in history.periods)
    racing = {name for period in history.periods if period.is_race for name in period.services}
    return racing.union(map(short_name, racing), history.dependents) if was_away else set()


def keeps_exiting(history: TrialHistory) -> bool:
    """Return whether a failing caller exits after each start, although its stores work."""
    name, since = find_failed_dependent(history, Risk.NO_RECOVERY), stores_work_since(history)
    exits = [one for one in history.exits if one.service == name and one.t > since and not one.host]
    return len(exits) >= TELLING_EXITS and history.probes[-1].failures[0].kind is ProblemKind.DOWN


def blameless(history: TrialHistory) -> set[str]:
    """Return the callers that are not to blame for a failed recovery.

    They cannot be expected to work yet, since a store or another service is still down.
    """
    return set(history.dependents) - {find_failed_dependent(history, Risk.NO_RECOVERY)}


def own_budget_since(history: TrialHistory) -> float | None:
    """Return when the stores recovered, which starts the time limit for a caller's recovery.

    Return None unless the stores work and a caller still fails.
    """
    return stores_work_since(history) if find_failed_dependent(history, Risk.NO_RECOVERY) else None
