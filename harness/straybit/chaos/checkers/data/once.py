"""The findings of the default workload: what became of each store's acknowledged writes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

import msgspec
from typing_extensions import override

from straybit.chaos.checkers.application_writes import describe_harm, describe_late
from straybit.chaos.checkers.availability import has_every_write_failed
from straybit.chaos.checkers.damage import is_receiver
from straybit.chaos.checkers.data.lanes import draw_lanes
from straybit.chaos.checkers.data.protocol import (
    EXPIRED,
    DataFindings,
    Promise,
    ReportContext,
    Risk,
)
from straybit.chaos.checkers.duplicates import describe_duplicates, why_uncounted
from straybit.chaos.checkers.ledger import (
    LedgerFindings,
    check_ledger,
    describe_problems,
    fault_began_at,
    shards_of,
    stale_reads,
    store_logs,
    telling_reads,
)
from straybit.chaos.checkers.readings import StoreLog
from straybit.chaos.checkers.stores import about_store, unread_in
from straybit.chaos.checkers.symptoms import has_only_workload_noticed
from straybit.chaos.durations import format_duration
from straybit.chaos.errors import InvalidTrial, TrialFailed, UnsupportedError
from straybit.chaos.history.operations import DataModel, StoreLayout
from straybit.chaos.history.problems import Problem, sentences
from straybit.journal.data_checks import DataCheck


class WriteOnceFindings(DataFindings):
    """Finds lost and changed writes of the default workload, which writes each key only once."""

    checker = "ledger"
    promises = (Promise.FRESH_READS, Promise.NO_DUPLICATES)

    @property
    @override
    def layouts(self) -> list[StoreLayout]:
        return self.history.layouts_of(DataModel.ONCE)

    @cached_property
    def _logs(self) -> list[StoreLog]:
        return store_logs(self.history)

    @cached_property
    def ledgers(self) -> list[LedgerFindings]:
        """For each store, which acknowledged writes are intact, lost or changed."""
        return list(map(check_ledger, self._logs))

    # -- harm --------------------------------------------------------------------------------------

    @property
    @override
    def harm(self) -> list[str]:
        return self._describe_problems(one for one in self.ledgers if one.has_wrong_data)

    @property
    def harm_through_application(self) -> list[str]:
        """Failure messages about lost or changed data that was written through the application."""
        stores = zip(self.layouts, self.ledgers, strict=True)
        return self._describe_problems(one for layout, one in stores if layout.is_application)

    @override
    def find_risks_by_store(self) -> Iterator[tuple[StoreLayout, Risk]]:
        for layout, ledger in zip(self.layouts, self.ledgers, strict=True):
            for write in ledger.lost:
                is_old = write.completed < layout.first_event
                yield layout, Risk.LOST_OLD_DATA if is_old else Risk.LOST_WRITES
            if ledger.late:
                yield layout, Risk.LATE_RECOVERY
            if ledger.split:
                yield layout, Risk.LOST_WRITES
            if ledger.changed:
                yield layout, Risk.WRONG_DATA

    @override
    def wrong_nodes(self) -> list[str]:
        return [node for ledger in self.ledgers for node in ledger.wrong_nodes]

    @override
    def count_copies(self) -> int:
        return max(len(ledger.read_through) for ledger in self.ledgers)

    @property
    @override
    def unread(self) -> list[Problem]:
        return [
            unread_in(self.history, ledger.store, line)
            for ledger in self.ledgers
            if not ledger.has_wrong_data
            for line in self._lines_of(ledger)
        ]

    @property
    @override
    def late(self) -> list[str]:
        lines = map(describe_late, self._logs, self.ledgers)
        stores = zip(self.ledgers, lines, strict=True)
        return [about_store(self.history, ledger.store, line) for ledger, line in stores if line]

    def _describe_problems(self, ledgers: Iterable[LedgerFindings]) -> list[str]:
        return [
            about_store(self.history, ledger.store, line)
            for ledger in ledgers
            for line in self._lines_of(ledger)
        ]

    def _lines_of(self, ledger: LedgerFindings) -> Iterable[str]:
        fault_at = fault_began_at(self.history)
        log = next(log for log in self._logs if log.layout.name == ledger.store)
        if log.layout.is_application:
            return describe_harm(log, ledger, fault_at)
        return describe_problems(ledger, fault_at)

    @override
    def find_unreadable(self) -> Iterator[Problem]:
        for log in self._logs:
            yield from _find_unreadable(log)

    @override
    def describe_unseen_returns(self) -> Iterator[str]:
        """Describe the nodes that cannot be read after the fault, and so may have lost all data.

        A node is left out if other probes show that it is back, and it may have a reason to refuse
        reads. One reason is a damaged file. Another is a new role, in a store where some nodes
        refused reads before the fault, too.
        """
        history = self.history
        for log in () if history.away else self._logs:
            may_refuse = bool(history.rot) or not log.audit.keys() <= set(log.layout.readers)
            if not may_refuse or has_only_workload_noticed(history):
                yield from sentences(_find_unreadable(log))

    @override
    def read_times(self) -> list[float]:
        return [read.began for log in self._logs for read in log.audit.values()]

    @override
    def describe_escapes(self) -> Iterator[str]:
        for ledger in self.ledgers:
            nodes = ledger.wrong_nodes
            is_local = nodes and all(is_receiver(self.history, node) for node in nodes)
            if ledger.has_wrong_data and not is_local:
                problem = self._describe_problems([ledger])[0]
                yield f"the damage did not stay with its receiver: {problem}"

    # -- what was checked --------------------------------------------------------------------------

    @override
    def describe(self) -> tuple[list[str], list[str]]:
        ledgers = [one for log, one in zip(self._logs, self.ledgers, strict=True) if log.audit]
        duplicates = list(filter(None, map(describe_duplicates, self._logs)))
        if not any(ledger.acknowledged for ledger in ledgers):
            return [], ["no data was checked: nothing was read back", *duplicates]
        problems = [*self._describe_problems(ledgers), *self.late]
        remarks = [] if problems else list(self._describe_intact(ledgers))
        return problems, [*remarks, *self._describe_limits(ledgers), *duplicates]

    def _describe_intact(self, ledgers: Sequence[LedgerFindings]) -> Iterator[str]:
        if not (count := _count_within_reach(ledgers)):
            return
        subject = "write is" if count == 1 else "writes are"
        names = {layout.name for layout in self.layouts if layout.is_application}
        of_stores = [ledger for ledger in ledgers if ledger.store not in names]
        nodes = sorted({node for ledger in of_stores for node in ledger.read_through})
        through = nodes[0] if len(nodes) == 1 else f"{len(nodes)} nodes"
        if not of_stores:
            through = "the application"
        yield f"{count:,} acknowledged {subject} intact, read through {through}"
        for ledger in (one for one in ledgers if one.store in names and len(ledgers) > 1):
            yield f"{len(ledger.intact):,} of them went through {ledger.store}"
        if shards := [node for layout in self.layouts for node in shards_of(layout)]:
            yield f"not checked as replicas: {', '.join(shards)}"

    def _describe_limits(self, ledgers: Sequence[LedgerFindings]) -> Iterator[str]:
        if out_of_reach := sum(ledger.out_of_reach for ledger in ledgers):
            prefix = "" if _count_within_reach(ledgers) else "no data was checked: "
            yield f"{prefix}{out_of_reach:,} of the acknowledged writes could not be read"
        for ledger in self._emptied_caches:
            yield f"{ledger.store} has lost {ledger.expired:,} writes, as a cache may"
        if expired := sum(one.expired for one in ledgers if one not in self._emptied_caches):
            yield f"{expired:,} older writes had expired, and were not checked"
        for layout in self.layouts:
            if layout.why_stopped:
                yield layout.why_stopped
            if layout.why_light:
                yield layout.why_light
            if layout.swept:
                yield f"{layout.swept:,} writes of earlier rounds are intact, too"
            if layout.deleted:
                yield f"straybit deleted {len(layout.deleted):,} of its objects to make room"
        for ledger in ledgers:
            for node, error in ledger.unreadable.items():
                yield f"{node} was not read: {error}"

    @property
    def _emptied_caches(self) -> list[LedgerFindings]:
        stores = zip(self.layouts, self.ledgers, strict=True)
        return [ledger for layout, ledger in stores if layout.is_cache and ledger.expired]

    @override
    def find_gaps(self) -> dict[str, str]:
        gaps = {}
        for layout, ledger in zip(self.layouts, self.ledgers, strict=True):
            for node in shards_of(layout):
                gaps[f"{node} as a replica"] = "it did not show every write before the fault"
            if layout.why_stopped:
                gaps["further writes"] = layout.why_stopped
            if layout.why_light:
                gaps["a full load"] = layout.why_light
            for node, error in ledger.unreadable.items():
                gaps[f"reads through {node}"] = error
            if ledger.expired and not layout.is_cache:
                gaps["older writes"] = EXPIRED
        return gaps

    @override
    def add_to(self, check: DataCheck, context: ReportContext) -> DataCheck:
        history = self.history
        intact = {write.invoked for ledger in self.ledgers for write in ledger.intact}
        repeated = len(intact & context.counted)
        context.counted.update(intact)
        stores = zip(self._logs, self.ledgers, strict=True)
        return msgspec.structs.replace(
            check,
            intact=len(intact),
            lanes=draw_lanes(stores, start=history.start, zero=context.zero),
            repeated=repeated,
            unread=sum(len(ledger.unverified) for ledger in self.ledgers),
            emptied_caches=tuple(ledger.store for ledger in self._emptied_caches),
            was_outage=any(has_every_write_failed(history, log) for log in self._logs),
        )

    # -- promises ----------------------------------------------------------------------------------

    @override
    def stores_without(self, promise: Promise) -> list[str]:
        """Return the stores on which the promise of no duplicates cannot be checked.

        Those are read only by key, which gives one answer however often the write was applied.
        For any other promise, return an empty list.
        """
        if promise is not Promise.NO_DUPLICATES:
            return []
        return [log.layout.name for log in self._logs if not log.listings]

    @override
    def require(self, promise: Promise) -> None:
        if promise is Promise.NO_DUPLICATES:
            self._require_no_duplicates()
        else:
            self._require_fresh_reads()

    def _require_no_duplicates(self) -> None:
        logs = [log for log in self._logs if log.listings]
        if not logs:
            raise UnsupportedError(
                "expect_no_duplicates needs `write` and `read` in x-straybit, "
                "or clients whose read returns a list of pairs"
            )
        if lines := list(filter(None, map(describe_duplicates, logs))):
            raise TrialFailed("\n".join(lines))
        for log in logs:
            if reason := why_uncounted(log, self.history):
                raise InvalidTrial(f"no verdict on duplicates: {reason}")

    def _require_fresh_reads(self) -> None:
        fault_at = fault_began_at(self.history)
        for log in self._logs:
            if stale := stale_reads(log):
                count = sum(not read.error for read in log.reads)
                nodes = ", ".join(sorted({read.node for read in stale}))
                first = format_duration(max(0.0, stale[0].began - fault_at))
                raise TrialFailed(
                    f"{len(stale)} of {count} reads missed a write that was acknowledged before "
                    f"they began: through {nodes}, first {first} after the fault began"
                )
        for log in self._logs:
            if not log.layout.replicas:
                raise InvalidTrial(
                    "no node showed all writes before the fault, "
                    "so a stale read looks like a read of another shard"
                )
            if not telling_reads(log, fault_at, self.history.reverted or fault_at):
                raise InvalidTrial(
                    "no write was acknowledged and then read during the fault; "
                    "hold it for longer, with trial.expect_available or trial.watch"
                )


def _find_unreadable(log: StoreLog) -> Iterator[Problem]:
    for node, read in log.audit.items():
        if read.unread and node in log.layout.readers:
            yield Problem.unreadable(node, read.error)


def _count_within_reach(ledgers: Iterable[LedgerFindings]) -> int:
    return sum(ledger.acknowledged - ledger.out_of_reach for ledger in ledgers)
