"""The promises that only some stores make. None of them changes the outcome of a trial."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from operator import attrgetter

from straybit.chaos.checkers.keys.linearizability import SearchLimitError, find_impasse
from straybit.chaos.checkers.keys.logs import HotKeyLog, KeyLog, hot_key_logs
from straybit.chaos.checkers.keys.violations import Violation, explain_read, shortest
from straybit.chaos.checkers.keys.witness import explain_impasse
from straybit.chaos.checkers.ledger import check_ledger, stale_reads, store_logs
from straybit.chaos.checkers.readings import StoreLog
from straybit.chaos.history.operations import (
    DataModel,
    Get,
    List,
    Operation,
    PutIf,
    Status,
    TrialStage,
)
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.workload.connections.connection import Kind
from straybit.journal.data_checks import PromiseVerdict

MIN_TELLING_READS = 5
"""How many reads that could have broken a promise are needed for a verdict on it."""
MAX_WITNESSES = 5
"""How many violations are reduced to the operations that prove them.

That takes a search for each operation.
"""

_Reads = Callable[[KeyLog], list[Operation]]
_GETS: _Reads = attrgetter("gets")
_LISTINGS: _Reads = attrgetter("listings")


@dataclass(frozen=True)
class PromiseFindings:
    """The verdict on whether a store kept one promise, such as fresh reads.

    `reason` is the text after the verdict, such as `in 212 reads` in `held in 212 reads`.
    """

    name: str
    verdict: PromiseVerdict
    reason: str
    violations: tuple[Violation, ...] = ()
    applies: bool = True

    def __str__(self) -> str:
        separator = ": " if self.verdict is PromiseVerdict.UNCHECKED else " "
        return f"{self.name}: {self.verdict}{separator}{self.reason}"


def check_promises(history: TrialHistory) -> list[PromiseFindings]:
    """Return the verdicts on fresh reads, fresh listings and linearizability, if tested."""
    checks = (check_fresh_reads, check_fresh_listings, check_linearizability)
    return [check(history) for check in checks] if history.layouts_of(DataModel.MIXED) else []


def check_fresh_reads(history: TrialHistory) -> PromiseFindings:
    """Check that no read misses a write or delete that was acknowledged before it began."""
    promise = _Promise("fresh reads", history)
    if stale := _find_stale(promise.keys, _GETS):
        return promise.broken(stale, len(stale))
    others = [store for store in store_logs(history) if not promise.has_same_clients(store)]
    lagging = {_name_of_reads(store) for store in others if stale_reads(store)}
    remark = "".join(f"; the stale reads of {name} do not count" for name in sorted(lagging))
    return promise.broken_by_new_key() or promise.held(_GETS, "reads", remark)


def check_fresh_listings(history: TrialHistory) -> PromiseFindings:
    """Check that no listing of keys misses a write or delete acknowledged before it began."""
    promise = _Promise("fresh listings", history)
    if stale := _find_stale(promise.keys, _LISTINGS):
        return promise.broken(stale, len(stale))
    promise.stores = [store for store in promise.stores if _has_request(store, List)]
    if not promise.stores:
        has_failed = any(
            Kind.LIST in layout.left_out for layout in history.layouts_of(DataModel.MIXED)
        )
        unchecked = promise.unchecked("the workload has no listings of this store")
        return replace(unchecked, applies=has_failed)
    return promise.held(_LISTINGS, "listings")


def check_linearizability(history: TrialHistory) -> PromiseFindings:
    """Check that each read and write of a key takes effect at one moment while it runs."""
    promise = _Promise("linearizability", history)
    violations = _find_stale(promise.keys, _gets_and_conditions)
    explained = {violation.log for violation in violations}
    impasses = {}
    undecided = 0
    for log in itertools.filterfalse(explained.__contains__, promise.keys):
        try:
            if impasse := find_impasse([*log.writes, *log.gets]):
                impasses[log] = impasse
        except SearchLimitError:
            undecided += 1

    count = len(violations) + len(impasses)
    for log in sorted(impasses, key=lambda log: len(log.writes))[:MAX_WITNESSES]:
        violations.append(explain_impasse(log, impasses[log]))
    if violations:
        return promise.broken(violations, count)
    if broken := promise.broken_by_new_key():
        return broken
    if undecided:
        return promise.unchecked(
            f"the search reached its limit for {undecided:,} of {len(promise.keys):,} keys"
        )
    return promise.held(_GETS, "reads", _count_conditions(promise.keys))


def needs_more_reads(history: TrialHistory) -> bool:
    """Return whether a fault should last longer, to get enough reads to judge fresh reads."""
    began = [period.applied for period in history.faults if period.ended is None]
    if not began or not history.layouts_of(DataModel.MIXED):
        return False
    for store in hot_key_logs(history):
        writes = (write for log in store.keys.values() for write in log.writes if write.is_ok)
        if store.layout.why_stopped or all(write.began < min(began) for write in writes):
            return False
    return check_fresh_reads(history).verdict is PromiseVerdict.UNCHECKED


def _name_of_reads(store: StoreLog) -> str:
    return "`read`" if store.layout.reads_own_copies else store.layout.name


def _gets_and_conditions(log: KeyLog) -> list[Operation]:
    return log.gets + [one for one in log.writes if one.is_ok and isinstance(one.request, PutIf)]


def _count_conditions(keys: Iterable[KeyLog]) -> str:
    writes = (write for log in keys for write in log.writes if isinstance(write.request, PutIf))
    count = sum(write.status in (Status.OK, Status.UNMET) for write in writes)
    return f" and {count:,} conditional writes" if count else ", without conditional writes"


def _has_request(store: HotKeyLog, kind: type) -> bool:
    return any(isinstance(operation.request, kind) for operation in store.operations)


def _find_stale(keys: Iterable[KeyLog], reads_of: _Reads) -> list[Violation]:
    """Return the first stale read of each key that has one."""
    violations = []
    for log in keys:
        if read := next(itertools.filterfalse(log.is_fresh, reads_of(log)), None):
            violations.append(explain_read(log, read))
    return violations


class _Promise:
    """Builds the verdict on whether a store kept one promise: held, broken or unchecked."""

    def __init__(self, name: str, history: TrialHistory) -> None:
        self._name = name
        self._history = history
        self.stores = hot_key_logs(history)
        self.keys = [log for store in self.stores for log in store.keys.values()]

    def broken(self, violations: Sequence[Violation], count: int) -> PromiseFindings:
        example = shortest(violations)
        reason = (
            f"for {count:,} of {len(self.keys):,} keys: "
            f"{example.sentence(self._history.start)} (key {example.key})"
        )
        others = (violation for violation in violations if violation is not example)
        return PromiseFindings(self._name, PromiseVerdict.BROKEN, reason, (example, *others))

    def has_same_clients(self, store: StoreLog) -> bool:
        """Return whether a store's write-once keys and hot keys are read by the same clients."""
        names = {hot.layout.name for hot in self.stores}
        return store.layout.name in names and not store.layout.reads_own_copies

    def broken_by_new_key(self) -> PromiseFindings | None:
        """Return a verdict that the promise is broken if a read missed a newly written key.

        Such keys belong to the default workload.
        A read counts only if it went through the same clients as the reads of hot keys.
        Return None if there is no such read.
        """
        for store in store_logs(self._history):
            if self.has_same_clients(store) and (stale := stale_reads(store)):
                read = stale[0]
                reason = (
                    f"at {read.ended - self._history.start:.1f} s: a read through {read.node} "
                    f"missed the acknowledged key {read.missing[0]}"
                )
                return PromiseFindings(self._name, PromiseVerdict.BROKEN, reason)
        return None

    def unchecked(self, reason: str) -> PromiseFindings:
        return PromiseFindings(self._name, PromiseVerdict.UNCHECKED, reason)

    def held(self, reads_of: _Reads, noun: str, remark: str = "") -> PromiseFindings:
        """Return the verdict on a promise of which no violation was found: held or unchecked.

        It held if no write was lost, and enough reads could have broken it.
        """
        if self._has_lost_other_keys():
            return self.unchecked("the same nodes lost writes to other keys")
        advice = "hold the trial for longer, with trial.watch"
        when = " during the fault" if self._history.periods else ""
        for store in self.stores:
            spans = _telling_spans(store, self._history)
            telling = _telling_reads(store, reads_of, spans)
            if len(telling) < MIN_TELLING_READS:
                return self.unchecked(
                    f"only {len(telling)} of the {noun} followed an acknowledged write{when}, "
                    f"and {MIN_TELLING_READS} are needed; {advice}"
                )
            if reads_of is _GETS and (nodes := _unasked_nodes(store, telling, spans)):
                return self.unchecked(f"no read through {nodes[0]} could tell{when}; {advice}")
        reads = (read for log in self.keys for read in reads_of(log))
        count = len({read.invoked for read in reads if read.stage is not TrialStage.RECOVERY})
        return PromiseFindings(self._name, PromiseVerdict.HELD, f"in {count:,} {noun}{remark}")

    def _has_lost_other_keys(self) -> bool:
        nodes = {node for store in self.stores for node in store.layout.readers}
        audited = [store for store in store_logs(self._history) if nodes & store.audit.keys()]
        return any(check_ledger(store).lost for store in audited)


_Span = tuple[float, float]


def _telling_spans(store: HotKeyLog, history: TrialHistory) -> list[_Span]:
    """Return the time spans in which a trial's faults could have caused stale reads.

    If a fault made every read fail, or lasts only a moment, its effects can only show after it.
    """
    gets = [one for one in store.operations if isinstance(one.request, Get)]
    never_held = {step.fault for step in history.plan if step.for_s == 0}
    spans = []
    for period in history.periods:
        ended = math.inf if period.ended is None else period.ended
        results = {get.is_ok for get in gets if period.applied <= get.began and get.ended <= ended}
        shows_later = results == {False} or period.is_momentary or period.name in never_held
        spans.append((period.applied, math.inf if shows_later else ended))
    return spans or [(history.start, math.inf)]


def _telling_reads(store: HotKeyLog, reads_of: _Reads, spans: Sequence[_Span]) -> list[Operation]:
    """Return the reads that could have been stale because of a fault.

    Such a read follows a write to its key that was sent and acknowledged during that fault.
    """
    telling = {}
    for log, (since, until) in itertools.product(store.keys.values(), spans):
        ends = (write.completed for write in log.writes if write.is_ok and write.began >= since)
        first_end = min(ends, default=math.inf)
        for read in reads_of(log):
            if first_end < read.invoked and read.began < until and read.stage is TrialStage.FAULT:
                telling[read.invoked] = read
    return list(telling.values())


def _unasked_nodes(
    store: HotKeyLog, telling: Iterable[Operation], spans: Sequence[_Span]
) -> list[str]:
    """Return the nodes on which fresh reads were not tested during the fault.

    Such a node neither answered a read that could have been stale, nor refused one.
    """
    asked = {read.node for read in telling}
    for log in store.keys.values():
        for read in (*log.unanswered, *log.gets):
            if any(_has_waited(read, span) for span in spans):
                asked.add(read.node)
    return [node for node in store.layout.readers if node not in asked]


def _has_waited(read: Operation, span: _Span) -> bool:
    """Return whether a fault held up a read, given the fault's time span.

    That is so if the read failed during that span, or took more than half of it.
    """
    since, until = span
    overlap_s = min(read.ended, until) - max(read.began, since)
    return overlap_s > (until - since) / 2 if read.is_ok else overlap_s >= 0
