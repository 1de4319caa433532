"""Jobs that a broker has handed to a connection that straybit had closed.

A long poll may outlive its connection, and take the test's next job. That run fails, and the job
comes again after the broker's timeout. In a baseline, it would look like the work of a timer.
This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable

from straybit.engine.capture.messages import CapturedMessage

MAX_REDELIVERY_S = 120.0
"""The longest redelivery time of a job that straybit waits for."""


def time_until_redelivery(messages: Iterable[CapturedMessage], *, failed_ago_s: float) -> float:
    """Return the seconds until message brokers redeliver jobs sent to a closed connection.

    A failed run of the user's test command leaves such jobs unacknowledged.
    """
    timeouts = (message.protocol.redelivery_s(message) or 0.0 for message in messages)
    longest_s = max((seconds for seconds in timeouts if seconds <= MAX_REDELIVERY_S), default=0.0)
    return max(0.0, longest_s - failed_ago_s)
