"""What a storm did in each of its rounds. Times count from the start of the storm."""

from __future__ import annotations

from enum import StrEnum

import msgspec

from straybit.journal.data_checks import DataCheck
from straybit.journal.service_lines import ServiceLine


class RoundVerdict(StrEnum):
    """How a round ended."""

    PASSED = "passed"
    FAILED = "failed"
    UNPROVEN = "no verdict"


class RoundFault(msgspec.Struct, frozen=True, kw_only=True):
    """One fault of a round. `kind` is the name of its class, such as `Kill`."""

    kind: str
    name: str
    nodes: tuple[str, ...]
    at_s: float
    took_s: float
    has_receipt: bool


class RoundRecovery(msgspec.Struct, frozen=True, kw_only=True):
    """The bounds of the recovery that began at `at_s`. `kind` is the fault that ended last."""

    kind: str
    at_s: float
    at_least_s: float
    at_most_s: float


class StormRound(msgspec.Struct, frozen=True, kw_only=True):
    """One round, which is a trial of its own. `trial` is the id of its history.

    `reason` explains any verdict but a pass. Without a `recovery`, a pass says `why_untimed`.
    `succeeded` and `failed` count the workload's operations, apart from the reading back.
    """

    number: int
    plan: str
    kinds: tuple[str, ...] = ()
    """The kinds in its plan; none for a round without a fault, or that never began."""
    is_quick: bool = False
    """Whether it only has kills whose nodes start again at once."""
    verdict: RoundVerdict
    reason: str = ""
    trial: str = ""
    at_s: float = 0.0
    took_s: float = 0.0
    faults: tuple[RoundFault, ...] = ()
    recovery: RoundRecovery | None = None
    why_untimed: str = ""
    succeeded: int = 0
    failed: int = 0
    data: DataCheck | None = None
    """The pytest plugin adds this and what follows, with times from the start of the round."""
    effects: tuple[str, ...] = ()
    """What its faults have done to disks."""
    log: tuple[ServiceLine, ...] = ()
    longest_outage_s: float | None = None


class StormRecord(msgspec.Struct, kw_only=True):
    """A storm so far. It ends after `seconds` or `max_rounds`, whichever it has."""

    seed: int
    budget_s: float
    seconds: float | None = None
    max_rounds: int | None = None
    nodes: tuple[str, ...] = ()
    kinds: tuple[str, ...] = ()
    """The kinds of fault that it draws from."""
    left_out: dict[str, str] = {}
    """The reason for each default fault, and each part of the workload, that was not used."""
    began: float = 0.0
    """Its start on the system's clock, which is also that of its histories."""
    rounds: list[StormRound] = []
    failing_test: str = ""
    """The source of a test that repeats the round that has failed."""
    was_interrupted: bool = False
