"""The judge of `straybit disrupt`: apply a fault, and find out what became of the order.

Theory of operation.
A trial runs the test with the fault, and then for new orders until it passes steadily.
Only then does it wait for late work. The data of all these runs stays, so the effect of the
disrupted order is what remains after the later ones are subtracted.

That needs a test that works without a reset, and later orders whose fate is known.
Otherwise the trial waits first, and runs the test afterwards.

The judge runs nothing itself. Its generators yield turns, and are sent what the driver observed.
"""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import TypeVar

from straybit.disrupt.baseline import UsualOrder
from straybit.disrupt.changes import State, StateChange
from straybit.disrupt.effects import Effect, Extent, OrderData
from straybit.disrupt.faults import CallFault
from straybit.disrupt.model import AppliedFault, Move, MoveResult, PlannedFault, Turn
from straybit.disrupt.orders import Promise, data_of, promise_in
from straybit.disrupt.recovery import RecoveryBounds, is_steady, measure_recovery
from straybit.disrupt.results import OrderVerdict, TimelineEvent
from straybit.disrupt.steps import OrderStep, find_hit, steps_in, steps_with
from straybit.disrupt.timeline import timeline_of
from straybit.disrupt.verdicts import OrderFacts, rule_on
from straybit.experiment.model import Attempts, Probe
from straybit.targets.compose.traffic import TEST
from straybit_faults.receipt import Receipt

ATTEMPTS_PER_FAULT = 3
"""A fault misses if messages come in another order, so it gets more chances."""
MIN_RECOVERY_RUNS = 4
"""An application is only stuck after this many runs of the test, however long they take."""
MAX_REPEATS = 2

_MISSING = (Extent.LESS, Extent.NOTHING, Extent.PART)

T = TypeVar("T")
Turns = Attempts[Turn, MoveResult, T]


@dataclass(frozen=True, kw_only=True)
class FaultResult:
    """The result of a planned fault. Without a `verdict`, the fault was never applied.

    `breakdown` says why the run cannot go on, if it cannot.
    """

    planned: PlannedFault
    verdict: OrderVerdict | None
    reason: str
    recovered_s: float | None = None
    timeline: tuple[TimelineEvent, ...] = ()
    receipts: tuple[Receipt, ...] = ()
    breakdown: str = ""


@dataclass(frozen=True)
class DisruptionJudge:
    """Judges one fault after another. Late work and recovery get `patience_s` at most."""

    usual: UsualOrder
    budget_s: float
    patience_s: float

    def __call__(self, probe: Probe[Turn]) -> Turns[FaultResult]:
        """Return the result of a fault. A finding must come twice."""
        planned = probe.fault.planned
        first = yield from self._applied_trial(planned, self.patience_s)
        if first.verdict is None or not first.verdict.is_finding or first.breakdown:
            return first
        # The first trial has shown that missing work does not come late.
        is_missing = first.verdict in (OrderVerdict.LOST, OrderVerdict.PARTIAL)
        patience_s = min(self.budget_s, self.patience_s) if is_missing else self.patience_s
        second = yield from self._applied_trial(planned, patience_s)
        both = replace(first, receipts=first.receipts + second.receipts, breakdown=second.breakdown)
        if second.verdict is first.verdict:
            return both
        then = second.verdict or "the fault missed"
        reason = f"{first.verdict} only once ({first.reason}), then {then}"
        return replace(both, verdict=OrderVerdict.UNCLEAR, reason=reason)

    def _applied_trial(self, planned: PlannedFault, wait_s: float) -> Turns[FaultResult]:
        waits_first = not self.usual.accumulates
        recovery = None
        for _ in range(ATTEMPTS_PER_FAULT):
            run = yield _probe(planned, Move.DISRUPT)
            trial = _Trial(self, planned, run, wait_s)
            result = yield from trial.play(waits_first=waits_first, known_recovery=recovery)
            if result.verdict is not None or result.breakdown:
                break
            if trial.recovery is not None:
                waits_first, recovery = True, trial.recovery
        return result


@dataclass
class _Trial:
    """What follows a `run` with a fault. Missing work gets `wait_s` from the end of the fault."""

    judge: DisruptionJudge
    planned: PlannedFault
    run: MoveResult
    wait_s: float
    recovery: RecoveryBounds | None = None
    moves: list[MoveResult] = field(default_factory=list)
    later_runs: list[MoveResult] = field(default_factory=list)
    later_orders: list[OrderData] = field(default_factory=list)
    """The later orders that were accepted, and whose data is in the state."""
    has_refused_order: bool = False
    is_muddled: bool = False
    """Whether the state has changed while a later order was refused."""
    pending_at: float | None = None
    """When the order was last seen not to be done."""
    done_at: float = 0.0
    _due_at: float = 0.0
    """When the order would be done if the application recovered at once."""

    def __post_init__(self) -> None:
        self._usual = self.judge.usual
        self._calls = steps_in(self.run.messages, self._usual.background)
        self._order = data_of(self._calls)
        self.moves.append(self.run)

    def play(
        self, *, waits_first: bool, known_recovery: RecoveryBounds | None
    ) -> Turns[FaultResult]:
        """Return the result. It has no verdict if the trial should be repeated."""
        applied = self.run.applied
        target = steps_with(self.planned.key, self._usual.calls[-1])[0]
        wire = target.messages[0].wire
        hit = None if applied is None else find_hit(self._calls, applied.receipt, wire)
        if applied is None or hit is None or not hit.is_like(target):
            yield from self._recover(Move.ORDER_AFTER_RESET)
            reason = "the fault hit another message" if applied else "the message did not come"
            result = FaultResult(planned=self.planned, verdict=None, reason=self.run.miss or reason)
            return (yield from self._restored(result))

        received = [call for call in self._calls if call is not hit or applied.receipt.control]
        promise = self._promise_in(received, self.run)
        self._due_at = max(applied.ended, self.run.began + self._usual.max_took_s)
        self._due_at += self._usual.settle_s
        self._note_if_pending(self.run)
        if not waits_first:
            yield from self._recover(Move.ORDER)
        is_stuck = not waits_first and not self._has_recovered
        effect = self._effect_in(self.run.state, others=[])
        if not is_stuck:
            effect = yield from self._await_work(applied, is_promised=promise is Promise.ALL)
            if not waits_first and (reason := self._why_wait_first(applied, effect, promise)):
                self.recovery = self._measure(applied)
                return FaultResult(planned=self.planned, verdict=None, reason=reason)

        after_repeat = None
        may_repeat = self._usual.is_repeatable and promise is Promise.NONE and not is_stuck
        if may_repeat and effect.extent not in (Extent.TWICE, Extent.LESS):
            after_repeat = yield from self._repeat(applied)
        waited_s = self.moves[-1].at - applied.ended
        if waits_first:
            yield from self._recover(Move.ORDER_AFTER_RESET)
        if self._has_recovered:
            self.recovery = known_recovery or self._measure(applied)

        facts = OrderFacts(
            has_passed=not self.run.failure or after_repeat is not None,
            promise=promise,
            effect=effect,
            after_repeat=after_repeat,
            waited_s=waited_s,
            recovery=self._with_late_work(effect),
            last_failure=self.later_runs[-1].failure,
            has_restarted=self.planned.fault is CallFault.KILLED
            or any(move.exits for move in self.moves),
        )
        return (yield from self._restored(self._result_of(facts, applied, hit)))

    def _why_wait_first(self, applied: AppliedFault, effect: Effect, promise: Promise) -> str:
        """Return how the later orders have hidden the fate of the disrupted one, or ""."""
        clear = (Extent.ONCE,) if promise is Promise.ALL else (Extent.ONCE, Extent.NOTHING)
        if self.is_muddled or (self.has_refused_order and effect.extent not in clear):
            return "later orders failed, and left the state unclear"
        if self._may_be_late(applied, effect):
            return "the state was not read often enough to time the order"
        return ""

    def _result_of(self, facts: OrderFacts, applied: AppliedFault, hit: OrderStep) -> FaultResult:
        verdict, reason = rule_on(facts, self.judge.budget_s)
        recovered_s = None if facts.recovery is None else round(facts.recovery.at_most_s, 1)
        return FaultResult(
            planned=self.planned,
            verdict=verdict,
            reason=reason,
            recovered_s=recovered_s,
            timeline=timeline_of(self.planned.fault, applied, hit, self._calls, self.moves),
            receipts=(applied.receipt,),
        )

    def _move(self, move: Move) -> Turns[MoveResult]:
        result = yield _probe(self.planned, move)
        self.moves.append(result)
        return result

    def _promise_in(self, calls: list[OrderStep], run: MoveResult) -> Promise:
        return promise_in(calls, self._usual.answers, has_passed=not run.failure)

    # -- recovery ----------------------------------------------------------------------------------

    @property
    def _has_recovered(self) -> bool:
        # A test that passed shows no recovery if a service exited meanwhile.
        return is_steady(self.later_runs if self.run.exits else [self.run, *self.later_runs])

    def _recover(self, move: Move) -> Turns[None]:
        """Run the test for new orders until it passes steadily, or until patience runs out."""
        deadline = self.moves[-1].at + self.judge.patience_s
        while not self._has_recovered:
            state_before = self.moves[-1].state
            run = yield from self._move(move)
            self.later_runs.append(run)
            if move is Move.ORDER:
                self._account_for(run, state_before)
            is_overdue = run.at > deadline and len(self.later_runs) >= MIN_RECOVERY_RUNS
            if is_overdue and run.failure:
                return

    def _account_for(self, run: MoveResult, state_before: State) -> None:
        self._note_if_pending(run)
        calls = steps_in(run.messages, self._usual.background)
        if self._promise_in(calls, run) is Promise.ALL:
            self.later_orders.append(data_of(calls))
            return
        self.has_refused_order = True
        self.is_muddled |= bool(self._usual.effects.summarise(StateChange(state_before, run.state)))

    def _note_if_pending(self, run: MoveResult) -> None:
        if run.at > self._due_at and self._effect_in(run.state, others=[]).extent in _MISSING:
            self.pending_at = run.at

    def _measure(self, applied: AppliedFault) -> RecoveryBounds:
        return measure_recovery([self.run, *self.later_runs], applied.ended, self._usual)

    def _with_late_work(self, effect: Effect) -> RecoveryBounds | None:
        if self.recovery is None or self.pending_at is None or effect.extent is not Extent.ONCE:
            return self.recovery
        return self.recovery.with_late_work(
            self.pending_at - self._due_at, self.done_at - self._due_at
        )

    def _may_be_late(self, applied: AppliedFault, effect: Effect) -> bool:
        """Return whether the order was done at some time between two reads around the budget."""
        if self.pending_at is None or effect.extent is not Extent.ONCE:
            return False
        limit = self._due_at + self.judge.budget_s
        is_proven = self._measure(applied).at_least_s > self.judge.budget_s
        return self.pending_at <= limit < self.done_at and not is_proven

    def _restored(self, result: FaultResult) -> Turns[FaultResult]:
        """Restart services if the test keeps failing."""
        if self._has_recovered:
            return result
        run = yield from self._move(Move.RESTORE)
        return replace(result, breakdown=run.failure)

    # -- the state ---------------------------------------------------------------------------------

    def _effect_in(self, state: State, others: list[OrderData]) -> Effect:
        change = StateChange(self.run.state_before, state)
        return self._usual.effects.compare(change, self._order, others)

    def _await_work(self, applied: AppliedFault, *, is_promised: bool) -> Turns[Effect]:
        """Read the state until nothing more is expected to happen."""
        settled_at = max(applied.ended, self.moves[-1].ended) + self._usual.settle_s
        if self._may_still_retry():
            settled_at = max(settled_at, applied.ended + min(self.judge.budget_s, self.wait_s))
        deadline = max(settled_at, applied.ended + self.wait_s)
        usually_done_at = self.moves[-1].ended + self._usual.settle_s
        while True:
            look = yield from self._move(Move.LOOK)
            effect = self._effect_in(look.state, self.later_orders)
            is_missing = effect.extent in _MISSING
            if is_missing and look.at > usually_done_at:
                self.pending_at = look.at
            elif not is_missing and self.done_at <= (self.pending_at or 0.0):
                self.done_at = look.at
            is_awaited = effect.extent is Extent.LESS or (is_promised and is_missing)
            if look.at >= (deadline if is_awaited else settled_at):
                return effect

    def _may_still_retry(self) -> bool:
        """Return whether a service has not yet repeated a write whose result it does not know."""
        key, fault = self.planned.key, self.planned.fault
        count = sum(call.key == key and call.is_write for call in self._calls)
        usual_count = len(steps_with(key, self._usual.calls[-1]))
        is_unsure = fault.hits_reply or fault is CallFault.KILLED
        return is_unsure and key.caller != TEST and 0 < count <= usual_count

    def _repeat(self, applied: AppliedFault) -> Turns[Effect | None]:
        """Place the failed order again. Return the effect of both, unless that keeps failing."""
        deadline = applied.ended + (0.0 if self._has_recovered else self.judge.budget_s)
        failures = 0
        while failures < MAX_REPEATS or self.moves[-1].at < deadline:
            run = yield from self._move(Move.REPEAT)
            if not run.failure:
                self._order = data_of(steps_in(run.messages, self._usual.background))
                return (yield from self._await_repeat(run))
            failures += 1
        return None

    def _await_repeat(self, repeat: MoveResult) -> Turns[Effect]:
        while True:
            look = yield from self._move(Move.LOOK)
            effect = self._effect_in(look.state, self.later_orders)
            wait_s = self.wait_s if effect.extent in _MISSING else 0.0
            if look.at >= repeat.ended + max(wait_s, self._usual.settle_s):
                return effect


def _probe(planned: PlannedFault, move: Move) -> Probe[Turn]:
    return Probe(TEST, Turn(planned, move))
