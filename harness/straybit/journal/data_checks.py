"""What the workload did in one trial or timed recovery, in a size that no long test exceeds."""

from __future__ import annotations

from enum import StrEnum

import msgspec


class WriteFate(StrEnum):
    """What became of a write. A later member is worse."""

    ACKNOWLEDGED = "acknowledged"
    FAILED = "failed"
    """It was refused, or got no answer."""
    LOST = "lost"
    """It was acknowledged, and then missing or changed."""


class LaneKind(StrEnum):
    """What a lane shows."""

    WRITES = "writes"
    SENDS = "sends"
    DELIVERIES = "deliveries"
    """Those to all consumers of a broker, which the lane has as its node."""


class PromiseVerdict(StrEnum):
    """What a trial says about a promise that only some stores make."""

    HELD = "held"
    BROKEN = "broken"
    UNCHECKED = "not checked"


class WriteRun(msgspec.Struct, frozen=True, kw_only=True):
    """A time in which writes began, with the worst fate among them."""

    fate: WriteFate
    at_s: float
    took_s: float


class WriteLane(msgspec.Struct, frozen=True, kw_only=True):
    """The writes through one node. `acknowledged` includes those that were `lost`."""

    node: str
    acknowledged: int
    failed: int
    lost: int
    runs: tuple[WriteRun, ...]
    kind: LaneKind = LaneKind.WRITES


class PromiseCheck(msgspec.Struct, frozen=True, kw_only=True):
    """The verdict on one promise. `reason` continues it, as in `held` `in 212 reads`."""

    name: str
    verdict: PromiseVerdict
    reason: str
    applies: bool = True
    """False if the store cannot make this promise. Reports then leave it out."""

    def __str__(self) -> str:
        separator = ": " if self.verdict is PromiseVerdict.UNCHECKED else " "
        return f"{self.name}: {self.verdict}{separator}{self.reason}"


class KeyOperation(msgspec.Struct, frozen=True, kw_only=True):
    """An operation of a violation. `request`, `result` and `when` are words of its sentence.

    `invoked` and `completed` order beginnings and ends, even if their times are equal.
    A write with an unknown result is never completed, although its client gave up at `ended_s`.
    """

    node: str
    request: str
    result: str
    when: str
    is_write: bool
    began_s: float
    ended_s: float
    invoked: int
    completed: int | None


class KeyFault(msgspec.Struct, frozen=True, kw_only=True):
    """A fault near a violation."""

    what: str
    began_s: float
    ended_s: float | None


class KeyViolation(msgspec.Struct, frozen=True, kw_only=True):
    """The example of some `harm`, of broken `promises`, or of both.

    All of its times count from the start of its trial, and are shown with these `decimals`.
    """

    key: str
    sentence: str
    operations: tuple[KeyOperation, ...]
    decimals: int = 1
    harm: str = ""
    promises: tuple[str, ...] = ()
    faults: tuple[KeyFault, ...] = ()


class HotKeyCheck(msgspec.Struct, frozen=True, kw_only=True):
    """What the mixed workload found in the trial that began at `at_s`. The counts are of keys."""

    at_s: float = 0.0
    intact: int = 0
    harmed: int = 0
    unread: int = 0
    promises: tuple[PromiseCheck, ...] = ()
    violations: tuple[KeyViolation, ...] = ()


class CaseTransaction(msgspec.Struct, frozen=True, kw_only=True):
    """A transaction of an anomaly. `steps` and `ending` are phrases, as `read list 4 as []`."""

    name: str
    node: str
    at_s: float
    steps: tuple[str, ...]
    ending: str

    def __str__(self) -> str:
        *others, last = filter(None, [*self.steps, self.ending])
        actions = f"{', '.join(others)}, and {last}" if others else last
        subject = self.name[0].upper() + self.name[1:]
        return f"{subject} (through {self.node}, at {self.at_s:.3f} s) {actions}."


class CaseArrow(msgspec.Struct, frozen=True):
    """Why a transaction must come before the next one: as a label, and as a sentence."""

    label: str
    sentence: str


class IsolationCase(msgspec.Struct, frozen=True, kw_only=True):
    """The smallest example of an anomaly. In a cycle, each transaction has an arrow.

    `prevented_by` is the weakest level of the store that rules it out, if there is one.
    """

    name: str
    formal_name: str
    transactions: tuple[CaseTransaction, ...]
    arrows: tuple[CaseArrow, ...]
    conclusion: str
    is_allowed: bool = False
    prevented_by: str = ""

    @property
    def title(self) -> str:
        """Its usual name, and then the formal one."""
        return f"{self.name} ({self.formal_name})" if self.formal_name else self.name

    def sentences(self) -> list[str]:
        """Return what each transaction did, and why that is wrong."""
        reasons = [arrow.sentence for arrow in self.arrows]
        return [*map(str, self.transactions), *reasons, self.conclusion]


class IsolationCheck(msgspec.Struct, frozen=True, kw_only=True):
    """What the transactions of one store have shown at the `level` at which they ran."""

    store: str
    level: str
    commits: int
    conflicts: int
    cases: tuple[IsolationCase, ...] = ()


class DataCheck(msgspec.Struct, frozen=True, kw_only=True):
    """`summary` says what was checked. `intact` writes were read back after the recovery.

    `unread` writes could not be read.
    `repeated` is the number of intact ones that an earlier check of the run has counted, too.
    `was_outage` means that every write during the faults has failed.
    `own_data` says where the data that straybit has not written was not checked.
    `own_amounts` says how much of it was, by store, and `own_doubts` what that left open.
    `own_unread` has a sentence on each part that could not be read, although all worked again.
    `own_compared` counts what was compared, by noun. It is None up to version 0.10.
    `own_intact` counts only the files and the rows of SQLite among that.
    `own_not_found` counts the values and files that are nowhere after an update, even if accepted.
    `has_own_harm` means that some of that data was lost, wrong or unreadable.
    `possible_losses` are the stores and services that lack some, although that is no proven harm.
    `has_no_data` means that the whole application had nothing of its own to lose.
    `promises` are those about messages.
    `harmed_stores` are those with lost or wrong data, if there were several stores.
    `emptied_caches` are the stores with `cache` that have lost writes.
    `lost_s` is how many seconds of writes the restore of a backup has lost.
    """

    summary: str
    intact: int = 0
    lanes: tuple[WriteLane, ...] = ()
    repeated: int = 0
    was_outage: bool = False
    hot_keys: HotKeyCheck | None = None
    own_data: str = ""
    own_amounts: dict[str, str] = {}
    own_doubts: tuple[str, ...] = ()
    own_unread: tuple[str, ...] = ()
    promises: tuple[PromiseCheck, ...] = ()
    harmed_stores: tuple[str, ...] = ()
    lost_s: float | None = None
    isolation: tuple[IsolationCheck, ...] = ()
    own_intact: int = 0
    has_no_data: bool = False
    emptied_caches: tuple[str, ...] = ()
    unread: int = 0
    own_compared: dict[str, int] | None = None
    has_own_harm: bool = False
    possible_losses: tuple[str, ...] = ()
    own_not_found: int = 0

    @property
    def has_compared(self) -> bool:
        """Whether the trial has found out anything about any data."""
        return self.was_read or bool(self.unread or self.own_compared or self.has_own_harm)

    @property
    def was_read(self) -> bool:
        """Whether any write was found to be intact or lost."""
        if self.hot_keys and (self.hot_keys.intact or self.hot_keys.harmed):
            return True
        return bool(self.intact) or any(lane.lost for lane in self.lanes)
