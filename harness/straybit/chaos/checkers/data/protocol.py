"""The interface of the checkers that judge a workload's data in a trial's history."""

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
    """A guarantee that only some stores give. Its value names the method that asserts it."""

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
        """The source code of the method call with which a test asserts this promise."""
        return self.value if self in ISOLATION_LEVELS else f"{self}()"

    @classmethod
    def of_level(cls, level: str | None) -> Promise:
        """Return the promise that transactions keep an isolation level; None means the current.

        Raises UnknownCheckError for an unknown level.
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
    """A kind of harm, such as `lost writes`. A test accepts the risk of it by that name."""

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
    """What is needed, besides a trial's history, to report on the trial's data checks."""

    zero: float
    """The time from which the times in the record count."""
    outcome: Outcome | None = None
    """The trial's outcome. Without it, no promise has a verdict."""
    counted: set[int] = field(default_factory=set)
    """The event numbers of the intact writes that earlier trials have already counted.

    This trial's are added to them.
    """


class DataFindings(ABC):
    """The base class of checkers that judge one workload's data in each store that had it."""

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
        """A record for each store of how this checker's workload has used it."""

    @property
    def has_checked(self) -> bool:
        """Whether the trial's history has any data for this checker to judge."""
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
        """Return a clause for reports that summarizes one kind of harm to a workload's data.

        Return an empty string unless the default wording would mislead.
        """
        return ""

    def wrong_nodes(self) -> Iterable[str]:
        """Return the nodes on which the workload's data was harmed, as far as they are known."""
        return ()

    def count_copies(self) -> int:
        """Return the largest number of nodes on which the same workload data was compared."""
        return 0

    @property
    def doubt(self) -> str:
        """Why finding no harm to the workload's data proves nothing, or an empty string."""
        return ""

    @property
    @abstractmethod
    def unread(self) -> Sequence[Problem]:
        """Problems that describe the workload's data which no node could return."""

    @property
    def late(self) -> Sequence[str]:
        """Lines about the writes that an application has neither lost nor finished yet."""
        return ()

    @abstractmethod
    def find_unreadable(self) -> Iterable[Problem]:
        """Return a problem for each node that could be read before the fault, but not after."""

    def describe_unseen_returns(self) -> Iterable[str]:
        """Describe the nodes that are unreadable after a fault, unless a probe shows them back."""
        return ()

    def describe_stalls(self) -> Iterable[str]:
        """Describe how the workload's requests failed while a node refused a file with bit rot.

        The node may refuse the file, but that does not excuse these failures.
        """
        return ()

    @abstractmethod
    def read_times(self) -> Iterable[float]:
        """Return the start times of the workload's reads, including the final read-back."""

    @abstractmethod
    def describe_escapes(self) -> Iterable[str]:
        """Describe the harm to the workload's data that spread beyond the nodes that faults hit."""

    @abstractmethod
    def describe(self) -> tuple[Sequence[str], Sequence[str]]:
        """Return two lists of lines on a workload's data: its problems, and what was checked."""

    @abstractmethod
    def find_gaps(self) -> Mapping[str, str]:
        """Return the parts of a workload's data that were not checked, each with the reason."""

    def stores_without(self, promise: Promise) -> Sequence[str]:
        """Return the stores on which a given promise cannot be checked, and so is skipped."""
        return ()

    @abstractmethod
    def require(self, promise: Promise) -> None:
        """Raise TrialFailed if a store broke a promise, and InvalidTrial if that is unknown."""

    def needs_longer_fault(self) -> bool:
        """Return whether the faults must last longer for a verdict on the store's promises."""
        return False

    @abstractmethod
    def add_to(self, check: DataCheck, context: ReportContext) -> DataCheck:
        """Return a report's record of a trial's data, with this workload's results added."""
