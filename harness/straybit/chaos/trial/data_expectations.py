"""What a test can expect of the workload during a fault."""

from __future__ import annotations

from collections.abc import Callable

from straybit.chaos.checkers.availability import check_availability, spared_nodes
from straybit.chaos.checkers.duplicates import describe_duplicates, why_uncounted
from straybit.chaos.checkers.keys import promises
from straybit.chaos.checkers.ledger import fault_began_at, stale_reads, store_logs, telling_reads
from straybit.chaos.checkers.load import excuse_absence, excuse_delay
from straybit.chaos.checkers.readings import StoreLog
from straybit.chaos.durations import format_duration
from straybit.chaos.errors import InvalidTrial, Retry, TrialFailed, UnsupportedError
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.trial.observer import Observer
from straybit.chaos.trial.prober import OVERDUE_S
from straybit.journal.data_checks import PromiseVerdict


def require_workload(history: TrialHistory, method: str) -> None:
    """Raise UnsupportedError if the trial has no workload."""
    if not history.stores:
        reason = history.why_no_data or (
            "add `s3`, or `write` and `read`, to x-straybit, or define the fixture straybit_clients"
        )
        raise UnsupportedError(f"{method} needs a workload; {reason}")


def await_available(observer: Observer, within_s: float, *, meanwhile: Callable[[], None]) -> None:
    """Call `meanwhile` until writes succeed steadily, or cannot have begun to in time."""
    history = observer.history
    clock = observer.subject.clock

    def is_decided(store: StoreLog) -> bool:
        fault_at = fault_began_at(history)
        deadline = observer.deadline(within_s + OVERDUE_S, since=fault_at)
        availability = check_availability(history, store, until=clock.now())
        if availability.after_s is None:
            return deadline.has_passed()
        return availability.is_steady or deadline.has_passed(fault_at + availability.after_s)

    if observer.workload is not None and observer.workload.must_wait():
        raise UnsupportedError(
            "the workload pauses while a toxic chooses messages, so expect_available cannot tell"
        )
    observer.fetch_conditions()
    while not all(map(is_decided, _stores_with_spared_nodes(history))):
        meanwhile()
        observer.fetch_load()
        observer.fetch_log()


def check_available(history: TrialHistory, within_s: float, *, until: float) -> None:
    """Raise TrialFailed or InvalidTrial unless writes succeeded from `within_s` to `until`."""
    fault_at = fault_began_at(history)
    lasted_s = until - fault_at
    for store in _stores_with_spared_nodes(history):
        if store.layout.why_stopped and store.layout.stopped_at <= until:
            raise InvalidTrial(f"{store.layout.why_stopped}, so expect_available cannot tell")
        availability = check_availability(history, store, until=until)
        after_s = availability.after_s
        nodes = " or ".join(spared_nodes(history, store))
        if after_s is not None and after_s > within_s:
            failure = (
                f"writes through {nodes} kept succeeding only after {format_duration(after_s)}"
            )
            excuse = excuse_delay(history, after_s, since=fault_at, limit_s=within_s)
        elif after_s is None and lasted_s > within_s:
            failure = f"writes through {nodes} did not succeed after {format_duration(lasted_s)}"
            excuse = excuse_absence(history, lasted_s, since=fault_at, limit_s=within_s)
        elif availability.is_steady:
            continue
        else:
            raise InvalidTrial(
                "the fault ended before writes had succeeded for long enough; "
                "call expect_available at the end of the `with` block"
            )
        failure += f", expected within {within_s:g} s of the fault"
        if availability.last_error:
            failure += f"\nThe last error: {availability.last_error}"
        if excuse:
            raise InvalidTrial(f"{excuse}; {failure}", retry=Retry.SLOWER)
        raise TrialFailed(failure)


def _stores_with_spared_nodes(history: TrialHistory) -> list[StoreLog]:
    if not history.periods:
        raise UnsupportedError(
            "a PowerLoss or a Restart comes after its block; use Kill with expect_available"
        )
    stores = [store for store in store_logs(history) if spared_nodes(history, store)]
    if not stores:
        raise UnsupportedError(
            "expect_available needs a node that the fault spares, and it hits all of "
            f"{', '.join(history.stores[0].writers)}; use expect_recovered"
        )
    return stores


def require_mixed(history: TrialHistory, method: str) -> None:
    """Raise UnsupportedError if the trial has no mixed workload."""
    if not history.hot_keys:
        raise UnsupportedError(f'{method} needs cluster.trial(..., workload="mixed")')


def require_kept(promise: promises.PromiseFindings) -> None:
    """Raise TrialFailed if a promise was broken, and InvalidTrial if it was not checked."""
    if promise.verdict is PromiseVerdict.BROKEN:
        raise TrialFailed(f"The promise of {promise.name} was broken {promise.reason}")
    if promise.verdict is PromiseVerdict.UNCHECKED:
        raise InvalidTrial(f"no verdict on {promise.name}: {promise.reason}")


def check_fresh_listings(history: TrialHistory) -> None:
    """Raise TrialFailed for a stale listing, and InvalidTrial if too few could have been one."""
    require_kept(promises.check_fresh_listings(history))


def check_linearizable(history: TrialHistory) -> None:
    """Raise TrialFailed if no order explains some key, and InvalidTrial if that is not known."""
    require_kept(promises.check_linearizability(history))


def check_no_duplicates(history: TrialHistory) -> None:
    """Raise TrialFailed if a read has repeated a write, and InvalidTrial if none could tell."""
    stores = [store for store in store_logs(history) if store.listings]
    if not stores:
        raise UnsupportedError(
            "expect_no_duplicates needs `write` and `read` in x-straybit, "
            "or clients whose read returns a list of pairs"
        )
    if lines := list(filter(None, map(describe_duplicates, stores))):
        raise TrialFailed("\n".join(lines))
    if reason := next(filter(None, (why_uncounted(store, history) for store in stores)), ""):
        raise InvalidTrial(f"no verdict on duplicates: {reason}")


def check_fresh_reads(history: TrialHistory) -> None:
    """Raise TrialFailed for a stale read, and InvalidTrial if no read could have been one."""
    if history.hot_keys:
        require_kept(promises.check_fresh_reads(history))
        return
    fault_at = fault_began_at(history)
    for store in store_logs(history):
        if stale := stale_reads(store):
            count = sum(not read.error for read in store.reads)
            nodes = ", ".join(sorted({read.node for read in stale}))
            first_s = max(0.0, stale[0].began - fault_at)
            raise TrialFailed(
                f"{len(stale)} of {count} reads missed a write that was acknowledged before they "
                f"began: through {nodes}, first {format_duration(first_s)} after the fault began"
            )
    for store in store_logs(history):
        if not store.layout.replicas:
            raise InvalidTrial(
                "no node showed all writes before the fault, "
                "so a stale read looks like a read of another shard"
            )
        if not telling_reads(store, fault_at, history.reverted or fault_at):
            raise InvalidTrial(
                "no write was acknowledged and then read during the fault; "
                "hold it for longer, with trial.expect_available or trial.watch"
            )
