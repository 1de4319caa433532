"""What straybit's own kinds of `System` can tell a trial beyond the released interface."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Protocol

from straybit.chaos.history.records import SentOn
from straybit.chaos.workload.s3_clients import DEFAULT_CHECKSUM
from straybit.target import Answer, System
from straybit_faults.receipt import Receipt

HealthCheck = Callable[[], Iterable[str]]
"""A function that returns one line for each problem."""


@dataclass(frozen=True)
class HealthProbe:
    """One way to find out whether a system works, such as an upload or the health commands."""

    name: str
    run: HealthCheck
    _: KW_ONLY
    overwrites: bool = False
    """Whether it writes what the state shows. It then runs only if the state is right."""
    is_symptom: bool = True
    """False if it only reports the fault itself, which would make any recovery look instant."""


class Tracer(Protocol):
    """Watches what the nodes send to each other."""

    def start(self) -> None:
        """Begin to record, unless that has happened."""

    def find_sent_on(self, receipts: Sequence[Receipt]) -> Iterable[SentOn]:
        """Return the wrong values of these flips that their receivers have sent on."""


class InstrumentedSystem(System):
    """A system with several probes, or with a memory of its damage."""

    probe_advice = ""
    """How to make a fault visible to the probes."""
    checksum = DEFAULT_CHECKSUM
    """What the trial's uploads carry."""
    tainted_baseline = ""
    """The damage from an earlier test or run that has become part of the baseline."""
    changes_uploads = False
    """See `TrialHistory`. `prepare` sets this and `left_out`."""
    left_out: Sequence[str] = ()

    def has_unsent_traffic(self) -> bool:
        """Return whether `drive` must be called even if every flip has found a message."""
        return False

    def confirm_absent(self, paths: Iterable[str]) -> Iterable[Answer]:
        """Look for S3 objects, and return an answer for each that was not stored."""
        return ()

    def health_probes(self, *, is_disrupted: bool) -> Sequence[HealthProbe]:
        """Return the probes, the quickest first.

        `is_disrupted` asks for those that notice the loss of a node or a link.
        """
        return [HealthProbe("steady()", self.steady)]

    def describe_reaction(self, check: str, receipt: Receipt) -> str:
        """Return what the receiver did about a message that `check` has not noticed."""
        return ""

    def remember_damage(self) -> None:
        """Remember what is wrong now, if it can outlive this object."""
