"""The results of `straybit disrupt`, as `--json` prints them.

This module does no I/O.
"""

from __future__ import annotations

from enum import StrEnum

import msgspec

from straybit.capture.unread import Unread
from straybit.disrupt.faults import CallFault
from straybit.disrupt.model import PlannedFault


class OrderVerdict(StrEnum):
    """What became of an order. The worst verdicts come first."""

    DUPLICATED = "duplicated"
    LOST = "lost"
    PARTIAL = "partial"
    WRONG = "wrong"
    STUCK = "stuck"
    SLOW = "slow"
    UNCLEAR = "unclear"
    FAILED = "failed"
    SURVIVED = "survived"

    @property
    def is_harmless(self) -> bool:
        """Whether the order happened once, or failed with nothing done and nothing promised."""
        return self in (self.FAILED, self.SURVIVED)

    @property
    def is_finding(self) -> bool:
        """Whether the application has a defect."""
        return not self.is_harmless and self is not self.UNCLEAR


class TimelineEvent(msgspec.Struct, frozen=True):
    """An event, in seconds since the fault began."""

    at_s: float
    what: str


class DisruptedCall(msgspec.Struct, frozen=True, kw_only=True):
    """One fault on one kind of message. `after` is the last write before a COMMIT."""

    id: str
    caller: str
    callee: str
    message: str
    after: str = ""
    is_delivery: bool = False
    is_last: bool = False
    fault: CallFault
    reason: str = ""
    repeat: str = ""

    @property
    def route(self) -> tuple[str, str]:
        """The services between which the work travels."""
        return (self.callee, self.caller) if self.is_delivery else (self.caller, self.callee)

    @property
    def label(self) -> str:
        """The message as reports show it."""
        label = f"{self.message} after {self.after}" if self.after else self.message
        return f"last {label}" if self.is_last else label


class Disruption(DisruptedCall, frozen=True, kw_only=True):
    """A fault that was applied.

    `recovered_s` is the time from its end until the test was seen to pass steadily, and the order
    was done; None if the application did not recover.
    """

    verdict: OrderVerdict
    recovered_s: float | None = None
    timeline: tuple[TimelineEvent, ...] = ()


class DisruptReport(msgspec.Struct, frozen=True, kw_only=True):
    """A whole run. `limits` says what else was not tried or not compared.

    `unread` is traffic whose messages may be missing in both `disruptions` and `untried`.
    """

    schema: int = 1
    budget_s: float
    finished: bool = False
    disruptions: tuple[Disruption, ...]
    untried: tuple[DisruptedCall, ...] = ()
    limits: tuple[str, ...] = ()
    unread: tuple[Unread, ...] = ()

    @property
    def findings(self) -> list[Disruption]:
        """The disruptions that show a defect."""
        return [one for one in self.disruptions if one.verdict.is_finding]


def describe_plan(planned: PlannedFault, reason: str = "") -> DisruptedCall:
    """Return a planned fault as reports show it."""
    key = planned.key
    return DisruptedCall(
        id=planned.id,
        caller=key.caller,
        callee=key.callee,
        message=" ".join(key.name.split()),  # a script has several lines
        after=" ".join(key.after.split()),
        is_delivery=key.is_delivery,
        is_last=planned.is_last,
        fault=planned.fault,
        reason=reason,
    )
