"""What straybit is waiting for, so that a display can tell slow from stuck."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass


@dataclass(frozen=True, eq=False)
class Wait:
    """A wait that `began` on the monotonic clock. `at_most_s` is None without a known limit."""

    what: str
    at_most_s: float | None
    began: float


_waits: list[Wait] = []


@contextmanager
def waiting_for(what: str, at_most_s: float | None = None) -> Iterator[None]:
    """Say what the block waits for. It neither prints nor enforces the limit.

    `what` completes "waiting for", as in "node-1 to catch up".
    Blocks may nest, in any thread. A display shows the one that began last.
    """
    wait = Wait(what, at_most_s, time.monotonic())
    _waits.append(wait)
    try:
        yield
    finally:
        _waits.remove(wait)


def current_wait() -> Wait | None:
    """Return the unfinished wait that began last."""
    latest = _waits[-1:]  # one step, because another thread may end it
    return latest[0] if latest else None
