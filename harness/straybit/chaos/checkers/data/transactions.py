"""The findings of the workload of transactions, which `checkers/transactions/` works out."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import NamedTuple

import msgspec
from typing_extensions import override

from straybit.chaos.checkers.data.protocol import (
    ISOLATION_LEVELS,
    DataFindings,
    Promise,
    ReportContext,
    Risk,
)
from straybit.chaos.checkers.ledger import FinishedLog
from straybit.chaos.checkers.stores import about_store, unread_in
from straybit.chaos.checkers.transactions.anomalies import Anomaly, Case
from straybit.chaos.checkers.transactions.check import (
    IsolationFindings,
    check_transactions,
    measure_contention,
)
from straybit.chaos.checkers.transactions.wording import explain_case
from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.chaos.history.operations import (
    DataModel,
    Operation,
    Origin,
    StoreLayout,
    TransactionLayout,
    TrialStage,
)
from straybit.chaos.history.problems import Problem, sentences
from straybit.journal.data_checks import DataCheck, IsolationCase, IsolationCheck

_OF_A_LOSS = (Anomaly.LOST_APPEND, Anomaly.INCOMPATIBLE_ORDERS)
"""The anomalies that a lost write can cause.

A transaction may have read the write before it was lost.
"""


class _Checked(NamedTuple):
    layout: TransactionLayout
    findings: IsolationFindings

    @property
    def forbidden(self) -> list[Case]:
        return self.findings.ruled_out_by(self.layout.isolation.guarantee)


class TransactionFindings(DataFindings):
    """Finds out whether a store's transactions kept to their isolation level during a trial."""

    checker = "transactions"
    workload = "transactions"
    needs = 'cluster.trial(..., workload="transactions")'
    promises = (Promise.ISOLATION, *ISOLATION_LEVELS)

    @property
    @override
    def layouts(self) -> list[StoreLayout]:
        return self.history.layouts_of(DataModel.TRANSACTIONS)

    @property
    def _stores(self) -> list[_Checked]:
        """The isolation anomalies that were found in the transactions of each store.

        The result is cached by the identity of the request log.
        That is safe even during a trial, since fetching new requests replaces that log object.
        """
        history = self.history
        return _check_stores(FinishedLog(history.ended or 0.0, history.log, self.layouts))

    # -- harm --------------------------------------------------------------------------------------

    @property
    @override
    def harm(self) -> list[str]:
        """For each store, the anomalies that its isolation level forbids, the worst in detail."""
        lines = []
        for store in self._stores:
            if store.forbidden:
                promise = f"which {store.layout.isolation.level} rules out"
                lines.append(self._tell(store, store.forbidden, promise))
        return lines

    def _tell(self, store: _Checked, cases: Sequence[Case], promise: str) -> str:
        worst, *others = cases
        headline = f"straybit's own transactions showed {worst.anomaly}, {promise}"
        lines = [about_store(self.history, store.layout.name, headline)]
        lines += [f"  {line}" for line in self._explain(worst).sentences()]
        if worst.anomaly is Anomaly.LOST_APPEND:
            counts = (f"{count:,} on {node}" for node, count in store.findings.lacking.items())
            lines.append(f"Committed appends are missing: {', '.join(counts)}.")
        if others:
            lines.append(f"They also showed {_list_names(others)}.")
        return "\n".join(lines)

    def _explain(self, case: Case) -> IsolationCase:
        return explain_case(case, self.history.start)

    @override
    def find_risks_by_store(self) -> Iterator[tuple[StoreLayout, Risk]]:
        for store in self._stores:
            for case in store.forbidden:
                is_loss = case.anomaly in _OF_A_LOSS and store.findings.lacking
                yield store.layout, Risk.LOST_WRITES if is_loss else Risk.WRONG_DATA

    @override
    def summarize(self, risk: Risk) -> str:
        if risk is Risk.LOST_WRITES:
            return "transactions that had been committed were missing"
        return "straybit's own transactions broke the promise of their isolation level"

    @override
    def wrong_nodes(self) -> list[str]:
        return [node for store in self._stores for node in store.findings.lacking]

    @property
    @override
    def doubt(self) -> str:
        """Why a trial's transaction isolation could not be judged, or an empty string.

        It is always empty in a storm, whose rounds may be short and have other things to check.
        """
        alone = (store for store in self._stores if not store.layout.is_in_storm)
        return next(filter(None, map(self._describe_doubt, alone)), "")

    def _describe_doubt(self, store: _Checked) -> str:
        if not store.findings.doubt:
            return ""
        line = f"isolation could not be judged: {store.findings.doubt}"
        return about_store(self.history, store.layout.name, line)

    @property
    @override
    def unread(self) -> list[Problem]:
        return [
            unread_in(self.history, layout.name, f"{found.unread:,} lists could not be read")
            for layout, found in self._stores
            if found.unread and layout.last_audit and set(layout.readers) - set(layout.left_down)
        ]

    @override
    def find_unreadable(self) -> list[Problem]:
        """Return an empty list: unreadable nodes are reported by the default workload instead."""
        return []

    @override
    def read_times(self) -> Iterator[float]:
        own = (one for one in self.history.log if one.origin is Origin.TRANSACTIONS)
        return (read.began for read in own if read.stage is TrialStage.RECOVERY)

    @override
    def describe_escapes(self) -> list[str]:
        return [f"the damage reached a client: {harm}" for harm in self.harm]

    # -- what was checked --------------------------------------------------------------------------

    @override
    def describe(self) -> tuple[list[str], list[str]]:
        problems = [*(harm.partition("\n")[0] for harm in self.harm), *sentences(self.unread)]
        remarks = []
        for store in self._stores:
            counts = store.findings.contention
            if not store.forbidden:
                line = (
                    f"{counts.commits:,} transactions were checked at "
                    f"{store.layout.isolation.level}, "
                    f"with {counts.conflicts:,} conflicts and {counts.aborts:,} aborts"
                )
                remarks.append(about_store(self.history, store.layout.name, line))
            remarks += filter(None, [store.layout.why_stopped])
        return problems, remarks

    @override
    def find_gaps(self) -> dict[str, str]:
        reasons = [layout.why_stopped for layout in self.layouts if layout.why_stopped]
        return {"further transactions": reasons[0]} if reasons else {}

    @override
    def add_to(self, check: DataCheck, context: ReportContext) -> DataCheck:
        return msgspec.structs.replace(check, isolation=tuple(map(self._record, self._stores)))

    def _record(self, store: _Checked) -> IsolationCheck:
        isolation = store.layout.isolation
        cases = []
        for case in store.findings.cases:
            guarantee = case.anomaly.prevented_by
            cases.append(
                msgspec.structs.replace(
                    self._explain(case),
                    is_allowed=not isolation.guarantee.includes(guarantee),
                    prevented_by=isolation.level_with(guarantee),
                )
            )
        return IsolationCheck(
            store=store.layout.name,
            level=isolation.level,
            commits=store.findings.contention.commits,
            conflicts=store.findings.contention.conflicts,
            cases=tuple(cases),
        )

    # -- promises ----------------------------------------------------------------------------------

    @override
    def require(self, promise: Promise) -> None:
        for store in self._stores:
            isolation = store.layout.isolation
            level = ISOLATION_LEVELS.get(promise, isolation.level)
            is_own = promise is Promise.ISOLATION
            guarantee = isolation.guarantee if is_own else isolation.meaning_of(level)
            if cases := store.findings.ruled_out_by(guarantee):
                lines = [self._tell(store, cases, f"which {level} rules out")]
                raise TrialFailed("\n".join([*lines, *_advise(store, cases[-1])]))
        if doubt := next(filter(None, map(self._describe_doubt, self._stores)), ""):
            raise InvalidTrial(doubt)

    @override
    def needs_longer_fault(self) -> bool:
        """Return whether too few transactions have conflicted so far to judge isolation.

        Return False if a fault takes a node down, since the store may then be unable to commit.
        """
        if any(period.is_outage for period in self.history.periods):
            return False
        alone = [one for one in _with_isolation(self.layouts) if not one.is_in_storm]
        logs = (_log_of(one, self.history.log) for one in alone)
        return any(measure_contention(log).shortage for log in logs)


def _advise(store: _Checked, mildest: Case) -> Iterator[str]:
    isolation, guarantee = store.layout.isolation, mildest.anomaly.prevented_by
    source = f"; see {isolation.manual}" if isolation.manual else "."
    if isolation.guarantee.includes(guarantee):
        yield f"The transactions ran at {isolation.level}, which must prevent that{source}"
        return
    yield f"The transactions ran at {isolation.level}, which allows that{source}"
    if level := isolation.level_with(guarantee):
        yield (
            f"To prevent it: use {level}. If your application sets that by itself, "
            f"give the store `isolation: {level}` in the description."
        )
    else:
        yield "No level of this store is known to prevent it."


def _list_names(cases: Sequence[Case]) -> str:
    *others, last = (str(case.anomaly) for case in cases)
    return f"{', '.join(others)} and {last}" if others else last


def _log_of(layout: StoreLayout, log: Sequence[Operation]) -> list[Operation]:
    return [one for one in log if one.origin is Origin.TRANSACTIONS and one.store == layout.name]


def _with_isolation(layouts: Sequence[StoreLayout]) -> list[TransactionLayout]:
    return [layout for layout in layouts if isinstance(layout, TransactionLayout)]


@lru_cache(maxsize=1)
def _check_stores(history: FinishedLog) -> list[_Checked]:
    return [
        _Checked(layout, check_transactions(_log_of(layout, history.log)))
        for layout in _with_isolation(history.stores)
    ]
