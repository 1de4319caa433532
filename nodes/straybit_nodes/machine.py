"""The machine on which a node runs: clocks, random numbers and sleeping threads.

Nodes use this module instead of `time` and `secrets`.
This allows several nodes to run in one process, each on its own machine,
whose time may be simulated.
"""

from __future__ import annotations

import secrets
import time
from contextvars import ContextVar


class Machine:
    """The real machine; a simulation overrides every method."""

    def monotonic(self) -> float:
        """Return the seconds of the event loop's clock, which is the same on all nodes of a run."""
        return time.monotonic()

    def time_ns(self) -> int:
        """Return the nanoseconds since 1970."""
        return time.time_ns()

    def token_hex(self, size: int) -> str:
        """Return `size` random bytes as hex digits."""
        return secrets.token_hex(size)

    def sleep(self, seconds: float) -> None:
        """Block the calling thread, which must not be the event loop's thread."""
        time.sleep(seconds)


MACHINE: ContextVar[Machine] = ContextVar("machine", default=Machine())  # noqa: B039 - the default has no state
"""The machine of the running node; tasks and threads that the node starts inherit it."""


def monotonic() -> float:
    """See Machine."""
    return MACHINE.get().monotonic()


def time_ns() -> int:
    """See Machine."""
    return MACHINE.get().time_ns()


def token_hex(size: int) -> str:
    """See Machine."""
    return MACHINE.get().token_hex(size)


def sleep(seconds: float) -> None:
    """See Machine."""
    MACHINE.get().sleep(seconds)
