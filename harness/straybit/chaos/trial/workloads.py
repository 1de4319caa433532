"""The one set of workloads that runs at a time during a test."""

from __future__ import annotations

import itertools
import random
import threading
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial

from straybit.chaos.errors import (
    EarlyLossError,
    InvalidTrial,
    LaggingReplicaError,
    TargetError,
    UnsupportedError,
)
from straybit.chaos.faults.fault import FaultLog
from straybit.chaos.history.survey import StoreSurvey
from straybit.chaos.workload.catalog import (
    BY_NAME,
    WORKLOADS,
    WorkloadChoice,
    WorkloadType,
    names_in,
)
from straybit.chaos.workload.connections.store import DataWatch, Store
from straybit.chaos.workload.pacer import WorkloadClock
from straybit.chaos.workload.protocol import (
    MAX_WRITES,
    Conditions,
    NextRound,
    NotReadyError,
    Opening,
    Workload,
    on_each,
)
from straybit.chaos.workload.workload_set import WorkloadSet, on_each_store

SEED_TIMEOUT_S = 15.0
"""How long a system without a fault may take to store the first data, and again to copy it."""
HURRIED_SEED_TIMEOUT_S = 1.0
"""The time for storing the first data, and again for copying it, while a fault is active."""


@dataclass(frozen=True)
class WorkloadStart:
    """The result of starting a trial's workloads: those that run, or the reason why none does.

    With `is_doubt`, that reason leaves the trial without a verdict.
    """

    workloads: WorkloadSet | None = None
    why_none: str = ""
    is_doubt: bool = False


BeginWorkload = Callable[[bool], WorkloadStart]
"""A function that starts the workloads. Its argument is `has_update` of `Workloads.begin`."""


@dataclass
class StormLoad:
    """The settings that a storm passes to its workloads.

    `seconds` is the storm's duration, or 0 if it is limited by its number of rounds.
    """

    seconds: float
    dice: random.Random
    is_last_round: bool = False


_TURNED_OFF = WorkloadStart(why_none="--straybit-max-writes=0 turns the workload off")


class Workloads:
    """Starts and stops the workloads of a test's trials and timed recoveries.

    There are none until `stores` is set.
    """

    def __init__(self, clock: WorkloadClock, log: FaultLog, slow_motion: int) -> None:
        self.clock = clock
        self._log = log
        self._slow_motion = slow_motion
        self.stores: Callable[[], Sequence[Store]] = tuple
        self.current: WorkloadSet | None = None
        self.max_writes = MAX_WRITES
        """The most writes for each trial and store. With 0, there is no workload."""
        self.seed_timeout_s = SEED_TIMEOUT_S * slow_motion
        self.dice = random.Random(0)
        """The random generator that chooses the operations of the workloads."""
        self.fails_on_early_loss = True
        """Whether a loss before the faults fails the trial. Otherwise, it has no verdict."""
        self.is_replayable = False
        """Whether `straybit replay` runs the same workload."""
        self.check_last: Callable[[WorkloadSet | None], None] = lambda _: None
        """A check of the last workload before it is forgotten, unless a fault is active."""
        self._storm: StormLoad | None = None
        self._unsuited: set[tuple[WorkloadType, Store]] = set()
        self._reservation = threading.Lock()
        log.without_workload = self._paused

    def _stores_for(self, workload_type: WorkloadType) -> list[Store]:
        stores = filter(workload_type.suits, self.stores())
        return [store for store in stores if (workload_type, store) not in self._unsuited]

    @property
    def stores_in_use(self) -> list[Store]:
        """The stores that every trial writes to."""
        usual = [one for one in WORKLOADS if one.name is None] if self.max_writes else []
        return [store for workload_type in usual for store in self._stores_for(workload_type)]

    @property
    def widest(self) -> str | None:
        """The name of the workload that a storm runs if its test chooses none.

        None stands for the default workload, which every trial has.
        """
        usual = (one for one in reversed(BY_NAME.values()) if one.is_in_every_storm)
        return next((one.name for one in usual if self._stores_for(one)), None)

    @property
    def has_data(self) -> bool:
        """Whether a workload has written data that may still be read back."""
        return self.current is not None or self._storm is not None

    def leave_out_unsuited(self) -> dict[str, str]:
        """Try each workload on the stores that may not support it, and disable it where it fails.

        Return the error of each workload that was disabled on some store.
        """
        reasons = {}
        opening = Opening(clock=self.clock, timeout_s=self.seed_timeout_s)
        for workload_type in BY_NAME.values():
            for store in filter(workload_type.is_doubtful, self._stores_for(workload_type)):
                try:
                    with suppress(NotReadyError):  # the first trial reports that
                        workload_type.open(store, opening)
                except TargetError as error:
                    self._unsuited.add((workload_type, store))
                    reasons[workload_type.noun] = str(error)
        return reasons

    @contextmanager
    def continuing(self, storm: StormLoad) -> Iterator[None]:
        """Keep the same workloads running through all rounds of a storm in a `with` block."""
        self.check_and_end()
        self._adapt(())
        self._storm = storm
        try:
            yield
        finally:
            self._storm = None
            self.seed_timeout_s = SEED_TIMEOUT_S * self._slow_motion
            if self.current is not None:
                self.current.goes_on = False
                self.current.stop()

    @property
    def is_in_storm(self) -> bool:
        """Whether a storm is running, so that the workloads go on from one trial to the next."""
        return self._storm is not None and self.current is not None

    @property
    def has_unread(self) -> bool:
        """Whether data written in a storm's earlier rounds has yet to be read back."""
        return any(workload.has_unread for workload in self.current or ())

    def require(self, choice: WorkloadChoice) -> None:
        """Raise UnsupportedError unless a trial can have each of the chosen workloads."""
        for name in names_in(choice):
            if not isinstance(name, str) or name not in BY_NAME:
                names = " or ".join(f'"{known}"' for known in BY_NAME)
                raise UnsupportedError(f"there is no workload {name!r}; pass {names}, or nothing")
            if self.max_writes and not self._stores_for(BY_NAME[name]):
                raise UnsupportedError(f"{BY_NAME[name].noun} needs {BY_NAME[name].needs}")

    @contextmanager
    def reserved(
        self, choice: WorkloadChoice = None, *, stopped: Collection[str] = ()
    ) -> Iterator[BeginWorkload]:
        """Give one trial the sole right to run workloads, for the duration of a `with` block.

        Outside a storm, first stop any that still run.
        Yield a function that starts this trial's workloads.
        `stopped` are the nodes that this trial stops.
        """
        if not self._reservation.acquire(blocking=False):
            yield lambda _: WorkloadStart(why_none="that is left to the surrounding trial")
            return
        try:
            if self._storm is None:
                self.check_and_end()
                self._adapt(stopped)
            yield partial(self.begin, choice)
        finally:
            self._reservation.release()

    def _adapt(self, stopped: Collection[str]) -> None:
        for store in () if self._log.active else self.stores_in_use:
            store.adapt(stopped)

    def begin(self, choice: WorkloadChoice = None, has_update: bool = False) -> WorkloadStart:
        """Start the workloads of a trial: the default one, and those that `choice` names.

        They replace the running workloads, except in a storm, where those go on.
        The new workloads first store some initial data.
        Raises EarlyLossError if a store loses some of that,
        and InvalidTrial if a store must not be written.
        With `has_update`, the user's data is not watched in the stores whose values an
        `UpdateWatch` compares.
        """
        if self._storm is not None and self.current is not None:
            return self._begin_next_round(self.current, self._storm, has_update)
        self.check_and_end()
        if not self.max_writes:
            return _TURNED_OFF
        if not self.stores_in_use:
            return WorkloadStart()
        if self._log.selects_messages():
            return WorkloadStart(why_none="a toxic was waiting for other requests")
        if objection := self._review_rooms():
            raise InvalidTrial(objection)

        must_work = not self._log.active
        workloads: list[Workload] = []
        try:
            for workload_type in WORKLOADS:
                if workload_type.name in (None, *names_in(choice)):
                    workloads += self._open(workload_type, workloads)
        except NotReadyError as error:
            if error.is_loss and must_work and self.fails_on_early_loss:
                raise EarlyLossError(str(error)) from None
            if error.is_lag and must_work and self.fails_on_early_loss:
                raise LaggingReplicaError(str(error)) from None
            return WorkloadStart(why_none=str(error), is_doubt=must_work)
        surveys = (store.survey(self._log.cut_off()) for store in self.stores_in_use)
        return self._start(
            workloads, tuple(filter(None, surveys)), self._watch_own_data(has_update)
        )

    def _watch_own_data(self, has_update: bool) -> list[DataWatch]:
        stores = (store for store in self.stores_in_use if not (has_update and store.has_values))
        watches = (store.watch_own_data(self._log.cut_off()) for store in stores)
        return list(filter(None, watches))

    def _review_rooms(self) -> str:
        """Return why some store lacks the free space for the workload's writes, or "" if none does.

        During a fault, the stores are not asked, and their last answers hold.
        """
        stores = () if self._log.active else self.stores_in_use
        return next(filter(None, (store.review_room() for store in stores)), "")

    def _begin_next_round(
        self, workloads: WorkloadSet, storm: StormLoad, has_update: bool
    ) -> WorkloadStart:
        workloads.goes_on = not storm.is_last_round
        workloads.release()
        if objection := self._review_rooms():
            return WorkloadStart(why_none=objection, is_doubt=True)
        round_ = NextRound(
            dice=storm.dice, timeout_s=self.seed_timeout_s, is_last=storm.is_last_round
        )
        try:
            for of_one_type in workloads.by_type():
                on_each_store(lambda workload: workload.next_round(round_), of_one_type)
        except NotReadyError as error:
            return WorkloadStart(why_none=str(error), is_doubt=True)
        workloads.data_watches = self._watch_own_data(has_update)
        workloads.start()
        return WorkloadStart(workloads)

    def _open(self, workload_type: WorkloadType, others: Sequence[Workload]) -> list[Workload]:
        stores = self._stores_for(workload_type)
        openings = {
            store: Opening(
                clock=self.clock,
                timeout_s=HURRIED_SEED_TIMEOUT_S if self._log.active else self.seed_timeout_s,
                cut_off=self._log.cut_off(),
                dice=self.dice,
                layouts=[other.layout for other in others if other.store is store],
            )
            for store in stores
        }
        opened: dict[Store, Sequence[Workload]] = {}

        def open_on(store: Store) -> None:
            opened[store] = workload_type.open(store, openings[store])

        try:
            on_each(open_on, stores, self.clock, in_turn=any(one.has_rotation for one in stores))
        except BaseException:
            for workload in itertools.chain(others, *opened.values()):
                workload.stop()
            raise
        return [workload for store in stores for workload in opened[store]]

    def resume(self) -> WorkloadStart:
        """Start new workloads that carry on with the data that the previous ones have written.

        Only the intact data is used.
        This is for a system that is already broken, and so cannot store any initial data.
        """
        earlier = self.current
        self.end()
        if not self.max_writes:
            return _TURNED_OFF
        if earlier is None:
            reason = "straybit did not see the fault begin" if self.stores_in_use else ""
            return WorkloadStart(why_none=reason)
        resumed = list(filter(None, (workload.resumed() for workload in earlier)))
        return self._start(resumed, earlier.surveys, earlier.data_watches)

    def check_and_end(self) -> None:
        """Stop the current workload, and raise TrialFailed for harm that no trial has judged."""
        workload = self.current
        self.end()
        if not self._log.active:
            self.check_last(workload)

    def end(self) -> None:
        """Stop the current workload, and forget its writes."""
        workload, self.current = self.current, None
        if workload is not None:
            workload.stop()

    def _start(
        self,
        workloads: Sequence[Workload],
        surveys: tuple[StoreSurvey, ...],
        watches: list[DataWatch],
    ) -> WorkloadStart:
        conditions = Conditions(
            must_wait=self._log.selects_messages,
            has_fault=lambda: bool(self._log.active),
            slow_motion=self._slow_motion,
            max_writes=self.max_writes,
            storm_s=None if self._storm is None else self._storm.seconds,
        )
        self.current = WorkloadSet(workloads, self.clock, conditions)
        self.current.goes_on = self._storm is not None
        self.current.surveys = surveys
        self.current.data_watches = watches
        self.current.start()
        return WorkloadStart(self.current)

    @contextmanager
    def _paused(self) -> Iterator[None]:
        workload = self.current
        if workload is None or not workload.is_running:
            yield
            return
        workload.stop()
        try:
            yield
        finally:
            workload.start()
