"""Decide how a repetition ended: from the evidence to one of six endings; pure."""

from __future__ import annotations

from collections.abc import Callable
from enum import StrEnum

import msgspec

from straybit.outcome import Outcome


class Ending(StrEnum):
    """What became of one flipped bit."""

    INVALID = "invalid"
    HUNG = "hung"
    NOTICED = "noticed"
    RETURNED = "returned wrong data"
    STORED = "stored wrong data"
    PASSED = "pass"


class Failure(msgspec.Struct, frozen=True, kw_only=True):
    """Why a test, or a command, did not pass.

    `notices` tells whether this counts as noticing the corruption. A test's failure doesn't: it knows the right values.
    `by_check` means that a checksum or a signature complained, and not luck.
    `silent` means that the subject reported success, and only a comparison with other runs shows the failure.
    """

    what: str
    notices: bool = False
    by_check: bool = False
    silent: bool = False


class FlipEvidence(msgspec.Struct, frozen=True, kw_only=True):
    """What was observed in one repetition.

    `wire` describes what the links showed but did not show in any unharmed run.
    `raised` names exceptions that no unharmed run raised, even if something caught them.
    `check` names the check that noticed the damage, because it can tell damage from data.
    `is_wrong` means that the test received the wrong value; whatever it did then says nothing about the product.
    `is_impartial` means that the subject doesn't know the right values, such as a command.
    `is_harmless` means that everything that a command prints and leaves behind is right in spite of the flip.
    `is_unread` means that the value was sent with a checksum, which the test gave nobody a chance to verify.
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
        """Whether a check noticed, and not luck: it would have caught any other bit of the value as well."""
        return bool(self.check) or (self.failure is not None and self.failure.by_check)


class EndingRule(msgspec.Struct, frozen=True):
    """An ending, what it means, and the rule that decides it. `by` tells apart rows with the same ending."""

    ending: Ending
    meaning: str
    holds: Callable[[FlipEvidence], bool]
    by: str = ""

    @property
    def name(self) -> str:
        """Return what readers of a report call this row."""
        return f"{self.ending} {self.by}".rstrip()


ENDINGS: tuple[EndingRule, ...] = (
    EndingRule(
        Ending.INVALID, "no receipt proves that the flip was delivered; never counted", lambda e: not e.delivered
    ),
    EndingRule(
        Ending.NOTICED,
        "TLS, a checksum or an exception that you listed told damage from data",
        lambda e: e.by_check,
        by="by a check",
    ),
    EndingRule(Ending.HUNG, "the test took over 10 times as long as usual, and at least 2 s", lambda e: e.hung),
    EndingRule(
        Ending.NOTICED,
        "there was an error reply, a lost connection, a repeated request or an exception that did not occur "
        "without a flip",
        lambda e: bool(e.noticed_by),
        by="by luck",
    ),
    EndingRule(Ending.RETURNED, "the test failed because it received wrong data", lambda e: e.failure is not None),
    EndingRule(Ending.STORED, "the test passed, but left different data behind", lambda e: e.state_differs),
    EndingRule(Ending.PASSED, "the test passed, even if it received wrong data", lambda _: True),
)
"""The first row that applies decides."""


def ending_of(evidence: FlipEvidence) -> Ending:
    """Return how the repetition ended."""
    return next(row.ending for row in ENDINGS if row.holds(evidence))


def outcome_of(ending: Ending, *, state_differs: bool = False) -> Outcome:
    """Return the outcome that result.json calls this ending."""
    if ending is Ending.NOTICED:
        return Outcome.NOTICED if state_differs else Outcome.DETECTED
    return {
        Ending.INVALID: Outcome.INVALID,
        Ending.HUNG: Outcome.HANG,
        Ending.RETURNED: Outcome.SILENT,
        Ending.STORED: Outcome.SILENT,
        Ending.PASSED: Outcome.MASKED,
    }[ending]
