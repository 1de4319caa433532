"""How long an application took to recover, from the calls that the proxies saw.

The test only samples the application, so there are two bounds.
Reports show the upper one, and `slow` needs the lower one. The test's own duration never counts.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from straybit.apps.disrupt.history import RunRecord, TrialRecord, WriteKind
from straybit.apps.disrupt.rules.usual import UsualRun, count_writes, end_of_stage
from straybit.targets.compose.network.traffic import TEST

USUAL_SLOWDOWN = 2
"""A call that takes this many times as long as in the baseline runs has not had to wait."""


@dataclass(frozen=True)
class RecoveryBounds:
    """Seconds since the end of the fault. `sign` is what proves the lower bound."""

    at_least_s: float
    at_most_s: float
    sign: str


def measure_recovery(
    usual: UsualRun, trial: TrialRecord, failed: Sequence[RunRecord]
) -> RecoveryBounds:
    """Return the bounds. `failed` are the follow-up runs in which the application did not work."""
    delays = [(0.0, ""), *_own_retry(usual, trial)]
    for run in (trial.run, *trial.follow_ups):
        delays += _slow_replies(usual, run, trial.ended)
        delays += _late_writes(usual, run, trial.ended)
    if not failed:
        delay_s, sign = max(delays)
        return RecoveryBounds(delay_s, delay_s, sign)

    # A dead connection in a pool fails one request, however late that comes.
    # So later runs only prove an outage from the first of them on.
    outage_s = _last_call(failed[-1]) - _first_call(failed[0])
    delay_s, sign = max([*delays, (outage_s, "the test's requests kept failing")])
    working = [run for run in trial.follow_ups if run.began > failed[-1].began]
    worked_at = _first_call(working[0]) if working else failed[-1].ended
    return RecoveryBounds(delay_s, max(delay_s, worked_at - trial.ended), sign)


def _first_call(run: RunRecord) -> float:
    return min((request.began for request in run.requests), default=run.ended)


def _last_call(run: RunRecord) -> float:
    return max((request.ended for request in run.requests), default=run.ended)


def _slow_replies(usual: UsualRun, run: RunRecord, since: float) -> Iterator[tuple[float, str]]:
    requests = [request for baseline in usual.runs for request in baseline.requests]
    longest_s = max((request.ended - request.began for request in requests), default=0.0)
    for request in run.requests:
        if not request.has_failed:
            waited_s = request.ended - max(request.began, since)
            yield waited_s - USUAL_SLOWDOWN * longest_s, f"{request.name} waited for its reply"


def _late_writes(usual: UsualRun, run: RunRecord, since: float) -> Iterator[tuple[float, str]]:
    usual_lags = (lag_s for baseline in usual.runs for lag_s, _ in _lags(usual, baseline, 0.0))
    longest_s = max(usual_lags, default=0.0)
    for lag_s, kind in _lags(usual, run, since):
        yield lag_s - longest_s, f"{kind} came late"


def _lags(usual: UsualRun, run: RunRecord, since: float) -> Iterator[tuple[float, WriteKind]]:
    """Yield how long after its step, or after `since`, each usual write of a worker came."""
    seen: Counter[WriteKind] = Counter()
    baseline = usual.runs[-1]
    due = count_writes(baseline, end_of_stage(baseline, len(run.steps)))
    for write in run.writes:
        kind = write.kind
        seen[kind] += 1
        if kind.caller == TEST or seen[kind] > due[kind] or not usual.has_fixed_count(kind):
            continue
        asked = (request for request in run.requests if request.callee == kind.caller)
        if any(request.began <= write.at <= request.ended for request in asked):
            continue
        causes = [step.began for step in run.steps if step.began <= write.at]
        yield write.at - max(since, _first_call(run), *causes), kind


def _own_retry(usual: UsualRun, trial: TrialRecord) -> Iterator[tuple[float, str]]:
    """Yield how long the command paused before it repeated a call, if it is itself under test."""
    requests = trial.run.requests
    failed = [request for request in requests if request.has_failed]
    if not usual.history.is_command_judged or not failed:
        return
    later = [request for request in requests if request.began > failed[-1].began]
    if later and later[0].name == failed[-1].name:
        yield later[0].began - trial.ended, f"the retry of {later[0].name} came late"
