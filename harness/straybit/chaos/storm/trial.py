"""A storm as a `with` block, and what a test can expect of it."""

from __future__ import annotations

import itertools
import random
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from types import TracebackType
from typing import NoReturn, Self

import msgspec

from straybit.chaos.checkers.data.catalog import require_promise, workload_for
from straybit.chaos.checkers.data.protocol import ISOLATION_LEVELS, Promise
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.errors import InvalidTrial, LateHarmError, Retry, TrialFailed, UnsupportedError
from straybit.chaos.faults.plan import Step
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.site import Site
from straybit.chaos.storm.coverage import describe_majority, unproven_rounds, untimed_rounds
from straybit.chaos.storm.plans import DrawnPlans, RoundPlan, repeat_plan
from straybit.chaos.storm.rounds import Rounds
from straybit.chaos.storm.source import QUICK_REPETITIONS, REPETITIONS, write_test
from straybit.chaos.storm.value import DEFAULT_SECONDS, Storm
from straybit.chaos.storm.verdicts import recovery_verdict
from straybit.chaos.trial import data_expectations
from straybit.chaos.trial.audit import MIN_CATCH_UP_S
from straybit.chaos.trial.budgets import budgets_with, to_seconds
from straybit.chaos.trial.failures import blaming_harm
from straybit.chaos.trial.outage_expectation import check_outage
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import Trials
from straybit.chaos.trial.workloads import StormLoad, Workloads
from straybit.environment import seed_of
from straybit.journal.storms import RoundVerdict, StormRecord, StormRound

MAX_LAST_ROUNDS = 3
"""How often the last round is tried, until it has a verdict."""


class StormTrial:
    """What `cluster.trial` returns for a `Storm`. The rounds run at the end of the `with` block.

    That raises TrialFailed at the first harm or late recovery, and InvalidTrial if most rounds
    prove nothing. A promise that is expected inside the block also stops the storm when it breaks.
    `record` has the `rounds` so far.
    """

    def __init__(
        self,
        storm: Storm,
        site: Site,
        *,
        trials: Trials,
        workloads: Workloads,
        new_trial: Callable[[Sequence[Step], str], Trial],
        options: str = "",
    ) -> None:
        self._storm = storm
        self._site = site
        self._trials = trials
        self._workloads = workloads
        self._options = options
        self._drawn = None if storm.plan else DrawnPlans(storm, site)
        self.record = _new_record(storm, trials, self._drawn)
        self._rounds = Rounds(self.record, site, trials=trials, new_trial=new_trial)
        self._plans: dict[int, RoundPlan] = {}
        self._unchecked: dict[Promise, dict[str, str]] = {}
        """For each expected promise, why some trials have no verdict on it, by their ids."""
        self._block = trials.with_blocks.track("trial", self._run_after_block())

    def __enter__(self) -> Self:
        if self.record.rounds:
            raise InvalidTrial("this trial has already run; create a new one for each `with` block")
        self._block.__enter__()
        return self

    def __exit__(
        self,
        error_type: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._block.__exit__(error_type, error, traceback)

    def __getattr__(self, name: str) -> NoReturn:
        if name.startswith("_") or not callable(getattr(Trial, name, None)):
            raise AttributeError(f"a storm has no attribute {name!r}")
        promises = [promise for promise in Promise if promise not in ISOLATION_LEVELS]
        methods = ", ".join(["expect_recovered", "expect_outage", *promises])
        raise UnsupportedError(f"a storm runs by itself, and has no {name}. It has {methods}")

    @contextmanager
    def _run_after_block(self) -> Iterator[None]:
        yield
        if self._trials.is_running:
            raise UnsupportedError("a storm cannot run inside another trial")
        record = self.record
        self._trials.late_harm.check(unless_recent=True)
        if self._drawn is not None:
            self._drawn.prepare()
        record.began = self._site.clock.now()
        self._trials.storms.append(record)
        self._trials.storm_watcher.storm_began(record)
        try:
            self._run_rounds()
        except KeyboardInterrupt:
            record.was_interrupted = True
            raise
        finally:
            self._trials.storm_watcher.storm_ended(record)
        self._require_coverage()

    def _run_rounds(self) -> None:
        record = self.record
        load = StormLoad(record.seconds or 0.0, random.Random(record.seed))
        with self._workloads.continuing(load):
            self._play(RoundPlan())
            # A longer wait for the first write of a round would hide a relapse.
            self._workloads.seed_timeout_s = max(record.budget_s, MIN_CATCH_UP_S)
            self._play_faults()
            load.is_last_round = True
            self._read_all_data()

    def _play_faults(self) -> None:
        record = self.record
        if self._drawn is None:
            plans, min_rounds = repeat_plan(self._storm.plan or ()), 1
        else:
            plans = self._drawn.draw(
                record.seed,
                counts_rounds=self._storm.rounds is not None,
                has_time_to_open=self._has_time_to_open,
            )
            min_rounds = len(self._drawn.named)
        if not self._storm.seconds:  # --straybit-storm must not shorten it
            min_rounds = max(min_rounds, self._storm.rounds or 0)

        for count, plan in enumerate(itertools.islice(plans, record.max_rounds), 1):
            self._play(plan)
            is_late = record.seconds is not None and self._rounds.elapsed_s() >= record.seconds
            if is_late and count >= min_rounds:
                return

    def _has_time_to_open(self) -> bool:
        """Return whether a storm has time for another of its initial kill-and-restart rounds.

        If the storm has other kinds of fault, those rounds may take at most half of its time.
        """
        record = self.record
        return len(record.kinds) == 1 or 2 * self._rounds.elapsed_s() < (record.seconds or 0.0)

    def _read_all_data(self) -> None:
        """End a storm with rounds that have no faults, until all data has been read back.

        One round may not be enough: it reads only a part of the data if much of that looks wrong at
        first, and later proves right.
        """
        failures = 0
        while failures < MAX_LAST_ROUNDS:
            if self._play(RoundPlan()).verdict is not RoundVerdict.PASSED:
                failures += 1
            elif not self._workloads.has_unread:
                return
        self._void(f"the last check of the data has no verdict: {self.record.rounds[-1].reason}")

    def _play(self, plan: RoundPlan) -> StormRound:
        try:
            round_ = self._rounds.play(plan, self._review)
        except LateHarmError as error:
            if not self._plans:
                raise
            self.record.left_out["the last check of the data"] = (
                "the cluster broke first, so more may be lost than was counted"
            )
            self._fail(max(self._plans), error.reason)
        self._plans[round_.number] = plan
        if round_.verdict is RoundVerdict.FAILED:
            with blaming_harm(self._rounds.history_of(round_.number)):
                self._fail(round_.number, round_.reason)
        return round_

    def _require_coverage(self) -> None:
        record = self.record
        if doubt := describe_majority(record, unproven_rounds(record), "prove nothing"):
            self._void(doubt)
        for kind in self._drawn.named if self._drawn else ():
            numbers = [number for number, plan in self._plans.items() if kind in plan.kinds]
            rounds = [record.rounds[number - 1] for number in numbers]
            if not any(round_.verdict is RoundVerdict.PASSED for round_ in rounds):
                reason = rounds[0].reason if rounds else "the storm was too short"
                self._void(f"no round with {kind.name} has a verdict: {reason}")
        for promise in self._unchecked:
            self._require_checked(promise)

    # -- expectations, for tests -------------------------------------------------------------------

    def expect_recovered(self, *, within_s: float | str | None = None) -> None:
        """Assert that the system recovered in time in each round of the storm.

        Probes must have measured the recovery time of most rounds.
        `within_s` can set a tighter limit than the storm's own.
        Raises TrialFailed, or InvalidTrial if the probes cannot tell.
        """
        record = self.record
        if not record.rounds:
            raise UnsupportedError("call expect_recovered after the `with` block")
        limit_s = record.budget_s
        if within_s is not None:
            limit_s = to_seconds(within_s) * self._trials.system.slow_motion
        doubts = unproven_rounds(record) | untimed_rounds(record)
        for round_ in record.rounds:
            if round_.verdict is RoundVerdict.FAILED:
                self._fail(round_.number, round_.reason)
            if round_.recovery and round_.recovery.at_most_s > limit_s:
                findings = TrialFindings(self._rounds.history_of(round_.number))
                verdict, doubts[round_.number] = recovery_verdict(findings, limit_s)
                if verdict is RoundVerdict.FAILED:
                    record.budget_s = limit_s
                    self._fail(round_.number, doubts[round_.number])
                if verdict is RoundVerdict.UNPROVEN:
                    self._rounds.require_solitude(round_.number, doubts[round_.number])
        if doubt := describe_majority(record, doubts, "have no timed recovery"):
            assert self._site.system is not None, "rounds have run on it"
            self._void(f"{doubt}\n{self._site.system.probe_advice}".strip())

    def expect_outage(self, *, at_most_s: float | str) -> None:
        """Assert that no round of the storm had a longer outage of writes than `at_most_s`.

        This is `Trial.expect_outage` for each round. Most rounds must have a verdict.
        """
        if not self.record.rounds:
            raise UnsupportedError("call expect_outage after the `with` block")
        limit_s = to_seconds(at_most_s) * self._trials.system.slow_motion
        doubts = unproven_rounds(self.record)
        for number in sorted(set(self._rounds.finished).difference(doubts)):
            try:
                check_outage(self._rounds.history_of(number), limit_s)
            except InvalidTrial as error:
                doubts[number] = error.reason
                if error.retry is Retry.SLOWER:
                    self._rounds.require_solitude(number, error.reason)
            except TrialFailed as failure:
                self._fail(number, str(failure), last_line=f"trial.expect_outage({at_most_s=})")
        if doubt := describe_majority(self.record, doubts, "have no measured outage"):
            self._void(doubt)

    def expect_fresh_reads(self) -> None:
        """Assert that no read missed an acknowledged write in any round of the storm.

        This is `Trial.expect_fresh_reads` for each round. Most rounds must have a verdict.
        """
        self._expect(Promise.FRESH_READS)

    def expect_fresh_listings(self) -> None:
        """Assert that no listing of keys missed an acknowledged write in any round of the storm.

        This is `Trial.expect_fresh_listings` for each round. Most rounds must have a verdict.
        """
        self._expect(Promise.FRESH_LISTINGS)

    def expect_linearizable(self) -> None:
        """Assert that reads and writes were linearizable in each round of the storm.

        This is `Trial.expect_linearizable` for each round. Most rounds must have a verdict.
        """
        self._expect(Promise.LINEARIZABILITY)

    def expect_no_duplicates(self) -> None:
        """Assert that no write was applied twice in any round of the storm.

        This is `Trial.expect_no_duplicates` for each round. Most rounds must have a verdict.
        """
        self._expect(Promise.NO_DUPLICATES)

    def expect_in_order(self) -> None:
        """Assert that brokers kept messages in order in each round of the storm.

        This is `Trial.expect_in_order` for each round. Most rounds must have a verdict.
        """
        self._expect(Promise.IN_ORDER)

    def expect_isolation(self, level: str | None = None) -> None:
        """Assert that transactions kept to an isolation level in each round of the storm.

        This is `Trial.expect_isolation` for each round. Most rounds must have a verdict.
        """
        self._expect(Promise.of_level(level))

    def _expect(self, promise: Promise) -> None:
        self._workloads.require(workload_for(promise))
        self._unchecked[promise] = {}
        for number in self._rounds.finished:
            if failure := self._check(promise, self._rounds.history_of(number)):
                self._fail(number, failure)
        self._require_checked(promise)

    def _review(self, history: TrialHistory) -> str:
        return "\n".join(
            filter(None, (self._check(promise, history) for promise in self._unchecked))
        )

    def _check(self, promise: Promise, history: TrialHistory) -> str:
        """Return how a storm round broke a promise such as fresh reads, or an empty string."""
        data_expectations.require_workload(history, promise)
        try:
            self.record.left_out.update(require_promise(promise, history))
        except InvalidTrial as error:
            self._unchecked[promise][history.id] = error.reason
        except TrialFailed as failure:
            return str(failure)
        return ""

    def _require_checked(self, promise: Promise) -> None:
        by_trial = self._unchecked[promise]
        doubts = unproven_rounds(self.record)
        for round_ in self.record.rounds:
            if round_.trial in by_trial:
                doubts[round_.number] = by_trial[round_.trial]
        if doubt := describe_majority(self.record, doubts, f"say nothing about {promise}"):
            self._void(f"{doubt}\nIn a storm, hold_s makes the faults longer.")

    def _void(self, reason: str) -> NoReturn:
        raise InvalidTrial(reason, retry=self._rounds.retry)

    def _fail(self, number: int, reason: str, *, last_line: str = "") -> NoReturn:
        record = self.record
        round_ = record.rounds[number - 1] = msgspec.structs.replace(
            record.rounds[number - 1], verdict=RoundVerdict.FAILED, reason=reason
        )
        lines = [f"Round {number} of the storm failed: {reason}", f"That round had {round_.plan}."]
        appendix = ""
        if source := self._plans[number].source:
            repetitions = QUICK_REPETITIONS if round_.is_quick else REPETITIONS
            record.failing_test = write_test(
                source,
                number,
                budget_s=record.budget_s / self._trials.system.slow_motion,
                expectations=[promise.call for promise in self._unchecked],
                options=self._options,
                repetitions=repetitions,
            )
            if last_line:
                record.failing_test += f"    {last_line}\n"
            introduction = f"Timing varies, so this test repeats it up to {repetitions} times:"
            appendix = f"{introduction}\n\n{record.failing_test.rstrip()}"
            lines.append(appendix)
        elif number > 1 and not round_.kinds:
            lines.append("Times count from its start. Any earlier round may be the cause.")
        failure = TrialFailed("\n".join(lines))
        failure.appendix = appendix
        raise failure from None


def _new_record(storm: Storm, trials: Trials, drawn: DrawnPlans | None) -> StormRecord:
    slow_motion = trials.system.slow_motion
    budget_s = storm.recover_within_s or budgets_with(trials.budgets or {})["recovered"]
    record = StormRecord(
        seed=seed_of(trials.system.backend),
        budget_s=to_seconds(budget_s) * slow_motion,
        max_rounds=storm.rounds,
    )
    if storm.seconds or not storm.rounds:
        record.seconds = to_seconds(storm.seconds or DEFAULT_SECONDS) * slow_motion
    if drawn is not None:
        record.nodes = tuple(drawn.nodes)
        record.kinds = tuple(dict.fromkeys(kind.name for kind in drawn.victims))
        record.left_out = drawn.left_out
        if trials.min_storm_s > (record.seconds or 0):
            record.seconds, record.max_rounds = trials.min_storm_s, None
    return record
