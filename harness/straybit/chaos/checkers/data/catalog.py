"""Ask the checkers of all workloads at once."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from straybit.chaos.checkers.data.messages import MessageFindings
from straybit.chaos.checkers.data.mixed import HotKeyFindings
from straybit.chaos.checkers.data.once import WriteOnceFindings
from straybit.chaos.checkers.data.own import OwnDataFindings, describe_unchecked
from straybit.chaos.checkers.data.own_amounts import count_items, find_possible_losses
from straybit.chaos.checkers.data.protocol import DataFindings, Promise, ReportContext
from straybit.chaos.checkers.data.restore import RestoreFindings
from straybit.chaos.checkers.data.transactions import TransactionFindings
from straybit.chaos.checkers.stores import name_stores, nodes_of
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.history.records import TrialHistory
from straybit.journal.data_checks import DataCheck
from straybit.outcome import Outcome

DATA_CHECKERS: tuple[type[DataFindings], ...] = (
    RestoreFindings,
    WriteOnceFindings,
    HotKeyFindings,
    MessageFindings,
    TransactionFindings,
    OwnDataFindings,
)


def check_data(history: TrialHistory) -> list[DataFindings]:
    """Check a trial for lost or wrong data, separately for each workload and the user's data."""
    findings = (checker(history) for checker in DATA_CHECKERS)
    return [data for data in findings if data.has_checked]


def check_workloads(history: TrialHistory) -> list[DataFindings]:
    """Check the data of each store that had a workload in a trial, and return the findings."""
    return [data for data in check_data(history) if data.layouts]


def describe_data(history: TrialHistory) -> str:
    """Summarize a trial's data checks, as in `212 acknowledged writes are intact`."""
    if not (workloads := check_data(history)):
        return f"no data was checked: {history.why_no_data or 'add `write` and `read`'}"
    problems: list[str] = []
    remarks: list[str] = []
    for data in workloads:
        own_problems, own_remarks = data.describe()
        problems += own_problems
        remarks += own_remarks
    remarks += [f"{what} was not checked: {why}" for what, why in history.promise_gaps.items()]
    return "; ".join(dict.fromkeys([*problems, *remarks]))


def record_data(
    history: TrialHistory,
    *,
    zero: float,
    counted: set[int] | None = None,
    outcome: Outcome | None = None,
) -> DataCheck:
    """Build the part of a trial's report that says which data was checked, and what was harmed.

    The class `ReportContext` documents the arguments.
    """
    context = ReportContext(
        zero=zero, outcome=outcome, counted=set() if counted is None else counted
    )
    workloads = check_data(history)
    check = DataCheck(
        summary=describe_data(history),
        own_data=describe_unchecked(history),
        own_compared=count_items(history.own_data),
        has_own_harm=bool(OwnDataFindings(history).proven),
        possible_losses=find_possible_losses(history),
        harmed_stores=tuple(name_stores(history, _harmed_nodes(workloads))),
    )
    for data in workloads:
        check = data.add_to(check, context)
    return check


def _harmed_nodes(workloads: Iterable[DataFindings]) -> Iterator[str]:
    for data in workloads:
        harmed = {layout.name: layout for layout, _ in data.find_risks_by_store()}
        for layout in harmed.values():
            yield from nodes_of(layout)


def workload_for(promise: Promise) -> str | None:
    """Return the name of the workload that can test a store's promise, such as linearizability.

    Return None if the default workload can test it.
    """
    return next(checker.workload for checker in DATA_CHECKERS if promise in checker.promises)


def judges_of(promise: Promise, history: TrialHistory) -> list[DataFindings]:
    """Return the findings of the workloads that can show whether a store kept a given promise.

    A workload that the test has asked for takes the place of the default ones.
    Raises UnsupportedError if no workload of the trial can show that.
    """
    judges = [data for data in check_workloads(history) if promise in data.promises]
    if not judges:
        needs = next(checker.needs for checker in DATA_CHECKERS if promise in checker.promises)
        raise UnsupportedError(f"{promise} needs {needs}")
    return [data for data in judges if data.workload] or judges


def require_promise(promise: Promise, history: TrialHistory) -> dict[str, str]:
    """Assert that every store kept a promise, such as fresh reads, during a trial.

    Return the stores on which the promise cannot be checked, each with the reason.
    These must be reported to the user.
    Raises TrialFailed if a store broke the promise, and InvalidTrial if that is not known.
    Raises UnsupportedError if the promise cannot be checked on any store.
    """
    judges = judges_of(promise, history)
    capable = [data for data in judges if len(data.stores_without(promise)) < len(data.layouts)]
    for data in capable or judges:
        data.require(promise)
    skipped = (store for data in judges for store in data.stores_without(promise))
    return {f"{promise} on {store}": "its reads cannot show a violation" for store in skipped}
