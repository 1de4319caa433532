"""Check the transactions of one store."""

from __future__ import annotations

import itertools
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from straybit.chaos.checkers.transactions.anomalies import Anomaly, Case, Cases
from straybit.chaos.checkers.transactions.cycles import find_cycles
from straybit.chaos.checkers.transactions.graph import GraphBuilder
from straybit.chaos.checkers.transactions.lists import Lists
from straybit.chaos.history.isolation import Guarantee
from straybit.chaos.history.operations import Operation, TrialStage

MAX_TRANSACTIONS = 1_000_000
MIN_COMMITS = 100
MIN_CONFLICTS = 30


@dataclass(frozen=True, kw_only=True)
class Contention:
    """Counts of how much a workload's transactions competed for the same data.

    A *conflict* is a committed transaction that overlapped another which wrote to one of its keys.
    That other one may have been aborted, as a store often must do to keep its isolation level.
    """

    commits: int = 0
    aborts: int = 0
    conflicts: int = 0

    @property
    def shortage(self) -> str:
        """Why too few transactions committed or conflicted to judge isolation, or ""."""
        if self.commits < MIN_COMMITS:
            return f"only {self.commits} transactions were committed, and it takes {MIN_COMMITS}"
        if self.conflicts < MIN_CONFLICTS:
            return (
                f"only {self.conflicts} transactions ran beside another on the same list, "
                f"and it takes {MIN_CONFLICTS}"
            )
        return ""


@dataclass(frozen=True, kw_only=True)
class IsolationFindings:
    """The result of checking one store's transactions for isolation anomalies.

    `cases` has the smallest example of each anomaly, the worst first.
    """

    contention: Contention = Contention()
    cases: Sequence[Case] = ()
    lacking: Mapping[str, int] = field(default_factory=dict)
    """How many committed values each node lacked in the end."""
    unread: int = 0
    """How many lists the audit could not read."""
    doubt: str = ""

    def ruled_out_by(self, guarantee: Guarantee) -> list[Case]:
        """Return the examples of those anomalies that a given isolation guarantee forbids."""
        return [case for case in self.cases if guarantee.includes(case.anomaly.prevented_by)]


def check_transactions(log: Sequence[Operation]) -> IsolationFindings:
    """Return the anomalies in a log of transactions, in linear time.

    The log must be in the order in which the transactions began.
    """
    if len(log) > MAX_TRANSACTIONS:
        return IsolationFindings(
            doubt=f"there were {len(log):,} transactions, and the limit is {MAX_TRANSACTIONS:,}"
        )
    lists, cases = Lists(log), Cases()
    graph = GraphBuilder(lists, lists.check(cases), cases).build()
    by_event = {transaction.invoked: transaction for transaction in lists.transactions}
    for anomaly, cycle in find_cycles(graph):
        steps = itertools.pairwise([*cycle, cycle[0]])
        dependencies = tuple(graph[earlier][later] for earlier, later in steps)
        cases.add(Case(anomaly, tuple(map(by_event.__getitem__, cycle)), dependencies))

    contention = measure_contention(log)
    written = (key for key, writers in lists.writers.items() if writers)
    return IsolationFindings(
        contention=contention,
        cases=[cases.smallest[anomaly] for anomaly in Anomaly if anomaly in cases.smallest],
        lacking={node: len(pairs) for node, pairs in lists.lacking.items()},
        unread=sum(key not in lists.last_reads for key in written),
        doubt=contention.shortage,
    )


def measure_contention(log: Iterable[Operation]) -> Contention:
    """Count the commits, aborts and conflicts in a log of transactions.

    A replica runs only reads, so its transactions prove no isolation and are left out.
    """
    commits = aborts = conflicts = 0
    written_until: dict[int, int] = defaultdict(int)
    for one in log:
        if one.stage is TrialStage.RECOVERY or one.is_from_replica:
            continue
        aborts += one.was_aborted
        if one.is_ok:
            commits += 1
            conflicts += any(written_until[key] > one.invoked for key, _ in one.steps)
        for key, value in one.steps:
            if value is not None and (one.is_ok or one.was_aborted):
                written_until[key] = max(written_until[key], one.completed)
    return Contention(commits=commits, aborts=aborts, conflicts=conflicts)
