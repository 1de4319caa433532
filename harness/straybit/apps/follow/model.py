"""Data types shared by the planner, the judge and the driver of `straybit follow`."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum, auto

from straybit.apps.follow.hops import Hop
from straybit.apps.follow.route.kinds import MessageKind
from straybit.apps.follow.route.places import HopKey, Place
from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.engine.experiment.runner import Failure
from straybit.quoting.complaints import Complaint
from straybit_faults.receipt import Receipt

Changes = Mapping[MessageKind, tuple[bytes, bytes]]
"""Kinds of messages that changed after a flip elsewhere, with their new and baseline bytes."""


class Action(StrEnum):
    """An action that the judge requests from the driver."""

    FLIP = auto()
    """Run the test with a flip."""
    WITNESS = auto()
    """The same, but the place is that of a checksum beside the value."""
    RUN = auto()
    """Run the test once without a flip."""
    RESTORE = auto()
    """Run the test without a flip until it passes, and restart services in between."""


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


@dataclass(frozen=True, kw_only=True, eq=False)
class RunObservation:
    """What one run of the test showed.

    `failure` is None if the test passed. `hung` means that its connections had to be closed.
    `complaints` has the exits of services, and the complaints in their logs.
    `states` has the output of each service's `state` command after the run.
    `gaps` names the services whose traffic may have bypassed the proxies during the run.
    """

    failure: Failure | None = None
    hung: bool = False
    capture: Capture = field(default_factory=Capture)
    receipt: Receipt | None = None
    complaints: tuple[Complaint, ...] = ()
    states: Mapping[str, str] = field(default_factory=dict)
    gaps: tuple[str, ...] = ()

    @property
    def messages(self) -> tuple[CapturedMessage, ...]:
        """The messages of the run, in chronological order."""
        return self.capture.messages


@dataclass(frozen=True)
class HopResult:
    """The verdict on one hop, and the receipts of the flips that support it.

    `changes` has the changes that its flips have caused in other messages.
    `behind_check` has the requests with an amount that were not sent after a flip was refused.
    `breakdown` says why the run cannot go on after this hop, if it cannot.
    """

    key: HopKey
    hop: Hop
    receipts: tuple[Receipt, ...]
    changes: Changes
    breakdown: str = ""
    behind_check: tuple[MessageKind, ...] = ()
