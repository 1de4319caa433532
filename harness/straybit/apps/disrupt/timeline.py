"""The events around a fault, for a report.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

from straybit.apps.disrupt.history import RunRecord, TrialRecord
from straybit.apps.disrupt.results import TimelineEvent
from straybit.apps.disrupt.sites import CallSite
from straybit.engine.capture.replies import refusal_in
from straybit.quoting import gate
from straybit.targets.compose.network.traffic import ends_of

WRITES_BEFORE = 3
WRITES_AFTER = 8
MAX_RUNS = 6


def calls_around(hit: CallSite, calls: Sequence[CallSite]) -> list[tuple[float, str]]:
    """Return the times and names of the call that was `hit`, and of the writes around it."""
    writes = [call for call in calls if call.is_write or call is hit]
    index = next(number for number, call in enumerate(writes) if call is hit)
    shown = writes[max(0, index - WRITES_BEFORE) : index + WRITES_AFTER + 1]
    return [(call.at, gate.mask(_describe(call))) for call in shown]


def timeline_of(trial: TrialRecord) -> tuple[TimelineEvent, ...]:
    """Return the calls around a fault, the fault, and the runs of the test."""
    moments = [TimelineEvent(at - trial.began, call) for at, call in trial.calls]
    moments.append(TimelineEvent(0.0, f"fault: {trial.fault.label}"))
    if trial.ended - trial.began > 1:
        moments.append(TimelineEvent(trial.ended - trial.began, "the fault ended"))
    moments += _runs([trial.run, *trial.follow_ups], trial.began)
    if trial.retry is not None:
        step = trial.retry.steps[-1]
        what = f"straybit repeated {step.name}: {step.status or 'no success'}"
        moments.append(TimelineEvent(step.began - trial.began, what))
    moments.sort(key=lambda moment: moment.at_s)
    return tuple(TimelineEvent(round(moment.at_s, 2) + 0.0, moment.what) for moment in moments)


def _describe(call: CallSite) -> str:
    sender, receiver = ends_of(call.messages[0])
    refusal = next(filter(None, map(refusal_in, call.replies)), "")
    name = call.statement if call.statement and not call.key.after else call.key.name
    return f"{sender} -> {receiver}: {name}" + (f", {refusal}" if refusal else "")


def _runs(all_runs: Sequence[RunRecord], start: float) -> Iterator[TimelineEvent]:
    first, *later = all_runs
    yield TimelineEvent(max(0.0, first.ended - start), f"the test {_outcome(first)}")
    for service in dict.fromkeys(first.exits):
        yield TimelineEvent(max(0.0, first.ended - start), f"{service} exited")
    series = [list(group) for _, group in groupby(later, key=lambda run: bool(run.failure))]
    for runs in series[:MAX_RUNS]:
        count = "the next run" if len(runs) == 1 else f"the next {len(runs)} runs"
        yield TimelineEvent(runs[-1].ended - start, f"{count} {_outcome(runs[-1])}")


def _outcome(run: RunRecord) -> str:
    return f"failed: {run.failure}" if run.failure else "passed"
