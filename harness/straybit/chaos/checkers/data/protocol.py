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
    """A guarantee that only some stores give, such as fresh reads or linearizability.

    The value of each member names the method with which a test asserts that guarantee.
    """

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
        """Return the promise that stands for a transaction isolation level, given by its name.

        None means the level at which the transactions ran.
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
    """The inputs for a report on a trial's data that its history lacks, such as the outcome."""

    zero: float
    """The time from which the times in the record count."""
    outcome: Outcome | None = None
    """The trial's outcome. Without it, no promise has a verdict."""
    counted: set[int] = field(default_factory=set)
    """The event numbers of the intact writes that earlier trials have already counted.

    This trial's are added to them.
    """


class DataFindings(ABC):
    """The base class for analysing a trial's history for lost or wrong data of one workload."""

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
        """A description of each store that this workload used, such as the nodes it wrote to."""

    @property
    def has_checked(self) -> bool:
        """Whether the trial involved any of the kind of data that this class examines for loss."""
        return bool(self.layouts)

    @property
    @abstractmethod
    def harm(self) -> Sequence[str]:
        """Failure messages about acknowledged writes that are missing, changed or undone."""

    @abstractmethod
    def find_risks_by_store(self) -> Iterable[tuple[StoreLayout, Risk]]:
        """Return the kinds of harm to this workload's data, each with its store."""

    def find_risks(self) -> list[Risk]:
        """Return the kinds of harm to this workload's data."""
        return [risk for _, risk in self.find_risks_by_store()]

    def summarize(self, risk: Risk) -> str:
        """Return a custom summary of one kind of harm, such as lost writes, for a report.

        Return an empty string to keep the default summary, which is right unless it would mislead.
        """
        return ""

    def wrong_nodes(self) -> Iterable[str]:
        """Return the nodes on which the workload's data was harmed, as far as they are known."""
        return ()

    def count_copies(self) -> int:
        """Return on how many nodes the workload's data could be compared, to see damage spread.

        With several stores, return the largest such number.
        """
        return 0

    @property
    def doubt(self) -> str:
        """Why the trial proves nothing even if the workload's data is intact, or "" if it does."""
        return ""

    @property
    @abstractmethod
    def unread(self) -> Sequence[Problem]:
        """Descriptions of the workload's data that could not be read back from any node."""

    @property
    def late(self) -> Sequence[str]:
        """Messages about writes that an application accepted, but has not finished processing."""
        return ()

    @abstractmethod
    def find_unreadable(self) -> Iterable[Problem]:
        """Return a problem for each node that could be read before the fault, but not after."""

    def describe_unseen_returns(self) -> Iterable[str]:
        """Describe the nodes whose data cannot be read after a fault, and may all be lost.

        A node is left out if a probe shows that it works again.
        """
        return ()

    def describe_stalls(self) -> Iterable[str]:
        """Describe the workload's requests that failed after a node rejected a damaged file.

        A node may refuse to use a file with bit rot, but that does not excuse these failures.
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
        """Return two lists for a report: the harm to a workload's data, and what was checked."""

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
        """Return whether the faults must go on so that enough requests test a store's promises."""
        return False

    @abstractmethod
    def add_to(self, check: DataCheck, context: ReportContext) -> DataCheck:
        """Return the data section of a trial's report, with the results of this workload added."""
