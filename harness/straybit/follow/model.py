"""Data types shared by the planner, the judge and the driver of `straybit follow`."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum, auto

from straybit.capture.messages import Capture, CapturedMessage
from straybit.experiment.rerun import ServiceStates
from straybit.follow.hops import Hop
from straybit.follow.places import HopKey, Place
from straybit.follow.route import Kind
from straybit.quoting.complaints import Complaint
from straybit_faults.receipt import Receipt

Signature = tuple[str, str]
"""A key that is equal for repetitions of a complaint; see `Complaint.kind`."""

Changes = Mapping[Kind, tuple[bytes, bytes]]
"""Kinds of messages that changed after a flip elsewhere, with their new and baseline bytes."""


class Action(Enum):
    """An action that the judge requests from the driver."""

    FLIP = auto()
    """Run the test with a flip."""
    RESTORE_AND_FLIP = auto()
    """`RESTORE`, then `FLIP`."""
    RUN = auto()
    """Run the test once without a flip."""
    RESTORE = auto()
    """Run the test without a flip until it passes, and restart services in between."""
    READ_STATE = auto()
    """Run the `state` commands of the services."""


@dataclass(frozen=True, kw_only=True)
class Step:
    """One action on the hop that `place` belongs to.

    `route` has all places of the value that are known so far.
    `bit` is one of the place's flips. In the last baseline run, it would have left `became`.
    """

    place: Place
    route: tuple[Place, ...]
    action: Action = Action.FLIP
    bit: int = 0
    became: str = ""


@dataclass(frozen=True, kw_only=True)
class StepObservation:
    """The result of one step.

    `failure` is None if the test passed. `complaints` are those that baseline runs did not have.
    `doubtful` has the complaints that also occurred in runs without a flip.
    `earlier` has the messages of the last run that passed without a flip; they may show old damage.
    `gaps` names the services whose traffic may have bypassed the proxies during the run.
    """

    failure: str | None = None
    messages: tuple[CapturedMessage, ...] = ()
    receipt: Receipt | None = None
    complaints: tuple[Complaint, ...] = ()
    doubtful: frozenset[Signature] = frozenset()
    earlier: tuple[CapturedMessage, ...] = ()
    gaps: tuple[str, ...] = ()
    wrong_states: ServiceStates = field(default_factory=dict)

    @property
    def capture(self) -> Capture:
        """The messages as a capture."""
        return Capture(self.messages)

    @property
    def signatures(self) -> frozenset[Signature]:
        """The signatures of the complaints."""
        return frozenset(complaint.kind for complaint in self.complaints)


@dataclass(frozen=True)
class HopResult:
    """The verdict on one hop, and the receipts of the flips that support it.

    `changes` has the changes that the flips so far have caused in other messages.
    """

    key: HopKey
    hop: Hop
    receipts: tuple[Receipt, ...]
    changes: Changes
