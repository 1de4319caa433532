"""The work that services do after the test has ended, and how long it takes.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from straybit.apps.follow.evidence.shapes import traits_of
from straybit.apps.follow.route.choice import values_of
from straybit.apps.follow.route.kinds import MessageKind, kind_of
from straybit.apps.follow.route.requests import (
    is_hand_over,
    is_write,
)
from straybit.apps.follow.route.spelling import Excerpt
from straybit.apps.follow.route.value import carries, value_in_run
from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.targets.compose.network.traffic import TEST, ends_of
from straybit_faults.wire import Direction

MAX_WATCHED_VALUES = 10
"""Number of the test's values that are searched for in late messages."""

DELAY_FACTOR = 1.5
SPARE_S = 0.5
"""A run waits `DELAY_FACTOR` times as long as late work took in baseline runs, plus this."""


def watched_values(run: Capture) -> list[str]:
    """Return the best of the test's values, as they are in this run."""
    return values_of([run, run])[:MAX_WATCHED_VALUES]


def messages_with(values: Sequence[str], run: Sequence[CapturedMessage]) -> list[CapturedMessage]:
    """Return the messages that carry one of the values, or what may be computed from one."""
    return [
        message
        for message in run
        if _writes_a_result(message, values) or any(carries(message, value) for value in values)
    ]


def _writes_a_result(message: CapturedMessage, values: Sequence[str]) -> bool:
    """Return whether a request stores an amount, or a file that may be made from an upload."""
    if not is_write(message):
        return False
    has_upload = any(isinstance(value, Excerpt) for value in values)
    if has_upload and any(leaf.type == "bytes" for leaf in message.leaves):
        return True
    return any(trait.amount is not None for trait in traits_of([message]))


def is_work_pending(with_data: Sequence[CapturedMessage]) -> bool:
    """Return whether data waits in a queue, or was fetched from one and has not gone on."""
    queues = {ends_of(message)[1] for message in with_data if is_hand_over(message)}
    if not queues:
        return False
    last = with_data[-1]
    sender, receiver = ends_of(last)
    is_delivery = last.direction is Direction.DOWN and sender in queues and receiver != TEST
    was_fetched = any(ends_of(message)[0] in queues for message in with_data)
    return is_delivery or not was_fetched


def time_to_wait(value: str, runs: Iterable[Capture], idle: Sequence[CapturedMessage]) -> float:
    """Return how long a run must wait after the test for the value to finish its route."""
    background = set(map(kind_of, idle))
    delays = [delay for run in runs for delay in _delays(value, run.messages, background)]
    if not delays:
        return 0.0
    return DELAY_FACTOR * max(delays) + SPARE_S


def _delays(
    value: str, run: Sequence[CapturedMessage], background: set[MessageKind]
) -> list[float]:
    """Return how long after the test's last message each later step came."""
    text = value_in_run(value, run)
    if not text:
        return []
    times: dict[MessageKind, float] = {}
    for message in run:
        kind = kind_of(message)
        # A service may read the same data again and again, but each request is new work.
        is_new = kind not in times or (message.direction is Direction.UP and kind not in background)
        is_computed = kind not in background and _writes_a_result(message, [text])
        if is_new and (is_computed or carries(message, text)):
            times[kind] = message.at
    test_times = [message.at for message in run if TEST in ends_of(message)]
    test_end = max(test_times, default=min(times.values(), default=0.0))
    return [at - test_end for at in times.values() if at > test_end]
