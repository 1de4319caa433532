"""Decide which runs the trial of a fault needs. The verdicts are in `rules/`.

Theory of operation.
A trial runs the test with the fault, and then without one until the application works.
If a step has failed and left work behind, straybit then sends that step again.

Work that is missing may only be late. If its rows would show which run they belong to,
the trial becomes a suspect, the next one begins, and all suspects share one wait.
Otherwise the trial waits before anything else runs.
A kill or a fault on a whole link could end a suspect's retries, so it waits for the suspects,
except for those whose service has exited and is already known to lose such work.

The judge runs nothing itself. Its generators yield turns, and are sent what the driver observed.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import TypeVar

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.history import RunRecord, ServiceCrash, TrialRecord
from straybit.apps.disrupt.model import Move, MoveResult, PlannedFault, Turn
from straybit.apps.disrupt.results import OrderVerdict, RetryOutcome
from straybit.apps.disrupt.rules.evidence import StepEvidence, has_worked, outstanding
from straybit.apps.disrupt.rules.noise import LaterNoise
from straybit.apps.disrupt.rules.rulings import Ruling, combine, rule_on
from straybit.apps.disrupt.rules.usual import UsualRun
from straybit.engine.experiment.model import Attempts, Probe
from straybit.engine.state.effects import Column
from straybit.targets.compose.containers.group import READY_S
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.receipt import Receipt

ATTEMPTS_PER_FAULT = 3
"""A fault misses if messages come in another order, so it gets more chances."""
STEADY_RUNS = 2
"""After a failure, the application has recovered once the test works this often in a row."""
MIN_RECOVERY_RUNS = 4
"""An application is only stuck after this many runs of the test, however long they take."""
RUNS_AFTER_RESTART = 3
MAX_PATIENCES = 2
"""A large pool of silent connections gets this many times the usual wait."""

T = TypeVar("T")
Turns = Attempts[Turn, MoveResult, T]


@dataclass(kw_only=True)
class FaultResult:
    """What is known about a fault so far.

    Without a `ruling`, the fault was never applied, and `miss` says why.
    `breakdown` says why the run cannot go on, if it cannot.
    """

    planned: PlannedFault
    ruling: Ruling | None = None
    is_pending: bool = False
    miss: str = ""
    receipts: tuple[Receipt, ...] = ()
    breakdown: str = ""
    trials: list[TrialRecord] = field(default_factory=list)


class DisruptionJudge:
    """Adds the trials of one fault after another to the history.

    For `settle_s` and `accumulates`, see `DisruptBaseline`. Recovery gets `patience_s`.
    `on_review` gets each earlier result that has been judged again.
    """

    def __init__(
        self,
        usual: UsualRun,
        *,
        settle_s: float,
        accumulates: bool,
        patience_s: float,
        on_review: Callable[[FaultResult], None] = lambda _: None,
    ) -> None:
        self._usual = usual
        self._history = usual.history
        self._settle_s = settle_s
        self._accumulates = accumulates
        self._patience_s = patience_s
        self._on_review = on_review
        self._noise = LaterNoise(usual)
        self._results: list[FaultResult] = []
        self._known_losses: set[tuple[str, Column]] = set()
        self._suspects: list[TrialRecord] = []
        self._known_damage: set[frozenset[tuple[Column, bool]]] = set()
        self._known_crashes: set[ServiceCrash] = set()
        self._result: FaultResult

    def __call__(self, probe: Probe[Turn]) -> Turns[FaultResult]:
        """Try a fault, and once more if its finding could be due to chance."""
        result = self._result = FaultResult(planned=probe.fault.planned)
        first = yield from self._trial()
        if first is None:
            return result
        result.trials.append(first)
        if not result.breakdown and self._needs_confirmation(self._facts(first)):
            result.trials += filter(None, [(yield from self._trial())])
        self._rule_on(result)
        self._results.append(result)
        return result

    def _rule_on(self, result: FaultResult) -> None:
        result.ruling = combine([rule_on(self._facts(trial)) for trial in result.trials])
        result.is_pending = any(map(self._is_open, result.trials))
        if result.ruling.verdict is OrderVerdict.LOST:
            caller = result.trials[0].caller
            self._known_losses.update((caller, table) for table in result.ruling.tables)

    def _review(self, results: Sequence[FaultResult]) -> None:
        for result in results:
            self._rule_on(result)
            self._on_review(result)

    def await_suspects(self) -> Turns[None]:
        """Wait until all missing work has come, or has had its time."""
        yield from self._look_while(self._has_suspects)

    def _trial(self) -> Turns[TrialRecord | None]:
        result = self._result
        for _ in range(ATTEMPTS_PER_FAULT):
            fault = result.planned.fault
            if fault is CallFault.KILLED or fault.spec.is_on_link:  # these may end earlier retries
                yield from self._look_while(self._may_end_a_retry)
            if not self._has_suspects():
                yield from self._move(Move.RESET)
            disrupted = yield from self._move(Move.DISRUPT)
            if disrupted.trial is not None and disrupted.receipt is not None:
                result.receipts += (disrupted.receipt,)
                self._history.trials.append(disrupted.trial)
                see_through = self._outlast if fault.spec.is_on_link else self._see_through
                yield from see_through(disrupted.trial)
                return disrupted.trial
            result.miss = disrupted.miss
            yield from self._make_work()
            if result.breakdown:
                break
        return None

    def _settle(self, trial: TrialRecord) -> Turns[None]:
        """Do what must be done before the test runs again."""
        settled_at = max(trial.ended, trial.run.ended) + self._settle_s
        yield from self._look_while(lambda: self._history.until < settled_at)
        yield from self._look_while(lambda: self._must_wait_alone(self._facts(trial)))
        if not self._accumulates:  # a reset removes what the step has left
            yield from self._retry(trial)

    def _see_through(self, trial: TrialRecord) -> Turns[None]:
        yield from self._settle(trial)
        self._suspects.append(trial)
        if self._facts(trial).has_recovered_in_run:
            trial.needs_no_follow_up = True
            return
        if not (yield from self._recover(trial)):
            trial.needed_restart = True
            yield from self._restore()
            return
        if self._noise.learn([trial]):
            self._usual = self._noise.usual
            self._review(self._results)
        if self._accumulates and (yield from self._retry(trial)):
            yield from self._make_work()  # a retry is a fault of its own

    def _outlast(self, trial: TrialRecord) -> Turns[None]:
        """Run the test until it works in spite of a fault on a whole link, and then end that."""
        yield from self._settle(trial)
        self._suspects.append(trial)
        runs = trial.follow_ups
        while not trial.needed_restart:
            runs.append((yield from self._run()))
            worked = [has_worked(self._usual, run) for run in runs[-STEADY_RUNS:]]
            if all(worked):
                break
            trial.needed_restart = not worked[-1] and self._has_had_its_chance(trial)
            yield from self._move(Move.LOOK)
        yield from self._move(Move.END_FAULT)
        if trial.needed_restart:
            yield from self._restore()
            return
        if trial.fault is CallFault.SILENT:  # the remaining connections have just been reset
            yield from self._make_work()
        if self._accumulates and (yield from self._retry(trial)):
            yield from self._make_work()

    def _has_had_its_chance(self, trial: TrialRecord) -> bool:
        """Return whether a service has had the time and the requests to replace its connections."""
        waited_s = trial.follow_ups[-1].began - _started_at(trial.follow_ups, trial.ended)
        if self._facts(trial).may_drain_pool:
            return trial.fault is CallFault.SILENT and waited_s > MAX_PATIENCES * trial.patience_s
        # With a fault that has its own wait, each run may hang for long.
        min_runs = STEADY_RUNS if trial.fault.spec.wait_s else MIN_RECOVERY_RUNS
        return waited_s > trial.patience_s and len(trial.follow_ups) >= min_runs

    def _needs_confirmation(self, facts: StepEvidence) -> bool:
        if facts.trial.mix_up:  # a busy machine cannot cause that
            return False
        if any(map(facts.has_own_data, facts.prompt_deviations)):  # nor can it store these rows
            return False
        if facts.trial.fault.spec.is_on_link and facts.trial.needed_restart:
            return False  # one run after another has failed, and a restart has ended that
        damage = frozenset((one.column.rows, one.is_excess) for one in facts.prompt_deviations)
        if not damage and rule_on(facts).verdict is OrderVerdict.CRASHED:
            is_new = not self._known_crashes.issuperset(facts.crashes)
            self._known_crashes.update(facts.crashes)
            return is_new
        if not damage:
            return rule_on(facts).verdict.is_finding
        is_new = damage not in self._known_damage
        self._known_damage.add(damage)
        return is_new

    # -- late work ---------------------------------------------------------------------------------

    def _must_wait_alone(self, facts: StepEvidence) -> bool:
        """Return whether work may still come that could not be told from that of the next run."""
        awaited = [one.quantity for one in facts.missing] if facts.is_waiting else []
        if facts.may_repeat:
            awaited += self._usual.stages[facts.tried].quantities
        if not self._accumulates:
            return bool(awaited)
        return not self._usual.untraceable.isdisjoint(awaited)

    def _is_open(self, trial: TrialRecord) -> bool:
        facts = self._facts(trial)
        return facts.is_waiting or facts.may_repeat

    def _has_suspects(self) -> bool:
        self._suspects = list(filter(self._is_open, self._suspects))
        return bool(self._suspects)

    def _may_end_a_retry(self) -> bool:
        return self._has_suspects() and not all(map(self._is_known_loss, self._suspects))

    def _is_known_loss(self, trial: TrialRecord) -> bool:
        facts = self._facts(trial)
        exits = {crash.service for crash in facts.crashes}
        has_exited = trial.fault is CallFault.KILLED or trial.caller in exits
        losses = {(trial.caller, deviation.column.rows) for deviation in facts.missing}
        return has_exited and bool(losses) and losses <= self._known_losses

    def _retry(self, trial: TrialRecord) -> Turns[bool]:
        """Send a step again that has failed and left work. Return whether that was done."""
        facts = self._facts(trial)
        if not facts.left_work or facts.prompt_deviations:
            trial.why_no_retry = "the result could not be read" if facts.unread_work else ""
            return False
        if len(trial.run.steps) > facts.tried:
            trial.why_no_retry = "the test went on, and changed the data"
            return False
        resent = yield from self._move(Move.RESEND)
        trial.retry, trial.why_no_retry = resent.run, resent.miss
        if resent.run is None:
            return False
        ended = resent.run.ended

        def is_under_way() -> bool:
            is_incomplete = self._facts(trial).retry is RetryOutcome.INCOMPLETE
            wait_s = trial.patience_s if is_incomplete else self._settle_s
            return self._history.until < ended + wait_s

        yield from self._look_while(is_under_way)
        return True

    # -- recovery ----------------------------------------------------------------------------------

    def _recover(self, trial: TrialRecord | None) -> Turns[bool]:
        """Run the test without a fault until it works, or until patience runs out."""
        began = self._history.until
        runs = [] if trial is None else trial.follow_ups
        while True:
            runs.append((yield from self._run()))
            worked = [has_worked(self._usual, run) for run in runs[-STEADY_RUNS:]]
            if all(worked):
                return True
            patience_s = self._patience_s if trial is None else trial.patience_s
            deadline = _started_at(runs, began) + patience_s
            is_overdue = self._history.until > deadline and len(runs) >= MIN_RECOVERY_RUNS
            if is_overdue and not worked[-1]:
                return False
            yield from self._move(Move.LOOK)

    def _run(self) -> Turns[RunRecord]:
        if not self._accumulates:
            yield from self._move(Move.RESET)
        run = (yield from self._move(Move.RUN)).run
        assert run is not None
        deadline = run.ended + self._settle_s

        def is_under_way() -> bool:
            if run.failure or not outstanding(self._usual, run):
                return False
            is_over = self._usual.has_usual_calls(run) and not self._history.has_workers
            extra_s = 0.0 if is_over else self._history.budget_s
            return self._history.until < deadline + min(extra_s, self._patience_s)

        yield from self._look_while(is_under_way)
        return run

    def _make_work(self) -> Turns[None]:
        if not (yield from self._recover(None)):
            yield from self._restore()

    def _restore(self) -> Turns[None]:
        """Restart the caller, and then all callers, until the test works."""
        for restart in (Move.RESTART_CALLER, Move.RESTART_ALL):
            yield from self._move(restart)
            yield from self._move(Move.LOOK)
            began = deadline = self._history.until
            runs: list[RunRecord] = []
            while len(runs) < RUNS_AFTER_RESTART or self._history.until < deadline:
                yield from self._move(Move.RESET)
                run = yield from self._run()
                runs.append(run)
                deadline = _started_at(runs, began) + self._patience_s
                if has_worked(self._usual, run):
                    return
                yield from self._move(Move.LOOK)
        self._result.breakdown = run.failure or "the test passes, but its work is not done"

    # -- moves -------------------------------------------------------------------------------------

    def _facts(self, trial: TrialRecord) -> StepEvidence:
        return self._noise.evidence_for(trial)

    def _look_while(self, condition: Callable[[], bool]) -> Turns[None]:
        while condition():
            yield from self._move(Move.LOOK)

    def _move(self, move: Move) -> Turns[MoveResult]:
        observed = yield Probe(TEST, Turn(self._result.planned, move))
        pending = (result for result in self._results if result.is_pending)
        self._review([result for result in pending if not any(map(self._is_open, result.trials))])
        return observed


def _started_at(runs: Sequence[RunRecord], since: float) -> float:
    """Return when patience begins. A service gets as long to start as a health check would."""
    starting_at = max((run.ended for run in runs if run.starting), default=since)
    return min(starting_at, since + READY_S)
