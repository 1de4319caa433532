"""What trials, audits and storms ask of a workload. `catalog.py` lists the ones that exist."""

from __future__ import annotations

import math
import random
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial
from typing import ClassVar, Self, TypeVar

import msgspec

from straybit.chaos.history.operations import Operation, StoreLayout
from straybit.chaos.history.problems import Problem
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.kind_probe import Duty, describe_unmet
from straybit.chaos.workload.pacer import Pacer, WorkloadClock

T = TypeVar("T")
U = TypeVar("U")
L = TypeVar("L", bound=StoreLayout)

MAX_WRITES = 100_000
"""The default number of attempts after which a trial stops writing to a store."""
MAX_FAILURES_IN_A_ROW = 3
"""The number of unreadable keys in a row after which a reading gives up on its node."""
LIGHT_FACTOR = 3
"""The factor by which a storm slows down writes that are costly to read back.

At the full pace, a storm on MinIO spent most of its time reading.
"""


class NotReadyError(Exception):
    """Raised if a store does not keep the data that a workload writes before any fault.

    `is_loss` means that the store has lost some of that data, and `is_lag` that one of its replicas
    does not get it.
    """

    def __init__(self, problem: str, *, is_loss: bool = False, is_lag: bool = False) -> None:
        super().__init__(problem)
        self.is_loss = is_loss
        self.is_lag = is_lag


@dataclass(frozen=True, kw_only=True)
class Opening:
    """The settings with which a workload writes its first data to a store, before any fault."""

    clock: WorkloadClock
    timeout_s: float
    """How long the store may take to accept the first data, and again to copy it."""
    cut_off: Collection[str] = ()
    dice: random.Random = field(default_factory=random.Random)
    layouts: Sequence[StoreLayout] = ()
    """What the other workloads of the trial have seen of this store."""


@dataclass(frozen=True, kw_only=True)
class Conditions:
    """The limits and callbacks that control a workload's background requests."""

    must_wait: Callable[[], bool] = lambda: False
    """A function that says whether to hold requests back, since one could trigger a flip."""
    has_fault: Callable[[], bool] = lambda: False
    is_resting: Callable[[], bool] = lambda: False
    """A function that says whether more work would only slow down the recovery's probes."""
    max_writes: int = MAX_WRITES
    slow_motion: int = 1
    storm_s: float | None = None
    """How long a storm will keep the traffic going; 0 if it cannot tell, and None in a trial."""
    store_count: int = 1
    """On how many stores this kind of workload runs."""

    @property
    def lightness(self) -> int:
        """The factor by which the workload slows down writes that are costly to read back.

        It is 1 outside a storm.
        """
        return 1 if self.storm_s is None else LIGHT_FACTOR


@dataclass(frozen=True, kw_only=True)
class NextRound:
    """The settings that a workload gets for each round of a storm after the first."""

    dice: random.Random
    timeout_s: float
    """How long the store may take to accept a write."""
    is_last: bool = False
    """Whether this round reads all data of the earlier ones.

    The traffic has then stopped for that.
    """


@dataclass(frozen=True, kw_only=True)
class Audit:
    """The settings for an *audit*: reading all of a workload's data back after a recovery.

    `since` is the time at which that recovery began.
    """

    since: float
    down: Collection[str] = ()
    """The nodes that the test has left down."""
    has_recovered: bool = True
    goes_on: bool = False
    """Whether another round of a storm follows, so that writes may be in progress."""
    refusals: Collection[str] = ()
    """The errors with which nodes refuse to return data whose damage they have logged."""


@dataclass(frozen=True, kw_only=True)
class Owed:
    """The result of reading a workload's data back once: which nodes lag, and whether to retry."""

    lag: Sequence[Problem] = ()
    """Each sign that the system has not recovered yet."""
    is_pending: bool = False
    """Whether reading the data again could change the verdict."""
    needs_time: bool = True
    """Whether the next read of the data should come after a pause, and not at once."""
    shown_at: float | None = None
    """When the nodes had returned the data, if further reads then confirmed it."""


class Workload(ABC):
    """The base class of workloads, each of which writes one kind of data to one store.

    A workload serves one trial or storm. It chooses requests and logs them.
    A separate class, a `DataFindings`, searches that log for lost or wrong data.
    What only some faults or probes need is in the subclasses in `capabilities.py`.
    """

    name: ClassVar[str | None] = None
    """The value of `workload` that adds this workload to a trial; None if every trial has it."""
    noun: ClassVar[str] = "the workload"
    needs: ClassVar[str] = ""
    """What a description must have for this workload to run."""
    is_in_every_storm: ClassVar[bool] = True
    """Whether every storm runs this workload. If not, it only runs on request."""

    def __init__(self, store: Store, layout: StoreLayout, clock: WorkloadClock) -> None:
        self.store = store
        self.layout = layout
        self.clock = clock
        self._times_full = store.quota.times_full

    # -- before the faults -------------------------------------------------------------------------

    @classmethod
    @abstractmethod
    def suits(cls, store: Store) -> bool:
        """Return whether a store has the kinds of operation that this workload needs."""

    @classmethod
    def is_doubtful(cls, store: Store) -> bool:
        """Return whether it is still unknown if a store supports this workload's requests.

        Only trying them can then tell.
        """
        return False

    @classmethod
    @abstractmethod
    def open(cls, store: Store, opening: Opening) -> Sequence[Self]:
        """Write a workload's first data to a store, and return the workloads that will use it.

        Raises NotReadyError, and TargetError for a wrong description.
        """

    def resumed(self) -> Self | None:
        """Return a workload for a trial that begins after the system has already broken.

        It goes on checking those of this workload's writes that are still intact.
        Return None if this kind of workload cannot do that.
        """
        return None

    @abstractmethod
    def operations(self) -> list[Operation]:
        """Return the operations that the workload has logged so far."""

    # -- during the faults -------------------------------------------------------------------------

    @abstractmethod
    def start(self, pacer: Pacer, conditions: Conditions) -> None:
        """Send the workload's requests in the background, until `pacer` is closed."""

    def stop(self) -> None:  # noqa: B027 - optional
        """Stop the workload's background work, such as consumers, once its data is read back."""

    def is_within_limits(self, write_count: int, max_writes: int) -> bool:
        """Return whether a workload is still below its limit of writes and the store's quota.

        If not, record the reason for the report.
        """
        layout = self.layout
        is_full = self.store.quota.times_full > self._times_full
        if not layout.why_stopped and (is_full or write_count >= max_writes):
            limit = "the store's quota" if is_full else f"its limit of {max_writes:,} writes"
            layout.stopped_at = self.clock.now()
            layout.why_stopped = f"{self.noun} stopped at {limit}"
        return not layout.why_stopped

    # -- after them --------------------------------------------------------------------------------

    def last_duties(self, *, shown_since: float = math.inf) -> Sequence[Duty]:
        """Return the kinds of request that must work on a store as the last step of a recovery.

        A successful background request counts as proof, if it began at `shown_since` or later.
        """
        return ()

    @abstractmethod
    def begin_audit(self, audit: Audit) -> None:
        """Decide which of a workload's writes the store must have, before they are read back."""

    @abstractmethod
    def read_owed(self, audit: Audit, *, is_late: bool) -> Owed:
        """After a recovery, read back the workload's data, and return what is still missing.

        Data that an earlier call has confirmed need not be read again.
        `is_late` means that the recovery budget is used up.
        """

    def later_probes(self, fault_at: float) -> Sequence[Callable[[], Sequence[str]]]:
        """Return probes that check after a trial that the workload's store still works.

        They are run in order, and each has to pass once.
        """
        return [partial(describe_unmet, self.last_duties(), self.clock)]

    # -- in a storm --------------------------------------------------------------------------------

    def next_round(self, round_: NextRound) -> None:
        """Begin a storm's next round with a new request log, while the workload keeps running.

        The new round must check all data that no round has read back yet,
        and some or all of the earlier data. Raises NotReadyError.
        """
        self._times_full = self.store.quota.times_full

    @property
    @abstractmethod
    def has_unread(self) -> bool:
        """Whether a storm's final round has yet to read back some data of earlier rounds."""


def layout_for_next_round(layout: L, *, first_event: int) -> L:
    """Return a copy of a workload's record of a store's nodes, for a storm's next round.

    The copy lacks the last round's results. That round's history keeps the original.
    """
    return msgspec.structs.replace(
        layout,
        first_event=first_event,
        owed_until=None,
        swept=0,
        oldest_swept_at=None,
        last_audit=None,
        overdue_from=None,
        left_down=(),
        deleted=(),
        flipped={},
        late={},
        why_blind="",
        why_stopped="",
        stopped_at=0.0,
    )


def on_each(
    work: Callable[[T], U], items: Sequence[T], clock: WorkloadClock, *, in_turn: bool = False
) -> list[U]:
    """Call `work` for all items concurrently, and return the results in order.

    With `in_turn`, call it for one after the other, so that parallel requests do not disturb a
    balancer's rotation of servers.
    """
    if in_turn or len(items) <= 1:
        return list(map(work, items))
    with closing(clock.workers(len(items), "straybit-workload")) as workers:
        return workers.each(work, items)


def read_each(keys: Iterable[str], read: Callable[[str], object]) -> None:
    """Call a function that reads a store for each key, and give up after many errors in a row.

    If any call has failed, raise the last error at the end.
    """
    last_error = None
    failures = 0
    for key in keys:
        try:
            read(key)
            failures = 0
        except Exception as error:
            last_error = error
            failures += 1
        if failures == MAX_FAILURES_IN_A_ROW:
            break
    if last_error is not None:
        raise last_error
