"""Compare the longest time without a successful write with a test's limit."""

from __future__ import annotations

from operator import attrgetter

from straybit.chaos.checkers.ledger import write_logs
from straybit.chaos.checkers.load import excuse_delay
from straybit.chaos.checkers.outage import Outage, find_outages
from straybit.chaos.durations import format_duration
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.trial.data_expectations import require_workload
from straybit.chaos.trial.failures import fail, void


def check_outage(history: TrialHistory, limit_s: float) -> None:
    """Check that no outage of writes during a trial lasted longer than `limit_s` seconds.

    Raises TrialFailed if one did, and InvalidTrial if one may have.
    """
    require_workload(history, "expect_outage")
    outages = sorted(find_outages(history), key=attrgetter("seconds"), reverse=True)
    excuses = {
        outage: excuse_delay(history, outage.seconds, since=outage.began, limit_s=limit_s)
        for outage in outages
        if outage.seconds > limit_s
    }
    if excuses:
        worst = min(excuses, key=excuses.__getitem__)
        failure = f"{_describe(worst, history)}, expected at most {limit_s:g} s"
        fail(history, failure, unless=excuses[worst])

    for store in write_logs(history):
        if store.layout.why_stopped:
            void(history, f"{store.layout.why_stopped}, so expect_outage cannot tell")
    if not outages or any(outage.at_most_s > limit_s for outage in outages):
        void(history, "the workload paused during the fault, so expect_outage cannot tell")


def _describe(outage: Outage, history: TrialHistory) -> str:
    nodes = " or ".join(outage.nodes)
    description = f"no write through {nodes} succeeded for {format_duration(outage.seconds)}"
    earlier = [one for one in history.periods if one.began < outage.began + outage.seconds]
    if earlier:
        description += f" around {max(earlier, key=attrgetter('began')).description}"
    return description
