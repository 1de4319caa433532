"""Tell the failure of a proxy or an application from that of the store behind it."""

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
    failures = (result.ended for result in results if result.problems and not result.caller)
    ends = (period.ended for period in history.periods if period.ended is not None)
    return max([history.start, *failures, *ends])


def find_failed_caller(history: TrialHistory, risk: Risk) -> str:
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
    return failures[-1].caller if failures else ""
