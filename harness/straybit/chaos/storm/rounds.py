"""Run the rounds of a storm, each as an ordinary trial."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import msgspec

from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.checkers.table import describe_harm
from straybit.chaos.checkers.timeliness import judge_recovery
from straybit.chaos.checkers.validity import choose_retry, host_problems
from straybit.chaos.errors import InvalidTrial, LateHarmError, Retry, TargetError
from straybit.chaos.faults.plan import Step, bind
from straybit.chaos.history.packing import pack, unpack
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.site import Site
from straybit.chaos.steady import PROBES
from straybit.chaos.storm.plans import RoundPlan
from straybit.chaos.storm.source import describe_plan
from straybit.chaos.storm.verdicts import find_gaps, judge_round
from straybit.chaos.trial.deadline import Deadline, load_of
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import Trials
from straybit.journal.storms import RoundVerdict, StormRecord, StormRound
from straybit.quoting import gate

CALM_S = 1.0
"""How long the workload runs in a round without a fault."""
UNTIMED_S = 3.0
"""How long the faults of a test's own plan last, if it has no times."""
QUICK_PROBES = 2
"""How many good probes in a row end the recovery from a quick kill.

A few are enough, since the next round soon shows a relapse.
"""
FIRST_PAUSE_S = 2.0
"""The pause after a round that could not begin. It doubles each time."""


class Rounds:
    """Runs the rounds of a storm, and adds the result of each to the storm's record.

    `new_trial` creates the trial for a round from its planned faults and its title.
    """

    def __init__(
        self,
        record: StormRecord,
        site: Site,
        *,
        trials: Trials,
        new_trial: Callable[[Sequence[Step], str], Trial],
    ) -> None:
        self._histories: dict[int, TrialHistory] = {}
        self._packed_logs: dict[int, bytes] = {}
        self.retry = Retry.NEVER
        """Whether running in slow motion could give a verdict to the rounds that have none."""
        self._record = record
        self._site = site
        self._trials = trials
        self._new_trial = new_trial
        self._exit_count: int | None = None

    @property
    def finished(self) -> list[int]:
        """The numbers of the storm's rounds that have run to their end."""
        return list(self._histories)

    def history_of(self, number: int) -> TrialHistory:
        """Return the history of a finished storm round, with its request log decompressed."""
        history = self._histories[number]
        if number not in self._packed_logs:
            return history
        return msgspec.structs.replace(history, log=unpack(self._packed_logs[number]))

    def _pack_last_log(self) -> None:
        """Compress the request log of the storm's latest round, to save memory.

        The test keeps each trial, and the logs of a long storm would fill the memory.
        """
        number = max(self._histories, default=None)
        if number is not None and number not in self._packed_logs:
            self._packed_logs[number] = pack(self._histories[number].log)
            self._histories[number].log = []

    def play(self, plan: RoundPlan, review: Callable[[TrialHistory], str]) -> StormRound:
        """Run one round of a storm, and return its record.

        `review` gets the round's history, and returns how it fails the test's expectations, if it
        does.

        Raises LateHarmError if the system has broken since the previous round, and InvalidTrial if
        the storm cannot go on.
        """
        self._pack_last_log()
        clock = self._site.clock
        began = clock.now()
        had_faults = any(one.faults for one in self._record.rounds)
        pause_s = FIRST_PAUSE_S
        with self._trials.system.backend.watch_host() as host:
            deadline = Deadline.under(host, clock, self._record.budget_s)
            while (round_ := self._attempt(plan, review)).number not in self._histories:
                load = host.excuse or host.overload
                if not had_faults or self._has_other_cause(began, load=load):
                    raise InvalidTrial(
                        f"round {round_.number} could not begin: {round_.reason}",
                        retry=Retry.SLOWER if load_of(host).was_busy else Retry.NEVER,
                    )
                if deadline.has_passed():
                    raise LateHarmError(
                        "the cluster broke after it had recovered, "
                        f"for more than {self._record.budget_s:g} s: {round_.reason}"
                    )
                clock.pause(pause_s)
                pause_s *= 2
        return round_

    def _has_other_cause(self, since: float, *, load: str) -> bool:
        """Return whether something other than a defect may explain why a storm cannot continue.

        That is a resource limit that was reached, or a problem of the test machine.
        """
        system = self._site.system
        assert system is not None, "rounds have run on it"
        last = self._histories[max(self._histories)]
        return bool(
            (load and last.traits.collapses_under_load)
            or host_problems(last)
            or system.limits_reached(since)
            or any(exit.host for exit in system.backend.exits()[self._exit_count :])
            or any(store.quota.times_full for store in self._site.stores())
        )

    def _attempt(self, plan: RoundPlan, review: Callable[[TrialHistory], str]) -> StormRound:
        record = self._record
        number = len(record.rounds) + 1
        steps = plan.steps
        title = gate.mask(describe_plan(steps))
        if plan.failover:
            title += ", or until a failover"
        kinds = self._kinds_by_name(steps)
        trial = self._new_trial(steps, f"round {number}: {title}")
        trial.budgets["recovered"] = record.budget_s
        round_ = StormRound(
            number=number,
            plan=title,
            is_quick=plan.is_quick,
            kinds=tuple(dict.fromkeys(kinds.values())),
            verdict=RoundVerdict.UNPROVEN,
            trial=trial.id,
            at_s=self.elapsed_s(),
        )
        self._trials.storm_watcher.round_began(record, title)
        try:
            trial.play_round(
                watch_s=_time_to_watch(plan),
                steady_rounds=QUICK_PROBES if plan.is_quick else PROBES,
                may_end=lambda: plan.failover is not None and plan.failover.has_happened(),
            )
        except InvalidTrial as error:
            was_unready = trial.history.unsteady or isinstance(error, TargetError)
            if trial.history.faults or not was_unready:
                raise
            reason = next(iter(trial.history.unsteady), error.explanation)
            return self._add(msgspec.structs.replace(round_, kinds=(), reason=reason), trial)

        self._require_no_exit_before(trial.history)
        self._histories[number] = trial.history
        findings = TrialFindings(trial.history)
        record.left_out.update(find_gaps(findings))
        round_ = judge_round(round_, findings, kinds=kinds, zero=record.began)
        if round_.verdict is not RoundVerdict.FAILED and (failure := review(trial.history)):
            round_ = msgspec.structs.replace(round_, verdict=RoundVerdict.FAILED, reason=failure)
        round_ = self._add(round_, trial)
        if round_.verdict is RoundVerdict.UNPROVEN:
            self._require_unharmed(round_, findings)
        return round_

    def elapsed_s(self) -> float:
        """Return the time since the start of the storm."""
        return round(self._site.clock.now() - self._record.began, 3)

    def _kinds_by_name(self, steps: Sequence[Step]) -> dict[str, str]:
        return {fault.name: fault.kind for step in steps for fault in bind(step.fault, self._site)}

    def _add(self, round_: StormRound, trial: Trial) -> StormRound:
        round_ = msgspec.structs.replace(round_, took_s=round(self.elapsed_s() - round_.at_s, 3))
        self._record.rounds.append(round_)
        self._trials.storm_watcher.round_ended(self._record, trial)
        return round_

    def _require_no_exit_before(self, history: TrialHistory) -> None:
        """Raise LateHarmError if a service has crashed between two rounds of a storm.

        A restart policy can hide such a crash from both rounds.
        """
        exits = self._trials.system.backend.exits()
        new = () if self._exit_count is None else exits[self._exit_count :]
        for exit in new:
            if exit.t < history.start and exit not in history.exits and not exit.host:
                raise LateHarmError(f"{exit.service} exited after the recovery")
        self._exit_count = sum(exit.t < history.start or exit in history.exits for exit in exits)

    def _require_unharmed(self, round_: StormRound, findings: TrialFindings) -> None:
        """Raise InvalidTrial if a storm round without a verdict must end the whole storm.

        That is so in three cases:

        - The round saw harm. The machine may have caused it, but later rounds cannot undo that.
        - A node refused a damaged file.
        - Parallel tests caused a delay.
        """
        if choose_retry(findings) is Retry.SLOWER:
            self.retry = Retry.SLOWER
        if any(rot.refusal for rot in findings.rots):
            raise InvalidTrial(
                f"in round {round_.number}, a node has rightly refused a damaged file, "
                f"so the storm cannot go on: {round_.reason}\nGive BitRot a trial of its own."
            )
        if harm := next(describe_harm(findings), ""):
            raise InvalidTrial(
                f"{round_.reason}\nThat may have caused this, in round {round_.number} "
                f"of the storm: {harm}",
                retry=self.retry,
            )
        if judge_recovery(findings).excuse:
            self.require_solitude(round_.number, round_.reason)

    def require_solitude(self, number: int, doubt: str) -> None:
        """Raise InvalidTrial if parallel tests may be why a storm round missed a time limit.

        Their load can explain any delay, so the rounds that passed must not outweigh this one.
        """
        if self._histories[number].load.crowding:
            raise InvalidTrial(f"round {number} of the storm: {doubt}", retry=Retry.SLOWER)


def _time_to_watch(plan: RoundPlan) -> float:
    if not plan.steps:
        return CALM_S
    is_timed = any(step.at_s or step.for_s for step in plan.steps)
    return 0 if is_timed else UNTIMED_S
