"""The results of `straybit disrupt`, as `--json` prints them.

This module does no I/O.
"""

from __future__ import annotations

from enum import StrEnum

import msgspec

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.model import PlannedFault
from straybit.engine.capture.unread import Unread

SCHEMA = 1
PLAN_VERSION = 2
"""Version 2 has added the equal writes of each step, and the kills during a job."""

# Why a fault was not tried. These are stored in reports, and read again when shards are joined.
ENDED_EARLY = "the run ended early"
OUT_OF_TIME = "the time limit was reached"
NOT_CHOSEN = "--only or --repeat left it out"
REPRESENTED = "a similar one stands for it"
OTHER_SHARD = "it belongs to another shard"


class OrderVerdict(StrEnum):
    """What became of a step. The worst verdicts come first."""

    DUPLICATED = "duplicated"
    LOST = "lost"
    PARTIAL = "partial"
    WRONG = "wrong"
    STUCK = "stuck"
    CRASHED = "crashed"
    SLOW = "slow"
    UNCLEAR = "unclear"
    INTERRUPTED = "interrupted"
    FAILED = "failed"
    SURVIVED = "survived"

    @property
    def is_harmless(self) -> bool:
        """Whether the step happened once, or failed with nothing done and nothing promised."""
        return self in (self.FAILED, self.SURVIVED)

    @property
    def is_finding(self) -> bool:
        """Whether the application has a defect."""
        return not self.is_harmless and self not in (self.UNCLEAR, self.INTERRUPTED)

    @property
    def is_clear(self) -> bool:
        """Whether straybit knows what has happened."""
        return self is not self.UNCLEAR


class RetryOutcome(StrEnum):
    """What happens when an interrupted step is sent again. The best outcome comes first."""

    HEALS = "heals"
    REFUSED = "refused"
    DOUBLES = "doubles"
    INCOMPLETE = "incomplete"

    @property
    def rank(self) -> int:
        """A number that is greater for a worse outcome."""
        return [*RetryOutcome].index(self)

    @property
    def phrase(self) -> str:
        """The words that follow "a retry"."""
        return ("heals it", "is refused", "doubles it", "leaves it incomplete")[self.rank]


class Shard(msgspec.Struct, frozen=True):
    """One of `total` parts of a plan, counted from 1."""

    number: int
    total: int


class TimelineEvent(msgspec.Struct, frozen=True):
    """An event, in seconds since the fault began."""

    at_s: float
    what: str


class DisruptedCall(msgspec.Struct, frozen=True, kw_only=True):
    """One fault on one kind of message.

    `after` is the last write before a COMMIT. `stand_in` is the id of the fault tried instead.
    `place` tells equal messages apart, and `statement` is the whole SQL without its data.
    `kills_caller` means that a worker is killed just before it sends the message.
    """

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
    stand_in: str = ""
    place: str = ""
    statement: str = ""
    kills_caller: bool = False

    @property
    def route(self) -> tuple[str, str]:
        """The services between which the work travels."""
        return (self.callee, self.caller) if self.is_delivery else (self.caller, self.callee)

    @property
    def label(self) -> str:
        """The message as reports show it."""
        label = self.after or self.message
        if self.statement and label.endswith("..."):  # it names no table
            label = self.statement
        if self.after:
            label = f"{self.message} after {label}"
        if self.is_last:
            label = f"last {label}"
        if self.kills_caller:
            label = f"before {label}"
        return f"{label} ({self.place})" if self.place else label


class Disruption(DisruptedCall, frozen=True, kw_only=True):
    """A fault that was applied.

    `step` is the request of the test that the verdict is about, and `rule` the one that gave it.
    `exclude` has the options that leave out the tables of a finding.
    `is_reproduced` says whether a second trial gave a finding too; None if there was none.
    `recovered_s` is the time from the fault's end until the application was seen to work again;
    None if it did not recover.
    """

    verdict: OrderVerdict
    is_finding: bool = False
    step: str = ""
    rule: str = ""
    evidence: tuple[str, ...] = ()
    advice: str = ""
    exclude: str = ""
    retry: RetryOutcome | None = None
    is_reproduced: bool | None = None
    stands_for: str = ""
    recovered_s: float | None = None
    timeline: tuple[TimelineEvent, ...] = ()


class DisruptReport(msgspec.Struct, frozen=True, kw_only=True):
    """A whole run. `limits` says what else was not tried or not compared.

    `unread` is traffic whose messages may be missing in both `disruptions` and `untried`.
    """

    schema: int = SCHEMA
    budget_s: float
    finished: bool = False
    disruptions: tuple[Disruption, ...]
    untried: tuple[DisruptedCall, ...] = ()
    limits: tuple[str, ...] = ()
    unread: tuple[Unread, ...] = ()
    unread_stores: tuple[str, ...] = ()
    shard: Shard | None = None
    plan_version: int = 1

    @property
    def is_of_0_4(self) -> bool:
        """Whether version 0.4 wrote it, which named no steps."""
        return bool(self.disruptions) and not any(one.step for one in self.disruptions)

    @property
    def skipped(self) -> list[DisruptedCall]:
        """The faults that were not tried, and for which no other one stands."""
        return [call for call in self.untried if not call.stand_in]

    def with_verdict(self, verdict: OrderVerdict) -> list[Disruption]:
        """Return the disruptions that have a verdict."""
        return [one for one in self.disruptions if one.verdict is verdict]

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
        place=planned.place,
        statement=planned.statement,
        kills_caller=planned.kills_caller,
    )
