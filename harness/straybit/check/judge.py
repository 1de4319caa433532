"""The evidence of a repetition, its outcome by the table of all trials,
and what reports of checks call that; pure.
"""

from __future__ import annotations

from enum import StrEnum

import msgspec

from straybit.experiment.runner import Failure
from straybit.outcome import Evidence, Outcome, judge


class FlipResult(StrEnum):
    """What became of one flipped bit."""

    INVALID = "invalid"
    HUNG = "hung"
    NOTICED = "noticed"
    RETURNED = "returned wrong data"
    STORED = "stored wrong data"
    PASSED = "pass"


class FlipEvidence(msgspec.Struct, frozen=True, kw_only=True):
    """What was observed in one repetition.

    `wire` describes what the links showed but did not show in any unharmed run.
    `raised` names exceptions that no unharmed run raised, even if something caught them.
    `check` names the check that noticed the damage, because it can tell damage from data.
    `is_wrong` means that the test received the wrong value;
    whatever it did then says nothing about the product.
    `is_impartial` means that the subject doesn't know the right values, such as a command.
    `is_harmless` means that everything that a command prints
    and leaves behind is right in spite of the flip.
    `is_unread` means that the value was sent with a checksum, or over TLS,
    and nobody had a chance to verify it.
    """

    delivered: bool
    hung: bool = False
    wire: tuple[str, ...] = ()
    failure: Failure | None = None
    state_differs: bool = False
    raised: tuple[str, ...] = ()
    check: str = ""
    is_wrong: bool = False
    is_impartial: bool = False
    is_harmless: bool = False
    is_unread: bool = False

    @property
    def has_effect(self) -> bool:
        """Whether anything differed from unharmed runs, even if the flip was not delivered."""
        return self.hung or bool(self.wire) or self.failure is not None or self.state_differs

    @property
    def noticed_by(self) -> tuple[str, ...]:
        """Everything that noticed the corruption."""
        if self.check:
            return (self.check,)
        if self.is_wrong:
            return ()
        failed = (self.failure.what,) if self.failure is not None and self.failure.notices else ()
        return (*self.wire, *self.raised, *failed)

    @property
    def by_check(self) -> bool:
        """Whether a check noticed, and not luck:
        it would have caught any other bit of the value as well.
        """
        return bool(self.check) or (self.failure is not None and self.failure.by_check)


ENDINGS = {
    "invalid": "no receipt proves that the flip was delivered; never counted",
    "noticed by a check": "TLS, a checksum or an exception that you listed told damage from data",
    "hung": "the test took over 10 times as long as usual, and at least 2 s",
    "noticed by luck": "there was an error reply, a lost connection, "
    "a repeated request or an exception "
    "that did not occur without a flip",
    "returned wrong data": "the test failed because it received wrong data",
    "stored wrong data": "the test passed, but left different data behind",
    "pass": "the test passed, even if it received wrong data",
}
"""The legend of reports. The first line that applies decides."""


def outcome_of(evidence: FlipEvidence) -> Outcome:
    """Return the outcome of a repetition.

    The connections of a subject that hangs are cut,
    so its errors and its state then say nothing about the flip.
    """
    if evidence.hung and not evidence.by_check:
        return judge(Evidence(delivered=evidence.delivered, hung=True))
    by = evidence.noticed_by or ("a check",) * evidence.by_check
    served = evidence.failure is not None and not by
    return judge(
        Evidence(
            delivered=evidence.delivered,
            detected_by=by,
            adopted=evidence.state_differs,
            served=served,
        )
    )


def ending_of(evidence: FlipEvidence) -> FlipResult:
    """Return the outcome in the words of a check."""
    return {
        Outcome.INVALID: FlipResult.INVALID,
        Outcome.SILENT: FlipResult.STORED if evidence.failure is None else FlipResult.RETURNED,
        Outcome.NOTICED: FlipResult.NOTICED,
        Outcome.HANG: FlipResult.HUNG,
        Outcome.DETECTED: FlipResult.NOTICED,
        Outcome.MASKED: FlipResult.PASSED,
    }[outcome_of(evidence)]
