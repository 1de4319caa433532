"""What a test can do to the stores of a trial, and expect of their workload."""

from __future__ import annotations

from contextlib import nullcontext

from straybit.chaos.checkers.data.catalog import judges_of, require_promise
from straybit.chaos.checkers.data.protocol import Promise
from straybit.chaos.checkers.data.transactions import TransactionFindings
from straybit.chaos.errors import (
    UnsupportedError,
)
from straybit.chaos.faults.membership import Join, Retire
from straybit.chaos.trial.budgets import to_seconds
from straybit.chaos.trial.data_expectations import (
    await_available,
    check_available,
    expect_dependents,
    require_workload,
)
from straybit.chaos.trial.failures import blaming_harm, fail, require_valid
from straybit.chaos.trial.full_copies import OUTRUN_MEGABYTES, OUTRUN_TIMEOUT_S, outrun_logs
from straybit.chaos.trial.outage_expectation import check_outage
from straybit.chaos.trial.phases import Phases


class StoreTrial(Phases):
    """The part of `Trial` with the methods that act on stores, or assert their guarantees.

    `Trial` calls `_check_workload` after its `with` block.
    """

    _promises: tuple[Promise, ...] = ()
    _outage_limits: tuple[float, ...] = ()
    _was_available = False

    def outrun_log(
        self, *, within_s: float | str = OUTRUN_TIMEOUT_S, max_megabytes: float = OUTRUN_MEGABYTES
    ) -> None:
        """Write until the nodes that are away can only catch up from a full copy.

        Call this inside the `with` block. Raises UnsupportedError if no suitable node is away.
        A harmless trial has no verdict if a limit is reached, or a node reports no such copy.
        """
        self._require_workload("outrun_log")
        self._driver.finish_plan()
        within_s = self._in_slow_motion(within_s)
        outrun_logs(self._observer, within_s=within_s, max_megabytes=max_megabytes)

    def join(self, service: str, *, wait: bool = True) -> None:
        """Start the service of this trial's `Join` now, and wait until it has all data.

        With `wait=False`, only wait until it listens, so that your commands can introduce it.
        Raises TrialFailed if it does not get the data.
        """
        self._driver.bring_forward(Join, service, wait=wait)
        if halt := self.history.halt:
            with blaming_harm(self.history):
                fail(self.history, halt.reason)

    def retire(self, node: str) -> None:
        """Stop the node of this trial's `Retire` now, unless it has exited by itself."""
        self._driver.bring_forward(Retire, node, wait=False)

    def expect_available(
        self, *, within_s: float | str | None = None, callers: bool = False
    ) -> None:
        """Check that writes succeed within `within_s` seconds of the fault, and until its end.

        The default is the budget `recovered`. Call this inside the `with` block.
        One node that the fault has spared is enough. With a driver, it must be in the same shard.
        With `callers=True`, the `callers` of x-straybit must then work, too, within as long again.
        Raises TrialFailed, here or at the end of the block.
        """
        self._require_workload("expect_available")
        if callers and self._is_judged:
            raise UnsupportedError("call expect_available(callers=True) inside the `with` block")
        if self._steps.damages_files:
            raise UnsupportedError(
                "the workload pauses for BitRot, so expect_available cannot tell; use Kill"
            )
        within_s = self.budgets["recovered"] if within_s is None else self._in_slow_motion(within_s)
        self.history.available_within_s = within_s
        if not self._is_judged:
            self._driver.finish_plan()
            if not self.wait_delivered(self._system.sent_within_s):
                self._require_valid()
            await_available(self._observer, within_s, meanwhile=self._driver.observe_fault)
        check_available(self.history, within_s, until=self.history.reverted or self._clock.now())
        if callers:
            expect_dependents(self._observer, within_s)
        self._was_available = True

    def _confirm_available(self) -> None:
        """Wait until writes succeed once more, at the end of a trial with `expect_available`.

        Writes may have failed again since that call, because a new leader may close connections.
        """
        if self._was_available and (within_s := self.history.available_within_s):
            await_available(self._observer, within_s, meanwhile=self._driver.observe_fault)

    def expect_outage(self, *, at_most_s: float | str) -> None:
        """Check the longest time without a successful write, through any node of a store.

        Inside the `with` block, this is checked at its end.
        Raises TrialFailed, or InvalidTrial if the workload paused for longer.
        """
        self._require_workload("expect_outage")
        limit_s = self._in_slow_motion(at_most_s)
        if self.record is not None:
            check_outage(self.history, limit_s)
        self._outage_limits += (limit_s,)

    def expect_fresh_reads(self) -> None:
        """Check that no read missed a write that was acknowledged before the read began.

        With the mixed workload, that includes overwrites and deletes.
        Inside the `with` block, this is checked at its end.
        Raises TrialFailed, or InvalidTrial if too few reads during the fault could have missed one.
        """
        self._expect_promise(Promise.FRESH_READS)

    def expect_fresh_listings(self) -> None:
        """Check that no S3 listing missed a write or delete acknowledged before it began.

        This needs `workload="mixed"`.
        """
        self._expect_promise(Promise.FRESH_LISTINGS)

    def expect_linearizable(self) -> None:
        """Check that each key behaved as if every operation took effect at one moment while it ran.

        This needs `workload="mixed"`. Conditional writes count, and listings do not.
        Inside the `with` block, this is checked at its end.
        Raises TrialFailed, or InvalidTrial after too few operations or too long a search.
        """
        self._expect_promise(Promise.LINEARIZABILITY)

    def expect_no_duplicates(self) -> None:
        """Check that `read` never showed a write more often than it does without a fault.

        In a broker's log, no value may be at two offsets. A redelivery is no duplicate.
        Inside the `with` block, this is checked at its end.
        Raises TrialFailed, or InvalidTrial if no write met the fault.
        """
        self._expect_promise(Promise.NO_DUPLICATES)

    def expect_in_order(self) -> None:
        """Check that each partition of a log has each producer's messages in their order.

        Inside the `with` block, this is checked at its end.
        Raises TrialFailed, or InvalidTrial if the broker has only a queue.
        """
        self._expect_promise(Promise.IN_ORDER)

    def expect_isolation(self, level: str | None = None) -> None:
        """Check that the transactions showed no anomaly that a level rules out.

        This needs `workload="transactions"`. `level` may be stronger than the one at which they
        ran, which is the default: `serializable`, `snapshot isolation` or `repeatable read`.
        Inside the `with` block, this is checked at its end.
        Raises TrialFailed, or InvalidTrial after too few commits or conflicts.
        """
        promise = Promise.of_level(level)
        is_harm = self.record is not None and TransactionFindings(self.history).harm
        with blaming_harm(self.history) if is_harm else nullcontext():
            self._expect_promise(promise)

    def _expect_promise(self, promise: Promise) -> None:
        self._require_workload(promise)
        judges_of(promise, self.history)  # raises at once if there are none
        if self.record is not None:
            self.history.promise_gaps |= require_promise(promise, self.history)
        self._promises += (promise,)

    def _require_workload(self, method: str) -> None:
        if self._observer.history.unsteady or self.record is not None:
            self._require_valid()
        require_workload(self.history, method)

    def _check_workload(self) -> None:
        """Check what a test has asserted of the stores for the whole duration of a trial's faults.

        That is their availability, their promises, and the length of their outages.
        """
        history = self.history
        if self._was_available and history.available_within_s and history.reverted:
            check_available(history, history.available_within_s, until=history.reverted)
        self._check_promises()

    def _check_promises(self) -> None:
        for promise in self._promises:
            self.history.promise_gaps |= require_promise(promise, self.history)
        for limit_s in self._outage_limits:
            check_outage(self.history, limit_s)

    def _in_slow_motion(self, within_s: float | str) -> float:
        return to_seconds(within_s) * self._system.slow_motion

    def _require_valid(self) -> None:
        require_valid(self._findings())
