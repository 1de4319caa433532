"""The `Workload` class for transactions. `checkers/transactions/` judges them."""

from __future__ import annotations

import random
from collections.abc import Mapping, Sequence
from contextlib import closing, suppress
from typing import Self

from typing_extensions import override

from straybit.chaos.checkers.transactions.check import measure_contention
from straybit.chaos.checkers.transactions.lists import Lists
from straybit.chaos.errors import TargetError
from straybit.chaos.history.isolation import Isolation
from straybit.chaos.history.operations import Operation, TransactionLayout
from straybit.chaos.history.problems import Problem
from straybit.chaos.steady import await_no_problems
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.connections.transactions import ReadOnlyError, Transactor
from straybit.chaos.workload.once.fence import has_caught_up
from straybit.chaos.workload.pacer import Pacer, WorkloadClock
from straybit.chaos.workload.protocol import (
    Audit,
    Conditions,
    NextRound,
    NotReadyError,
    Opening,
    Owed,
    Workload,
    layout_for_next_round,
    on_each,
)
from straybit.chaos.workload.recorder import describe_error, next_event
from straybit.chaos.workload.transactions.series import Series
from straybit.chaos.workload.transactions.traffic import TransactionClients

LISTS_PER_READ = 500
WARM_UP_S = 20.0
"""How long to wait for enough transactions for a verdict, before the fault.

A fault may stop all later ones.
"""
POLL_S = 0.1


class Transactions(Workload):
    """The workload that tests a store's transaction isolation.

    Its transactions read lists of numbers, and append to them.
    Each round of a storm has lists of its own, so no round leaves any for a later one to read.
    """

    name = "transactions"
    noun = "the workload of transactions"
    needs = "PostgreSQL, MySQL or MariaDB in `stores`, or a client with the method `transact`"
    is_in_every_storm = False
    layout: TransactionLayout

    def __init__(
        self, store: Store, layout: TransactionLayout, clock: WorkloadClock, dice: random.Random
    ) -> None:
        super().__init__(store, layout, clock)
        self._series = self._judged = Series(store, clock, layout.isolation.level)
        self._clients = TransactionClients(store, clock, lambda: self._series, dice)
        self._pending: Mapping[str, Sequence[int]] = {}
        self._was_lacking = False
        self._is_warm = False

    # -- before the faults -------------------------------------------------------------------------

    @classmethod
    @override
    def suits(cls, store: Store) -> bool:
        return bool(store.nodes_with(Kind.TRANSACTION))

    @classmethod
    @override
    def open(cls, store: Store, opening: Opening) -> list[Self]:
        nodes = tuple(
            one for one in store.nodes_with(Kind.TRANSACTION) if one not in opening.cut_off
        )
        usual = next(iter(opening.layouts), None)
        layout = TransactionLayout(
            name=store.name,
            writers=nodes,
            proxies=usual.proxies if usual else (),
            readers=tuple(node for node in nodes if usual is None or node in usual.readers),
            first_event=next_event(),
            isolation=_try_first_transaction(store, nodes, opening),
        )
        return [cls(store, layout, opening.clock, random.Random(opening.dice.random()))]

    @override
    def operations(self) -> list[Operation]:
        return self._judged.log.operations()

    # -- during the faults -------------------------------------------------------------------------

    @override
    def start(self, pacer: Pacer, conditions: Conditions) -> None:
        """Start the background clients that run transactions.

        The first call waits until enough transactions have conflicted to judge isolation.
        """

        def may_run() -> bool:
            return self.is_within_limits(self._series.count, conditions.max_writes)

        self.layout.is_in_storm = conditions.storm_s is not None
        self._clients.start(pacer, self.layout, conditions, may_run)
        if not self._is_warm:
            self._is_warm = True
            self._await_contention()

    def _await_contention(self) -> None:
        def is_enough() -> bool:
            return not measure_contention(self.operations()).shortage

        self.clock.wait_until(is_enough, WARM_UP_S, every_s=POLL_S)

    # -- after them --------------------------------------------------------------------------------

    @override
    def begin_audit(self, audit: Audit) -> None:
        if audit.goes_on and self._series is self._judged:
            self._series = Series(self.store, self.clock, self.layout.isolation.level)
        layout = self.layout
        layout.left_down = tuple(node for node in layout.readers if node in audit.down)
        layout.last_audit = next_event()
        nodes = [node for node in layout.readers if node not in audit.down]
        self._pending = dict.fromkeys(nodes, self._judged.written)
        self._was_lacking = False

    @override
    def read_owed(self, audit: Audit, *, is_late: bool) -> Owed:
        """Read the lists that the transactions appended to, through each node after a recovery.

        If a node lacks one of a list's values, the next call reads that list there again.
        """
        store = self.store
        may_fence = self._was_lacking and audit.has_recovered and not audit.down
        is_fenced = may_fence and has_caught_up(store, store.path, self.clock)
        nodes = list(self._pending)
        unread = dict(zip(nodes, on_each(self._read_pending, nodes, self.clock), strict=True))
        shown_at = self.clock.now()

        lacking = Lists(self.operations()).lacking
        self._was_lacking = bool(lacking)
        keys = {node: {*unread[node], *(key for key, _ in lacking.get(node, ()))} for node in nodes}
        self._pending = {node: sorted(keys[node]) for node in nodes}
        is_hopeless = is_late or (is_fenced and not any(unread.values()))
        return Owed(
            lag=[Problem.behind(node) for node in nodes if keys[node]],
            is_pending=any(keys.values()) and not is_hopeless,
            shown_at=shown_at,
        )

    def _read_pending(self, node: str) -> Sequence[int]:
        """After a recovery, reread through one node the transactions' data that it still lacked.

        That data consists of lists of numbers.
        Stop at the first error, and return the keys of the lists that were not read.
        """
        keys = self._pending[node]
        with suppress(Exception):  # the log has it
            while keys:
                self._judged.read_last(node, keys[:LISTS_PER_READ])
                keys = keys[LISTS_PER_READ:]
        return keys

    # -- in a storm --------------------------------------------------------------------------------

    @override
    def next_round(self, round_: NextRound) -> None:
        super().next_round(round_)
        self._judged = self._series
        self.layout = layout_for_next_round(self.layout, first_event=next_event())
        if not round_.is_last:
            self._await_contention()

    @property
    @override
    def has_unread(self) -> bool:
        return False


def _try_first_transaction(store: Store, nodes: Sequence[str], opening: Opening) -> Isolation:
    """Check that a store commits a transaction, and return its isolation level.

    The level is that of the first node that takes the transaction.
    A session keeps the default level with which it began, so this asks a new one.
    Raises NotReadyError.
    """
    isolations = []

    def probe() -> list[str]:
        problems = ["no node takes writes"]
        for node in nodes:
            try:
                with closing(store.connect(node, store.timeout_s)) as connection:
                    isolations.append(Transactor.of(connection).isolation())
                Series(store, opening.clock, isolations[-1].level).run(node, [(1, 1)], None)
                return []
            except ReadOnlyError:
                continue
            except TargetError:
                raise
            except Exception as error:  # a user's client may raise anything
                problems.insert(0, f"a transaction through {node} fails: {describe_error(error)}")
        return problems

    if problems := await_no_problems(probe, opening.clock, opening.timeout_s):
        raise NotReadyError(problems[0])
    return isolations[-1]
