"""What a check needs from whatever runs its subjects: tests (`worker`) or a command (`command`); and their runs."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Protocol

import msgspec

from straybit.check.digests import Digests, FlippedBytes
from straybit.check.evidence import ANSWERED
from straybit.check.judge import Failure, FlipEvidence
from straybit.check.reading import Exchange, Sent
from straybit.state.facts import StoredFacts
from straybit_faults.receipt import Receipt


class OutOfTimeError(Exception):
    """Raised by a Runner when the time for a step, or for the whole check, is over."""


class Runner(Protocol):
    """Runs one subject at a time. Methods return a Failure if the subject fails; an exception ends the whole check."""

    @property
    def is_impartial(self) -> bool:
        """Return whether subjects do not know the right values. Tests do, so that they fail without any check."""

    def prepare(self, subject: str) -> Failure | None:
        """Do everything that precedes the observed part, such as fixtures. Return None if that succeeded."""

    def call(self, limit_s: float, cut: Callable[[], None]) -> Failure | None:
        """Run the observed part. Return None if it passed.

        If it hangs, call `cut` to close its connections, so that it stops waiting for an answer. `limit_s` is
        how long it may take, unless the runner knows better. If it still continues for long, kill it.
        """

    def state(self) -> StoredFacts | None:
        """Return what the subject left behind; None if that cannot be known. Raises StateError."""

    def finish(self, limit_s: float, cut: Callable[[], None]) -> Failure | None:
        """Clean up after the observed part, within the same limits as `call`. Return None if that succeeded."""

    def renew(self) -> None:
        """Start a new process with new fixtures, because a flip left damage behind."""


class CallTrace(msgspec.Struct, frozen=True, kw_only=True):
    """What one call of a test showed from the inside.

    `listed` counts the exceptions that `straybit_integrity_errors` lists, even if something caught them.
    `errors` says where each exception that pytest reported was raised, and `texts` what it said.
    `is_own` means that the test itself raised all of them, by an assertion or a lookup.
    `raised` has the exceptions that were raised in functions which the test called, and `reached` says whether one
    of these functions returned the damaged value. Both are known only if the call was followed.
    """

    noted: Digests = Digests()
    listed: int = 0
    errors: tuple[str, ...] = ()
    texts: tuple[str, ...] = ()
    is_own: bool = True
    raised: tuple[str, ...] = ()
    reached: bool = False


class Inside(Protocol):
    """Looks into the process of a subject, if that is possible; see `insight`."""

    def watch(self, damage: FlippedBytes | None, *, believes: bool, follows: bool) -> None:
        """Watch a damaged value until the next `watch`. With `believes`, checksum functions believe it."""

    def seen(self) -> CallTrace | None:
        """Return what happened since `watch`; None if the process is gone."""


class SubjectRun(msgspec.Struct, frozen=True, kw_only=True):
    """One run of a subject, with or without a flip. It ended at `ended`, in seconds since the epoch.

    `seen` is empty unless `was_watched`: the process of a command cannot be watched, and that of a test may have died.
    `sent` is the flipped message, and `differences` says how `state` differs from that of unharmed runs.
    """

    evidence: FlipEvidence
    took_s: float = 0.0
    ended: float = 0.0
    exchange: Exchange = Exchange()
    state: StoredFacts | None = None
    seen: CallTrace = CallTrace()
    was_watched: bool = False
    receipt: Receipt | None = None
    sent: Sent | None = None
    differences: tuple[str, ...] = ()

    def with_evidence(self, **changes: Any) -> SubjectRun:  # noqa: ANN401 - fields of FlipEvidence
        """Return the same with other evidence."""
        return msgspec.structs.replace(self, evidence=msgspec.structs.replace(self.evidence, **changes))

    @property
    def trouble(self) -> str:
        """Return why the subject did not pass; an empty string if it did."""
        if self.evidence.hung:
            return "it hangs"
        return "" if self.evidence.failure is None else self.evidence.failure.what

    @property
    def end(self) -> tuple[object, ...]:
        """Return everything by which the ends of two runs can be compared, except for words."""
        if self.evidence.hung:
            return ("hung",)  # everything else depends on the moment at which it was stopped
        return (self.evidence.failure is None, self.seen.errors, self.evidence.wire, len(self.differences))

    @property
    def refusals(self) -> tuple[str, ...]:
        """Return the error replies that no unharmed run got."""
        return tuple(text for text in self.evidence.wire if ANSWERED in text)
