"""What a test can expect of the workload during a fault."""

from __future__ import annotations

from collections.abc import Callable

from straybit.chaos.checkers.availability import check_availability, spared_nodes
from straybit.chaos.checkers.data.catalog import check_workloads
from straybit.chaos.checkers.dependents import find_stranded
from straybit.chaos.checkers.ledger import fault_began_at, write_logs
from straybit.chaos.checkers.load import excuse_absence, excuse_delay
from straybit.chaos.checkers.readings import StoreLog
from straybit.chaos.checkers.stores import about_store
from straybit.chaos.durations import format_duration
from straybit.chaos.errors import InvalidTrial, Retry, TrialFailed, UnsupportedError
from straybit.chaos.history.problems import short_name
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.trial.acceptance import blame_harm
from straybit.chaos.trial.observer import Observer
from straybit.chaos.trial.prober import OVERDUE_S, Prober
from straybit.waiting import waiting_for


def require_workload(history: TrialHistory, method: str) -> None:
    """Raise UnsupportedError if the trial has no workload."""
    if not check_workloads(history):
        reason = history.why_no_data or (
            "add `s3`, or `write` and `read`, to x-straybit, or define the fixture straybit_clients"
        )
        raise UnsupportedError(f"{method} needs a workload; {reason}")


def await_available(observer: Observer, within_s: float, *, meanwhile: Callable[[], None]) -> None:
    """Wait until the stores accept writes steadily during a fault, or the time limit passes.

    Call `meanwhile` while waiting.
    """
    history = observer.history
    clock = observer.subject.clock

    def is_decided(store: StoreLog) -> bool:
        fault_at = fault_began_at(history)
        deadline = observer.deadline(within_s + OVERDUE_S, since=fault_at)
        availability = check_availability(history, store, until=clock.now())
        if availability.after_s is None:
            return deadline.has_passed()
        return availability.is_steady or deadline.has_passed(fault_at + availability.after_s)

    if observer.workloads is not None and observer.workloads.must_wait():
        raise UnsupportedError(
            "the workload pauses while a toxic chooses messages, so expect_available cannot tell"
        )
    observer.fetch_conditions()
    with waiting_for("another node to take writes", within_s):
        while not all(map(is_decided, _stores_with_spared_nodes(history))):
            meanwhile()
            observer.fetch_load()
            observer.fetch_log()


def check_available(history: TrialHistory, within_s: float, *, until: float) -> None:
    """Check that writes succeeded again within `within_s` seconds of a fault's start.

    They must have kept succeeding up to the time `until`. Raises TrialFailed or InvalidTrial.
    """
    fault_at = fault_began_at(history)
    lasted_s = until - fault_at
    for store in _stores_with_spared_nodes(history):
        if store.layout.why_stopped and store.layout.stopped_at <= until:
            raise InvalidTrial(f"{store.layout.why_stopped}, so expect_available cannot tell")
        availability = check_availability(history, store, until=until)
        after_s = availability.after_s
        nodes = availability.proxy or " or ".join(spared_nodes(history, store))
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
        failure = about_store(history, store.layout.name, failure)
        if availability.last_error:
            failure += f"\nThe last error: {availability.last_error}"
        if excuse:
            raise InvalidTrial(f"{excuse}; {failure}", retry=Retry.SLOWER)
        raise blame_harm(TrialFailed(failure), history)


def expect_dependents(observer: Observer, within_s: float) -> None:
    """Check that the services which use the stores work again in time, while the faults last.

    Raises TrialFailed or InvalidTrial.
    """
    history, clock = observer.history, observer.subject.clock
    if not set(history.dependents).difference(map(short_name, observer.cut_off())):
        raise UnsupportedError(
            "expect_available(callers=True) needs `callers` in x-straybit that the fault spares"
        )
    began = clock.now()
    history.dependents_within_s = within_s
    Prober(observer).await_dependents(within_s)
    if (stranded := find_stranded(history)) is None:
        return
    failure = (
        f"another node took writes, but {stranded.dependent} did not work within {within_s:g} s "
        f"of that, while the fault lasted: {stranded.problems[0]}"
    )
    observer.fetch_load()
    if excuse := excuse_absence(history, clock.now() - began, since=began, limit_s=within_s):
        raise InvalidTrial(f"{excuse}; {failure}", retry=Retry.SLOWER)
    log = observer.subject.system.quote_logs_since(stranded.dependent, fault_began_at(history))
    raise blame_harm(TrialFailed(f"{failure}\n{log}".strip()), history)


def _stores_with_spared_nodes(history: TrialHistory) -> list[StoreLog]:
    if not history.periods:
        raise UnsupportedError(
            "a PowerLoss or a Restart comes after its block; use Kill with expect_available"
        )
    stores = [store for store in write_logs(history) if spared_nodes(history, store)]
    if not stores:
        raise UnsupportedError(
            "expect_available needs a node that the fault spares, and it hits all of "
            f"{', '.join(write_logs(history)[0].layout.writers)}; use expect_recovered"
        )
    return stores
