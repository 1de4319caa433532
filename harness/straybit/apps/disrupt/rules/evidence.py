"""What a history shows about one trial."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Iterator
from functools import cached_property

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.history import (
    RunRecord,
    ServiceCrash,
    StepRecord,
    TrialRecord,
    WriteKind,
)
from straybit.apps.disrupt.results import RetryOutcome
from straybit.apps.disrupt.rules.clients import has_overlooked_error, kind_of_failure
from straybit.apps.disrupt.rules.differences import Deviation, compare, deviations_in, essential
from straybit.apps.disrupt.rules.recovery import RecoveryBounds, measure_recovery
from straybit.apps.disrupt.rules.usual import UsualRun, count_writes, end_of_stage
from straybit.apps.disrupt.rules.writes import omitted_writes, repeated_writes, why_uncompared
from straybit.engine.experiment.failure_kinds import FailureKind
from straybit.engine.state.effects import Column, Effect, Measure, Quantity, has_token
from straybit.targets.compose.network.traffic import TEST


def deviations_without_fault(usual: UsualRun, run: RunRecord) -> list[Deviation]:
    """Return how a run that should have done everything differs from the baseline runs."""
    count = len(usual.steps)
    return essential(deviations_in(usual, run, done=count, tried=count))


def has_worked(usual: UsualRun, run: RunRecord) -> bool:
    """Return whether a run without a fault has passed, and its calls or its rows are complete."""
    if run.failure:
        return False
    missing = {deviation.column.store for deviation in outstanding(usual, run)}
    # The calls say nothing about what a worker writes to its own files.
    is_on_wire = missing <= {write.callee for write in usual.least_writes}
    return not missing or (
        usual.has_usual_calls(run) and (is_on_wire or not usual.history.has_workers)
    )


def outstanding(usual: UsualRun, run: RunRecord) -> list[Deviation]:
    """Return the work of a run without a fault that should be done before the next one begins."""
    missing = (one for one in deviations_without_fault(usual, run) if not one.is_excess)
    return [deviation for deviation in missing if deviation.quantity not in usual.deferred]


class StepEvidence:
    """The facts about a trial at one moment. The `unsteady` columns are noise."""

    def __init__(
        self, usual: UsualRun, trial: TrialRecord, unsteady: Collection[Column] = ()
    ) -> None:
        self.usual = usual
        self.trial = trial
        self.run = trial.run
        self.unsteady = frozenset(unsteady)
        self.ignored: frozenset[Column] = frozenset()
        """The tables that are not compared, whatever they show."""
        self.first_seen: list[Deviation] = []
        """Unexplained deviations in tables that had none before. The fault may be their cause."""
        self.budget_s = usual.history.budget_s + trial.redelivery_s
        if trial.fault.spec.wait_s:
            self.budget_s = math.inf
        if trial.fault.spec.is_on_link:  # the work of several runs may overlap
            self.unsteady |= {quantity.column for quantity in usual.untraceable}
        starts = (run.ended for run in trial.follow_ups if run.starting)
        self.waited_s = usual.history.until - max(starts, default=trial.ended)

        self.done = self._count_successes()
        """How many steps in a row have reported success."""
        begun = [step.name for step in self.run.steps[self.done : self.done + 1]]
        is_usual = begun == [step.name for step in usual.steps[self.done : self.done + 1]]
        self.tried = self.done + 1 if begun and is_usual else self.done
        """The same, with the one that has failed."""
        earlier_steps = sum(step.began <= trial.began for step in self.run.steps)
        self.hit = min(max(1, earlier_steps), len(usual.steps))
        """The number of the last step that began before the fault."""

    # -- what the test was told --------------------------------------------------------------------

    def _count_successes(self) -> int:
        usual, run = self.usual, self.run
        if usual.history.is_command_judged and not run.failure:
            return len(usual.steps)
        done = usual.count_successes(run)
        if done == min(len(run.steps), len(usual.steps)):
            return done
        is_asserted = kind_of_failure(usual, self.trial) is FailureKind.ASSERTION
        if is_asserted or has_overlooked_error(usual, self.trial):
            return done + 1
        # A reply that shows a doubled result is unusual, and still reports success.
        has_usual_status = usual.has_usual_status(done, run.steps[done])
        if has_usual_status and repeated_writes(usual, self.trial, done + 1):
            return done + 1
        return done

    @property
    def failed_step(self) -> StepRecord | None:
        """The first step that did not report success."""
        return self.run.steps[self.done] if self.tried > self.done else None

    @property
    def failed_read(self) -> str:
        """The request with whose error the test has ended, if that was no step."""
        later = [request for request in self.run.requests if request.ended >= self.trial.began]
        later += self.run.requests[-1:]  # without a reply, a request seems to end when it is sent
        failed = [request.name for request in later if request.has_failed]
        return failed[-1] if failed and self.run.failure else ""

    # -- the steps that reported success -----------------------------------------------------------

    @cached_property
    def repeated(self) -> list[WriteKind]:
        """The writes that were executed again after the fault."""
        return repeated_writes(self.usual, self.trial, self.tried)

    @cached_property
    def omitted(self) -> list[WriteKind]:
        """The usual writes of the successful steps that were never executed."""
        omitted = omitted_writes(self.usual, self.run, self.done)
        executed = count_writes(self.run)
        return [one for one in omitted if self.usual.has_fixed_count(one) or not executed[one]]

    @cached_property
    def own_deviations(self) -> list[Deviation]:
        """How the rows of the trial's run differ, without the failed step's half-done work."""
        deviations = deviations_in(self.usual, self.run, done=self.done, tried=self.tried)
        if self.failed_step is None:
            return essential(deviations)
        earlier = deviations_in(self.usual, self.run, done=self.done, tried=self.done)
        known = {deviation.quantity for deviation in earlier}
        if self.repeated:
            known |= {one.quantity for one in deviations if one.is_excess and one.is_count}
        return essential([deviation for deviation in deviations if deviation.quantity in known])

    @cached_property
    def later_deviations(self) -> list[tuple[RunRecord, Deviation]]:
        """How the rows differ in the follow-up runs that passed."""
        passed = (run for run in self.trial.follow_ups if not run.failure)
        return [(run, one) for run in passed for one in deviations_without_fault(self.usual, run)]

    @cached_property
    def deviations(self) -> list[Deviation]:
        """The damage. Work without a token may have been done, or repeated, during a later run."""
        deviations = {deviation.quantity: deviation for deviation in self.own_deviations}
        for run, later in self.later_deviations:
            own = deviations.get(later.quantity)
            if not (later.is_excess and later.is_count):
                continue
            if own is None and self._has_extra_writes(run):
                deviations[later.quantity] = later
            elif own and own.actual + later.actual == own.expected + later.expected:
                del deviations[later.quantity]
        return self._steady(one for one in deviations.values() if not self._catches_up(one))

    def _catches_up(self, deviation: Deviation) -> bool:
        """Return whether a cursor that is off points at the latest row after the next run."""
        usual, quantity = self.usual, deviation.quantity
        if quantity not in usual.cursors:
            return False
        if not self.trial.follow_ups:
            return True
        run = self.trial.follow_ups[-1]
        stages = enumerate(usual.stages)
        return any(stage.is_cursor(quantity, usual.effect(run, k)) for k, stage in stages)

    def _has_extra_writes(self, run: RunRecord) -> bool:
        """Return whether a follow-up run has repeated a write of the trial's complete run."""
        others = (self.run, *self.trial.follow_ups)
        if any(omitted_writes(self.usual, other, len(self.usual.steps)) for other in others):
            return False
        surplus = count_writes(run) - self.usual.most_writes
        return not surplus.keys().isdisjoint(count_writes(self.run, self.trial.ended))

    def _steady(self, deviations: Iterable[Deviation]) -> list[Deviation]:
        compared = (one for one in deviations if one.column.rows not in self.ignored)
        return [one for one in compared if self._is_steady(one.column) or self.is_proven(one)]

    def has_own_data(self, deviation: Deviation) -> bool:
        """Return whether all rows of a deviation, also the missing ones, have the run's tokens."""
        if deviation.quantity in self.usual.untraceable or deviation not in self.own_deviations:
            return False
        return all(has_token(row, self.run.tokens) for row in deviation.rows)

    def is_proven(self, deviation: Deviation) -> bool:
        """Return whether the run's own rows and its writes agree, so that noise is no excuse."""
        writes = self.repeated if deviation.is_excess else self.omitted
        return deviation.is_count and bool(writes) and self.has_own_data(deviation)

    def _is_steady(self, column: Column) -> bool:
        return self.unsteady.isdisjoint({column, column.rows})

    @property
    def prompt_deviations(self) -> list[Deviation]:
        """The damage, without what a timer has yet to flush."""
        deferred = self.usual.deferred
        return [one for one in self.deviations if one.is_excess or one.quantity not in deferred]

    @property
    def has_late_work(self) -> bool:
        """Whether the test has failed because it did not wait for work that came later."""
        late = (write for write in self.run.writes if write.at > self.run.ended)
        is_usual = any(write.kind in self.usual.least_writes for write in late)
        return is_usual and self.usual.history.has_workers

    @property
    def doubled(self) -> list[Deviation]:
        """The rows and amounts of which there is too much, because work was repeated."""
        excess = [one for one in self.deviations if one.is_excess and one.is_count]
        if self.repeated:
            return excess
        return [
            deviation
            for deviation in excess
            if deviation.quantity.measure is Measure.ROWS
            or deviation.actual == 2 * deviation.expected
        ]

    @property
    def missing(self) -> list[Deviation]:
        """The deviations that late work could still remove."""
        return [one for one in self.deviations if not (one.is_excess and one.is_count)]

    @cached_property
    def lost_later(self) -> list[Deviation]:
        """The work that follow-up runs have reported as done, and that never came."""
        missing = [
            deviation
            for run, deviation in self.later_deviations
            if not deviation.is_excess and run in self.failed_follow_ups
        ]
        surplus = {one.quantity for _, one in self.later_deviations if one.is_excess}
        return self._steady(one for one in missing if one.quantity not in surplus)

    @property
    def is_waiting(self) -> bool:
        """Whether missing work may still come."""
        is_early = self.waited_s < self.trial.patience_s
        return is_early and bool(self.missing or self.lost_later)

    @property
    def may_repeat(self) -> bool:
        """Whether a service may still repeat a write whose result it does not know."""
        if self.failed_step or self.repeated or self.trial.caller == TEST:
            return False
        if self.trial.caller in self.usual.history.claimers and self.omitted:
            return self.waited_s < self.trial.patience_s  # an unfinished job's lease may expire
        is_unsure = self.trial.is_in_doubt or self.trial.redelivery_s > 0
        return is_unsure and self.waited_s < min(self.budget_s, self.trial.patience_s)

    @property
    def has_done_nothing(self) -> bool:
        """Whether the step that was hit has left none of its usual effects."""
        stage = min(self.hit, self.done)
        effect = self.usual.effect_of_step(self.run, stage)
        return not any(effect[quantity] for quantity in self.usual.single_steps[stage].quantities)

    @cached_property
    def unchecked(self) -> str:
        """A repeated or omitted write whose result the rows may not show, with advice."""
        noise = self.usual.noise | self.usual.single_steps[self.hit].noise() | self.unsteady
        noise |= self.ignored
        for writes, fate in ((self.repeated, "executed twice"), (self.omitted, "not executed")):
            for write in writes:
                if why := why_uncompared(self.usual, write, noise):
                    return f"{write} was {fate}, and {why}"
        return ""

    # -- the step that failed ----------------------------------------------------------------------

    @cached_property
    def failed_effect(self) -> Effect:
        """What was stored from the beginning of the failed step on."""
        return self.usual.effect_of_step(self.run, self.tried)

    @cached_property
    def left_work(self) -> list[Quantity]:
        """What the failed step has stored, without the late work of earlier steps."""
        if self.failed_step is None:
            return []
        effect = self.failed_effect
        whole = self.usual.effect(self.run, self.tried)
        before = self.usual.stages[self.done]
        left = []
        for quantity in effect:
            is_update = any(row.before and row.after for row in effect.rows[quantity])
            is_new_value = quantity.measure is Measure.VALUE and self._is_replaced(quantity)
            if quantity.measure is not Measure.ROWS and not is_update and not is_new_value:
                continue
            is_due = whole[quantity] and before.expected(quantity, whole).holds(whole[quantity])
            if not is_due and self._belongs_to_step(quantity):
                left.append(quantity)
        return left

    def _is_replaced(self, value: Quantity) -> bool:
        """Return whether a value is new in a keyless table, where an update replaces a row."""
        effect = self.failed_effect
        if effect[Quantity(Measure.ROWS, value.column.rows)]:
            return False
        earlier = self.usual.effect(self.run, self.done)
        return not earlier[value]

    def _belongs_to_step(self, quantity: Quantity) -> bool:
        """Return False for what a timer has happened to write meanwhile."""
        if self.failed_effect.is_traceable(quantity):
            return True
        baselines = self.usual.single_steps[self.tried].effects
        table = quantity.column.rows
        return all(any(one.column.rows == table for one in effect.rows) for effect in baselines)

    @property
    def unread_work(self) -> list[WriteKind]:
        """The writes of the failed step whose result the rows cannot show."""
        if self.failed_step is None:
            return []
        until = end_of_stage(self.run, self.tried)
        writes = count_writes(self.run, until) - count_writes(self.run, self.failed_step.began)
        noise = self.usual.idle.columns
        return [write for write in writes if why_uncompared(self.usual, write, noise)]

    @cached_property
    def undone_work(self) -> list[Deviation]:
        """What the failed step lacks to be complete."""
        return self._compare_complete(self.usual.effect(self.run, self.tried))

    @property
    def unmoved_amounts(self) -> list[Quantity]:
        """The amounts that stayed, although the failed step has moved their counterpart."""
        step = self.usual.single_steps[self.tried]
        baseline = step.effects[-1]
        amounts = [one for one in step.quantities if one.measure is Measure.AMOUNT]
        amounts = [amount for amount in amounts if not step.is_cursor(amount, baseline)]
        moved = [baseline[amount] for amount in amounts if amount in self.left_work]
        stayed = (amount for amount in amounts if not self.failed_effect[amount])
        return [amount for amount in stayed if any(baseline[amount] * other < 0 for other in moved)]

    @cached_property
    def after_retry(self) -> list[Deviation]:
        """How the failed step and its retry together differ from one successful step."""
        if self.trial.retry is None:
            return []
        changes = [*self.usual.changes(self.run), *self.usual.changes(self.trial.retry)]
        return self._compare_complete(self.usual.measure(self.run, changes))

    def _compare_complete(self, effect: Effect) -> list[Deviation]:
        deviations = compare(self.usual, effect, done=self.tried, tried=self.tried)
        ignored = self.usual.deferred | self.usual.cursors
        return self._steady(one for one in essential(deviations) if one.quantity not in ignored)

    @property
    def retry(self) -> RetryOutcome | None:
        """What became of the failed step when straybit sent it again."""
        retry = self.trial.retry
        if retry is None or self.failed_step is None:
            return None
        is_accepted = bool(retry.steps) and self.usual.has_usual_status(self.done, retry.steps[-1])
        is_accepted = is_accepted and (
            self.usual.is_success(self.done, retry.steps[-1]) or bool(retry.readings)
        )
        if any(one.is_excess and one.is_count for one in self.after_retry):
            return RetryOutcome.DOUBLES
        if not is_accepted:
            return RetryOutcome.REFUSED
        if not self.after_retry and self._moves_noise_again(retry):
            return RetryOutcome.DOUBLES
        return RetryOutcome.INCOMPLETE if self.after_retry else RetryOutcome.HEALS

    def _moves_noise_again(self, retry: RunRecord) -> bool:
        """Return whether a retry has changed unpredictable data that was already complete."""
        if self.undone_work:
            return False
        again = self.usual.measure(self.run, self.usual.changes(retry))
        columns = {one.column for one in again} & {one.column for one in self.left_work}
        return not columns.isdisjoint(self.usual.noise)

    # -- recovery ----------------------------------------------------------------------------------

    @property
    def has_recovered_in_run(self) -> bool:
        """Whether a service has repeated its call with success, and all went on as usual.

        A worker may stop after its job, which only another run would show.
        """
        trial, usual = self.trial, self.usual
        is_one_loss = trial.fault in (CallFault.REPLY_LOST, CallFault.REQUEST_LOST)
        if not (is_one_loss and trial.was_retried) or usual.history.has_workers or self.run.exits:
            return False
        return usual.has_usual_calls(self.run) and not self.own_deviations

    @property
    def is_followed_up(self) -> bool:
        """Whether the recovery has been observed."""
        return bool(self.trial.follow_ups) or self.trial.needs_no_follow_up

    @cached_property
    def failed_follow_ups(self) -> list[RunRecord]:
        """The later runs in which the application did not work."""
        return [run for run in self.trial.follow_ups if not has_worked(self.usual, run)]

    @property
    def crashes(self) -> list[ServiceCrash]:
        """The exits of services, from the fault until the application worked again."""
        return [crash for run in (self.run, *self.trial.follow_ups) for crash in run.crashes]

    @property
    def may_drain_pool(self) -> bool:
        """Whether each failed run may only have used up one more of the dead connections."""
        is_on_pool = self.trial.fault in (CallFault.SILENT, CallFault.IDLE_CLOSED)
        return is_on_pool and len(self.failed_follow_ups) < self.trial.hits

    @cached_property
    def recovery(self) -> RecoveryBounds:
        """How long the application took to work again."""
        return measure_recovery(self.usual, self.trial, self.failed_follow_ups)

    def unexplained_deviations(self) -> Iterator[tuple[RunRecord, Deviation]]:
        """Yield how follow-up runs differ in tables in which the disrupted run did not."""
        if self.failed_follow_ups or self.trial.fault.spec.is_on_link:
            return
        damaged = {one.column.rows for one in (*self.own_deviations, *self.deviations)}
        for run, deviation in self.later_deviations:
            is_late = deviation.quantity in self.usual.deferred and not deviation.is_excess
            if deviation.column.rows not in damaged and not is_late and not run.exits:
                yield run, deviation
