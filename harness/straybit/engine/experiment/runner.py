"""The interface through which the rerun driver runs its subjects: tests, or a command."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

import msgspec

from straybit.engine.state.facts import StoredFacts

BASELINE_RUNS = 3
"""Number of baseline runs. The first fills caches and pools, and the others are compared."""


class Failure(msgspec.Struct, frozen=True, kw_only=True):
    """Why a test or a command did not pass.

    `notices` is true if this counts as noticing the corruption.
    A failed assertion does not count, because a test knows the right values.
    `by_check` means that a checksum or a signature failed, so noticing was not luck.
    `silent` means that the subject reported success, but its result differs from baseline runs.
    """

    what: str
    notices: bool = False
    by_check: bool = False
    silent: bool = False


class OutOfTimeError(Exception):
    """Raised by a Runner when the time for a step, or for the whole check, is over."""


class Runner(Protocol):
    """Runs one subject at a time.

    Methods return a Failure if the subject fails; an exception ends the whole check.
    """

    @property
    def is_impartial(self) -> bool:
        """Whether subjects run without knowing the expected values, as a plain command does.

        Tests know the expected values, so they fail even if the system under test checks nothing.
        """

    def prepare(self, subject: str) -> Failure | None:
        """Set up the subject, for example its fixtures.

        Return None if that succeeded.
        """

    def call(self, limit_s: float, cut: Callable[[], None]) -> Failure | None:
        """Run the test function or the command. Return None if it passed.

        The timeout is `limit_s`, unless the runner has its own.
        On timeout, call `cut` to close the subject's connections, which unblocks pending reads.
        Kill the subject if it still does not return.
        """

    def state(self) -> StoredFacts | None:
        """Return the data that the subject stored; None if unknown. Raises StateError."""

    def finish(self, limit_s: float, cut: Callable[[], None]) -> Failure | None:
        """Clean up after `call`. `limit_s` and `cut` have the same meaning as there.

        Return None if that succeeded.
        """

    def renew(self) -> None:
        """Start a new process with new fixtures, because a flip left damage behind."""
