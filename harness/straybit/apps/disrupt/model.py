"""Data types shared by the planner, the judge and the driver of `straybit disrupt`."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from typing import NamedTuple

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.history import Reading, RunRecord, ServiceCrash, TrialRecord
from straybit.apps.disrupt.sites import CallKey
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.experiment.failure_kinds import FailureKind
from straybit.engine.state.rows import RowChange
from straybit_faults.receipt import Receipt

ID_VARIABLE = "STRAYBIT_ID"
"""The environment variable with a number for each run of the test. A repeat gets the same one."""


@dataclass(frozen=True)
class PlannedFault:
    """One fault on the first call of a kind, or on the last of several.

    For `place` and `position`, see `CallPlace`; for the other fields, see `CallSite`.
    """

    key: CallKey
    fault: CallFault
    is_last: bool = False
    aliases: frozenset[CallKey] = field(default=frozenset(), compare=False)
    place: str = ""
    position: int = field(default=0, compare=False)
    kills_caller: bool = False
    statement: str = field(default="", compare=False)

    @property
    def is_at_new_place(self) -> bool:
        """Whether the plans of version 0.5 and earlier lacked this place."""
        return bool(self.place) or self.kills_caller

    @property
    def spellings(self) -> list[PlannedFault]:
        """The fault under its own key, and under each alias."""
        return [self, *(replace(self, key=key, aliases=frozenset()) for key in self.aliases)]

    @property
    def ids(self) -> set[str]:
        """The ids to which the fault answers."""
        return {spelling.id for spelling in self.spellings}

    @property
    def id(self) -> str:
        """A name that is the same in every run, also if ports change."""
        key = self.key
        digest = hashlib.sha256(repr(key[1:]).encode()).hexdigest()[:8]
        which = self.place.replace(",", "").split()
        if self.is_last:
            which.append("last")
        if self.kills_caller:
            which.append("caller")
        return "-".join([key.caller, key.callee, digest, *which, *self.fault.split()])


class Move(Enum):
    """What the judge asks of the driver."""

    DISRUPT = auto()
    """Run the test with the fault."""
    RUN = auto()
    """Run the test without a fault."""
    RESEND = auto()
    """Send the last step of the disrupted run again."""
    LOOK = auto()
    """Wait a moment, and read the stores."""
    RESET = auto()
    """Run the user's `reset`, if there is one."""
    END_FAULT = auto()
    """Remove a fault on a whole link."""
    RESTART_CALLER = auto()
    RESTART_ALL = auto()


@dataclass(frozen=True)
class Turn:
    """One move in the trial of a planned fault."""

    planned: PlannedFault
    move: Move = Move.DISRUPT


@dataclass(frozen=True, kw_only=True)
class MoveResult:
    """The `trial` that a move has begun, or the `run` that it has made; else `miss` may say why."""

    trial: TrialRecord | None = None
    receipt: Receipt | None = None
    run: RunRecord | None = None
    miss: str = ""


@dataclass(frozen=True, kw_only=True)
class AppliedFault:
    """A fault that has hit a message of `wire`. For `status`, see `FaultSpec`."""

    receipt: Receipt
    wire: str
    status: str | None
    began: float
    ended: float


class HeldRequest(NamedTuple):
    """A request of the test that waited at the proxy while the stores were read."""

    identity: str
    at: float
    released: float


@dataclass(frozen=True, kw_only=True, eq=False)
class Observation:
    """What happened up to the time `at`, before secrets are masked.

    The test, if it ran, did so from `began` to `ended`. `failure` is empty if it passed.
    `unreadable` is as in `Capture`. `exits` names the services that exited by themselves.
    """

    at: float
    began: float = 0.0
    ended: float = 0.0
    failure: str = ""
    order_id: str = ""
    messages: tuple[CapturedMessage, ...] = ()
    unreadable: tuple[tuple[str, str], ...] = ()
    holds: tuple[HeldRequest, ...] = ()
    readings: tuple[Reading, ...] = ()
    exits: tuple[str, ...] = ()
    crashes: tuple[ServiceCrash, ...] = ()
    failure_kind: FailureKind | None = None
    has_hung: bool = False
    applied: AppliedFault | None = None

    @property
    def changes(self) -> list[RowChange]:
        """The changes of all readings."""
        return [change for reading in self.readings for change in reading.changes]

    def followed_by(self, look: Observation) -> Observation:
        """Return this observation together with a later one."""
        return replace(
            self,
            at=look.at,
            messages=self.messages + look.messages,
            unreadable=self.unreadable + look.unreadable,
            readings=self.readings + look.readings,
            exits=self.exits + look.exits,
            crashes=self.crashes + look.crashes,
        )
