"""Seeded histories of one key, from a register that may lie."""

import random

from straybit.chaos.checkers.keys.promises import check_linearizability
from straybit.chaos.history.operations import (
    DataModel,
    Delete,
    Get,
    Operation,
    Origin,
    Put,
    PutIf,
    Status,
    StoreLayout,
)
from straybit.chaos.history.records import TrialHistory


def random_operations(seed, *, at_most=16):
    """Return overlapping operations. One without an answer takes effect late, or never."""
    dice = random.Random(seed)
    count = dice.randint(2, at_most)
    overlap = dice.choice([0.5, 2, 5])
    unknown_share = dice.choice([0, 0.15, 0.35])
    lie_share = dice.choice([0, 0.3, 0.6])
    values = [None]
    drafts = []
    for moment in range(count):
        lies = dice.random() < lie_share
        seen = dice.choice(values[-3:]) if lies else values[-1]
        value = f"v{moment}"
        condition = PutIf("k", value, dice.choice([None, seen, *values[-2:]]))
        request = dice.choices([Get("k"), Put("k", value), Delete("k"), condition], [4, 3, 1, 3])[0]
        status = Status.UNMET if request is condition and request.expected != seen else Status.OK
        has_effect = status is Status.OK and not isinstance(request, Get)
        began, ended = moment - dice.random() * overlap, moment + dice.random() * overlap
        if dice.random() < unknown_share:
            status, has_effect = Status.UNKNOWN, has_effect and dice.random() < 0.7
            delay = dice.uniform(0, 4)
            began, ended = began - delay, ended - delay
        elif dice.random() < 0.04:
            status, has_effect = Status.REFUSED, has_effect and lies
        if has_effect:
            values.append(getattr(request, "value", None))
        is_answered_read = isinstance(request, Get) and status is Status.OK
        drafts.append((request, began, ended, status, seen if is_answered_read else None))
    return in_order(drafts)


def in_order(drafts):
    """Return the operations for tuples of request, beginning, end, status and result."""
    times = sorted(time for draft in drafts for time in draft[1:3])
    events = {time: number for number, time in enumerate(times, 1)}
    return [
        Operation(
            node="a",
            request=request,
            began=began,
            ended=ended,
            invoked=events[began],
            completed=events[ended],
            status=status,
            result=result,
            origin=Origin.MIXED,
        )
        for request, began, ended, status, result in sorted(drafts, key=lambda draft: draft[1])
    ]


def history_of(operations):
    """Return a trial without a fault."""
    layout = StoreLayout(model=DataModel.MIXED, readers=("a",))
    return TrialHistory(budgets={}, log=operations, workloads=[layout])


def is_legal(operations):
    """Return whether straybit finds no violation, or None if its search has given up."""
    promise = check_linearizability(history_of(operations))
    return None if "reached its limit" in promise.reason else not promise.violations
