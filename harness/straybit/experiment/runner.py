"""What the rerun driver needs from whatever runs its subjects: tests, or a command."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

import msgspec

from straybit.state.facts import StoredFacts

BASELINE_RUNS = 3
"""Number of baseline runs. The first fills caches and pools, and the others are compared."""


class Failure(msgspec.Struct, frozen=True, kw_only=True):
    """Why a test, or a command, did not pass.

    `notices` tells whether this counts as noticing the corruption.
    A test's failure doesn't: it knows the right values.
    `by_check` means that a checksum or a signature complained, and not luck.
    `silent` means that the subject reported success,
    and only a comparison with other runs shows the failure.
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
        """Return whether subjects do not know the right values.

        Tests do, so that they fail without any check.
        """

    def prepare(self, subject: str) -> Failure | None:
        """Do everything that precedes the observed part, such as fixtures.

        Return None if that succeeded.
        """

    def call(self, limit_s: float, cut: Callable[[], None]) -> Failure | None:
        """Run the observed part. Return None if it passed.

        If it hangs, call `cut` to close its connections, so that it stops waiting for an answer.
        `limit_s` is
        how long it may take, unless the runner knows better.
        If it still continues for long, kill it.
        """

    def state(self) -> StoredFacts | None:
        """Return what the subject left behind; None if that cannot be known. Raises StateError."""

    def finish(self, limit_s: float, cut: Callable[[], None]) -> Failure | None:
        """Clean up after the observed part, within the same limits as `call`.

        Return None if that succeeded.
        """

    def renew(self) -> None:
        """Start a new process with new fixtures, because a flip left damage behind."""
