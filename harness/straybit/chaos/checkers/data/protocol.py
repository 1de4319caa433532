"""What every workload's checker answers about a history."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import ClassVar

from straybit.chaos.errors import UnknownCheckError
from straybit.chaos.history.isolation import STANDARD_LEVELS, parse_level
from straybit.chaos.history.operations import StoreLayout
from straybit.chaos.history.problems import Problem
from straybit.chaos.history.records import TrialHistory
from straybit.journal.data_checks import DataCheck
from straybit.outcome import Outcome
from straybit_faults.names import suggest_alternatives

EXPIRED = "they had expired, according to `keeps_data_for`"


class Promise(StrEnum):
    """A guarantee that only some stores give, named by the method that expects it."""

    FRESH_READS = "expect_fresh_reads"
    FRESH_LISTINGS = "expect_fresh_listings"
    LINEARIZABILITY = "expect_linearizable"
    NO_DUPLICATES = "expect_no_duplicates"
    IN_ORDER = "expect_in_order"
    ISOLATION = "expect_isolation"
    READ_UNCOMMITTED = 'expect_isolation("read uncommitted")'
    READ_COMMITTED = 'expect_isolation("read committed")'
    REPEATABLE_READ = 'expect_isolation("repeatable read")'
    SNAPSHOT_ISOLATION = 'expect_isolation("snapshot isolation")'
    SERIALIZABLE = 'expect_isolation("serializable")'

    @property
    def call(self) -> str:
        """The method call that expects this promise, as source code."""
        return self.value if self in ISOLATION_LEVELS else f"{self}()"

    @classmethod
    def of_level(cls, level: str | None) -> Promise:
        """Return the promise of an isolation level, or of the level in force.

        Raises UnknownCheckError.
        """
        if level is None:
            return cls.ISOLATION
        by_level = {name: promise for promise, name in ISOLATION_LEVELS.items()}
        if (name := parse_level(str(level))) not in by_level:
            suggestion = suggest_alternatives(name, by_level, "there are")
            raise UnknownCheckError(f"there is no isolation level {level!r}; {suggestion}")
        return by_level[name]


ISOLATION_LEVELS = {Promise(f'expect_isolation("{name}")'): name for name in STANDARD_LEVELS}


class Risk(StrEnum):
    """A kind of harm, by the name with which a test accepts it."""

    LOST_WRITES = "lost writes"
    LOST_OLD_DATA = "lost old data"
    """The lost data was stored before the trial began."""
    WRONG_DATA = "wrong data"
    SPREAD = "spread"
    CRASH = "crash"
    NO_FAILOVER = "no failover"
    LATE_RECOVERY = "late recovery"
    NO_RECOVERY = "no recovery"


@dataclass(frozen=True, kw_only=True)
class ReportContext:
    """What the record of a trial's data depends on, apart from its history."""

    zero: float
    """The time from which the times in the record count."""
    outcome: Outcome | None = None
    """The trial's outcome. Without it, no promise has a verdict."""
    counted: set[int] = field(default_factory=set)
    """The events of the intact writes of earlier trials. This trial's are added to them."""


class DataFindings(ABC):
    """The base class of the findings on one workload's data, in each store that had it."""

    checker: ClassVar[str]
    """The checker's name, as it appears in a record's `decided_by`."""
    workload: ClassVar[str | None] = None
    """The name of the checked workload; see `Workload`."""
    needs: ClassVar[str] = "a store with keys"
    """What a trial needs before this checker's promises can be judged."""
    promises: ClassVar[Collection[Promise]] = ()

    def __init__(self, history: TrialHistory) -> None:
        self.history = history

    @property
    @abstractmethod
    def layouts(self) -> Sequence[StoreLayout]:
        """The stores on which the workload ran."""

    @property
    def has_checked(self) -> bool:
        """Whether the history has any data for this checker."""
        return bool(self.layouts)

    @property
    @abstractmethod
    def harm(self) -> Sequence[str]:
        """A line for each way in which acknowledged data is missing, changed or undone."""

    @abstractmethod
    def find_risks_by_store(self) -> Iterable[tuple[StoreLayout, Risk]]:
        """Return the kinds of harm to this workload's data, each with its store."""

    def find_risks(self) -> list[Risk]:
        """Return the kinds of harm to this workload's data."""
        return [risk for _, risk in self.find_risks_by_store()]

    def summarize(self, risk: Risk) -> str:
        """Return a clause that summarizes one kind of harm, if the usual one would mislead."""
        return ""

    def wrong_nodes(self) -> Iterable[str]:
        """Return the nodes on which harm has shown, as far as they are known."""
        return ()

    def count_copies(self) -> int:
        """Return the largest number of nodes through which the same data was compared."""
        return 0

    @property
    def doubt(self) -> str:
        """Why the absence of harm proves nothing, or an empty string."""
        return ""

    @property
    @abstractmethod
    def unread(self) -> Sequence[Problem]:
        """The data that no node could show."""

    @property
    def late(self) -> Sequence[str]:
        """A line for the work that is neither lost nor finished."""
        return ()

    @abstractmethod
    def find_unreadable(self) -> Iterable[Problem]:
        """Return a problem for each node that could be read before the fault, but not after."""

    def describe_unseen_returns(self) -> Iterable[str]:
        """Describe the unreadable nodes whose return no other probe can confirm."""
        return ()

    def describe_stalls(self) -> Iterable[str]:
        """Describe the failures that a node's refusal of a damaged file does not excuse."""
        return ()

    @abstractmethod
    def read_times(self) -> Iterable[float]:
        """Return the times at which the workload's reads began, including the audit's last."""

    @abstractmethod
    def describe_escapes(self) -> Iterable[str]:
        """Describe the harm that did not stay with the nodes that the faults hit."""

    @abstractmethod
    def describe(self) -> tuple[Sequence[str], Sequence[str]]:
        """Return lines about the problems, and about what was checked."""

    @abstractmethod
    def find_gaps(self) -> Mapping[str, str]:
        """Return what was not checked, each with its reason."""

    def stores_without(self, promise: Promise) -> Sequence[str]:
        """Return the stores that `require` skips, as their reads could not show a violation."""
        return ()

    @abstractmethod
    def require(self, promise: Promise) -> None:
        """Raise TrialFailed if a promise was broken, and InvalidTrial if that is unknown."""

    def needs_longer_fault(self) -> bool:
        """Return whether holding the active faults longer would give the promises a verdict."""
        return False

    @abstractmethod
    def add_to(self, check: DataCheck, context: ReportContext) -> DataCheck:
        """Return the report's record of the data, with this workload's fields filled in."""
