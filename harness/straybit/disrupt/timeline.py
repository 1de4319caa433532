"""The events around a fault, for a report.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

from straybit.capture.replies import refusal_in
from straybit.disrupt.faults import CallFault
from straybit.disrupt.model import AppliedFault, MoveResult
from straybit.disrupt.results import TimelineEvent
from straybit.disrupt.steps import OrderStep
from straybit.targets.compose.traffic import ends_of

WRITES_BEFORE = 3
WRITES_AFTER = 8
MAX_RUNS = 6


def timeline_of(
    fault: CallFault,
    applied: AppliedFault,
    hit: OrderStep,
    calls: Sequence[OrderStep],
    moves: Sequence[MoveResult],
) -> tuple[TimelineEvent, ...]:
    """Return the writes around the call that was `hit`, the fault, and the runs of the test."""
    writes = [hit, *(call for call in calls if call.is_write and call is not hit)]
    writes.sort(key=lambda call: call.messages[0].at)
    index = next(number for number, call in enumerate(writes) if call is hit)
    shown = writes[max(0, index - WRITES_BEFORE) : index + WRITES_AFTER + 1]
    # Messages have the times of the proxy, which may run on another machine.
    hit_at = applied.receipt.sent or hit.messages[0].at
    moments = [TimelineEvent(call.messages[0].at - hit_at, _describe(call)) for call in shown]
    moments.append(TimelineEvent(0.0, f"fault: {fault.label}"))
    if applied.ended - applied.began > 1:
        moments.append(TimelineEvent(applied.ended - applied.began, "the fault ended"))
    moments += _runs(moves, applied.began)
    moments.sort(key=lambda moment: moment.at_s)
    return tuple(TimelineEvent(round(moment.at_s, 2) + 0.0, moment.what) for moment in moments)


def _describe(call: OrderStep) -> str:
    sender, receiver = ends_of(call.messages[0])
    refusal = next(filter(None, map(refusal_in, call.replies)), "")
    return f"{sender} -> {receiver}: {call.key.name}" + (f", {refusal}" if refusal else "")


def _runs(moves: Sequence[MoveResult], start: float) -> Iterator[TimelineEvent]:
    first, *later = [move for move in moves if move.ended]
    yield TimelineEvent(max(0.0, first.ended - start), f"the test {_outcome(first)}")
    for service in dict.fromkeys(first.exits):
        yield TimelineEvent(first.at - start, f"{service} had exited")
    series = [list(group) for _, group in groupby(later, key=lambda run: bool(run.failure))]
    for runs in series[:MAX_RUNS]:
        count = "the next run" if len(runs) == 1 else f"the next {len(runs)} runs"
        yield TimelineEvent(runs[-1].ended - start, f"{count} {_outcome(runs[-1])}")


def _outcome(run: MoveResult) -> str:
    return f"failed: {run.failure}" if run.failure else "passed"
