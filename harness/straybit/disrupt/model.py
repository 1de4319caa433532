"""Data types shared by the planner, the judge and the driver of `straybit disrupt`."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, field
from enum import Enum, auto

from straybit.capture.messages import CapturedMessage
from straybit.disrupt.changes import State
from straybit.disrupt.faults import CallFault
from straybit.disrupt.steps import CallKey
from straybit_faults.receipt import Receipt

ID_VARIABLE = "STRAYBIT_ID"
"""The environment variable with a number for each order. A repeat gets the same one."""


@dataclass(frozen=True)
class PlannedFault:
    """One fault on the first call of a kind, or on the last of several.

    For `aliases`, see `OrderStep`.
    """

    key: CallKey
    fault: CallFault
    is_last: bool = False
    aliases: frozenset[CallKey] = field(default=frozenset(), compare=False)

    @property
    def spellings(self) -> list[PlannedFault]:
        """The fault under its own key, and under each alias."""
        return [self, *(PlannedFault(key, self.fault, self.is_last) for key in self.aliases)]

    @property
    def ids(self) -> set[str]:
        """The ids to which the fault answers."""
        return {spelling.id for spelling in self.spellings}

    @property
    def id(self) -> str:
        """A name that is the same in every run, also if ports change."""
        key = self.key
        digest = hashlib.sha256(repr(key[1:]).encode()).hexdigest()[:8]
        which = ["last"] if self.is_last else []
        return "-".join([key.caller, key.callee, digest, *which, *self.fault.split()])


class Move(Enum):
    """What the judge asks of the driver."""

    DISRUPT = auto()
    """Reset the data, and run the test with the fault."""
    ORDER = auto()
    """Run the test for a new order, and keep the data."""
    ORDER_AFTER_RESET = auto()
    REPEAT = auto()
    """Run the test again for the order that was disrupted, and keep the data."""
    LOOK = auto()
    """Wait a moment, and read the state."""
    RESTORE = auto()
    """Restart services until the test passes."""


@dataclass(frozen=True)
class Turn:
    """One move in the trial of a planned fault."""

    planned: PlannedFault
    move: Move = Move.DISRUPT


@dataclass(frozen=True, kw_only=True)
class AppliedFault:
    """A fault that has hit a message. Times are on this machine's monotonic clock."""

    receipt: Receipt
    began: float
    ended: float


@dataclass(frozen=True, kw_only=True, eq=False)
class MoveResult:
    """What a move showed. The test, if it ran, did so from `began` to `ended`.

    `failure` is empty if it passed. `state` was read at `at`, and `state_before` before the test.
    `unreadable` is as in `Capture`. `exits` names the services that exited by themselves.
    If a fault was armed but not `applied`, `miss` may say why.
    """

    at: float
    state: State
    state_before: State = field(default_factory=dict)
    began: float = 0.0
    ended: float = 0.0
    failure: str = ""
    order_id: str = ""
    messages: tuple[CapturedMessage, ...] = ()
    unreadable: tuple[tuple[str, str], ...] = ()
    exits: tuple[str, ...] = ()
    applied: AppliedFault | None = None
    miss: str = ""

    @property
    def took_s(self) -> float:
        """How long the test ran."""
        return self.ended - self.began
