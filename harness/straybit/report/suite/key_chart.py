"""Lay out the operations of a violation below its faults. No I/O.

One proof can have gaps of a millisecond and of a minute, which no linear axis shows together.
So each beginning and each end is one step to the right of the one before, which keeps order
and overlap exact. The longest waits get a wider step, with their duration as a label.
"""

from __future__ import annotations

import itertools
from dataclasses import dataclass
from operator import attrgetter

from straybit.journal.data_checks import KeyFault, KeyOperation, KeyViolation

MIN_GAP_S = 0.5
MAX_GAPS = 3
GAP_PERCENT = 18
"""The width that the label of a gap needs on a phone."""


@dataclass(frozen=True)
class Bar:
    """A stretch of the axis, in percent. `right` is None if it never ends."""

    left: float
    right: float | None


@dataclass(frozen=True)
class KeyChart:
    """The bar of each fault and operation, and of each long gap with its seconds."""

    faults: list[tuple[KeyFault, Bar]]
    operations: list[tuple[KeyOperation, Bar]]
    gaps: list[tuple[float, Bar]]


@dataclass(frozen=True)
class _Event:
    at_s: float
    owner: KeyFault | KeyOperation
    is_end: bool = False
    number: int = 0


def chart_of(violation: KeyViolation) -> KeyChart:
    """Return the layout of a violation."""
    events = _order_events(violation)
    waits_s = [after.at_s - before.at_s for before, after in itertools.pairwise(events)]
    long_steps = [step for step, wait_s in enumerate(waits_s) if wait_s >= MIN_GAP_S]
    gaps = sorted(long_steps, key=waits_s.__getitem__)[-MAX_GAPS:]

    step_percent = (100 - GAP_PERCENT * len(gaps)) / max(1, len(waits_s))
    widths = [step_percent + GAP_PERCENT * (step in gaps) for step in range(len(waits_s))]
    places = [round(place, 2) for place in itertools.accumulate(widths, initial=0.0)]
    place_of = {(event.owner, event.is_end): places[step] for step, event in enumerate(events)}

    def bar_of(owner: KeyFault | KeyOperation) -> Bar:
        return Bar(place_of[owner, False], place_of.get((owner, True)))

    return KeyChart(
        faults=[(fault, bar_of(fault)) for fault in violation.faults],
        operations=[(operation, bar_of(operation)) for operation in violation.operations],
        gaps=[(waits_s[step], Bar(places[step], places[step + 1])) for step in sorted(gaps)],
    )


def _order_events(violation: KeyViolation) -> list[_Event]:
    """Order operations by their numbers, as the checkers do, and fit the faults in by time."""
    events = []
    for operation in violation.operations:
        events.append(_Event(operation.began_s, operation, number=operation.invoked))
        if operation.completed is not None:
            end = _Event(operation.ended_s, operation, is_end=True, number=operation.completed)
            events.append(end)
    events.sort(key=attrgetter("number"))

    for fault in violation.faults:
        for at_s, is_end in ((fault.began_s, False), (fault.ended_s, True)):
            if at_s is not None:
                earlier = sum(event.at_s <= at_s for event in events)
                events.insert(earlier, _Event(at_s, fault, is_end))
    return events
