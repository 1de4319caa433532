"""Derive the outcome of a flip, and its `FlipResult`, from the evidence.

This module does no I/O.
"""

from __future__ import annotations

from enum import StrEnum

import msgspec

from straybit.engine.experiment.runner import Failure
from straybit.outcome import Evidence, Outcome, judge


class FlipResult(StrEnum):
    """The effect of one flipped bit."""

    INVALID = "invalid"
    HUNG = "hung"
    NOTICED = "noticed"
    RETURNED = "returned wrong data"
    STORED = "stored wrong data"
    PASSED = "pass"


class FlipEvidence(msgspec.Struct, frozen=True, kw_only=True):
    """What was observed in one run with a flip.

    `wire` describes events on the links that no baseline run had.
    `raised` names exceptions that no baseline run raised, even if something caught them.
    `check` names the integrity check that noticed the damage.
    `possible_check` describes a sign that a check dropped the value, which is no proof.
    `is_wrong` means that the test received the wrong value. Whatever it did then says nothing
    about the product.
    `is_impartial` means that the subject doesn't know the right values, as is true of a command.
    `is_ciphertext` means that the flip hit a message of an unknown protocol that is encrypted.
    `is_harmless` means that a command's output and state are right in spite of the flip.
    `is_unread` means that the value was sent with a checksum or over TLS, but was never read, so
    nothing could verify it.
    `is_inconclusive` means that the run says nothing about a value that was flipped by its path;
    see `moving`.
    """

    delivered: bool
    hung: bool = False
    wire: tuple[str, ...] = ()
    failure: Failure | None = None
    state_differs: bool = False
    raised: tuple[str, ...] = ()
    check: str = ""
    possible_check: str = ""
    is_wrong: bool = False
    is_impartial: bool = False
    is_ciphertext: bool = False
    is_harmless: bool = False
    is_unread: bool = False
    is_inconclusive: bool = False

    @property
    def has_effect(self) -> bool:
        """Whether anything differed from baseline runs, even if the flip was not delivered."""
        return self.hung or bool(self.wire) or self.failure is not None or self.state_differs

    @property
    def noticed_by(self) -> tuple[str, ...]:
        """Everything that noticed the corruption."""
        if self.check:
            return (self.check,)
        if self.possible_check:
            return (self.possible_check,)
        if self.is_wrong:
            return ()
        if self.failure is not None and self.failure.notices:
            return (*self.wire, *self.raised, self.failure.what)
        return (*self.wire, *self.raised)

    @property
    def by_check(self) -> bool:
        """Whether an integrity check detected the flip. Any other detection counts as luck."""
        return bool(self.check) or (self.failure is not None and self.failure.by_check)


def outcome_of(evidence: FlipEvidence) -> Outcome:
    """Return the outcome of a run with a flip, by the same table as for trials."""
    if evidence.hung and not evidence.by_check:
        # straybit closed the subject's connections, so its errors and state prove nothing.
        return judge(Evidence(delivered=evidence.delivered, hung=True))
    detected_by = evidence.noticed_by
    if evidence.by_check and not detected_by:
        detected_by = ("a check",)
    return judge(
        Evidence(
            delivered=evidence.delivered,
            detected_by=detected_by,
            adopted=evidence.state_differs,
            served=evidence.failure is not None and not detected_by,
        )
    )


def result_of(evidence: FlipEvidence) -> FlipResult:
    """Return the `FlipResult` that corresponds to the outcome."""
    return {
        Outcome.INVALID: FlipResult.INVALID,
        Outcome.SILENT: FlipResult.STORED if evidence.failure is None else FlipResult.RETURNED,
        Outcome.NOTICED: FlipResult.NOTICED,
        Outcome.HANG: FlipResult.HUNG,
        Outcome.DETECTED: FlipResult.NOTICED,
        Outcome.MASKED: FlipResult.PASSED,
    }[outcome_of(evidence)]
