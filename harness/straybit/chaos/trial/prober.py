"""Probe a system until a fault shows, or until it has recovered. The history gets every result."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial

from straybit.chaos.checkers.damage import excused_span
from straybit.chaos.checkers.dependents import excused_exits, own_budget_since
from straybit.chaos.checkers.full_copies import has_unread_copy
from straybit.chaos.checkers.symptoms import active_unnoticed, has_shared_symptom
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import (
    AUDIT_PROBE,
    WRITE_PROBE,
    ProbeResult,
    ProbeRound,
)
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.steady import EVERY_S, NotSteadyError, await_steady
from straybit.chaos.trial.audit import audit_data, read_back_objects
from straybit.chaos.trial.budgets import wait_for
from straybit.chaos.trial.dead_nodes import DeadNodeWatch
from straybit.chaos.trial.deadline import Deadline
from straybit.chaos.trial.full_copies import await_receipts
from straybit.chaos.trial.gone_topics import is_only_topic_missing
from straybit.chaos.trial.observer import Observer
from straybit.chaos.trial.probe_choice import ProbeChoice, basic_probes
from straybit.chaos.trial.workload_probes import (
    find_lag,
    has_lost_writes,
)
from straybit.waiting import waiting_for

PROBLEM_TIMEOUT_S = 10.0
"""How long to wait for a fault to cause a visible problem, unless the budget is longer.

Gossip notices a silent peer only after several heartbeats.
"""
OVERDUE_S = 0.001
"""How long after the end of a budget an extra probe runs, to prove that it was missed."""
OVERRUN_FACTOR = 2
"""How many times its budget a trial waits for a recovery.

A failure can then say how long the recovery really took.
"""


class Prober:
    """Runs health probes repeatedly, until one notices a fault or the system has recovered.

    For a recovery, the `extra` probes must pass, too.
    The wait for a recovery ends early if `is_hopeless` returns true after a failed round of probes.
    """

    def __init__(
        self,
        observer: Observer,
        extra: Sequence[HealthProbe] = (),
        *,
        is_hopeless: Callable[[], bool] = lambda: False,
    ) -> None:
        self._is_hopeless = is_hopeless
        self._observer = observer
        self._history = observer.history
        self._subject = observer.subject
        self._clock = observer.subject.clock
        self._every_s = EVERY_S * observer.subject.traits.slow_motion
        self._extra = extra
        self._has_looked_for_loss = False
        self._dead_nodes = DeadNodeWatch(observer)
        self._choice = ProbeChoice(observer)

    # -- during a fault ----------------------------------------------------------------------------

    @property
    def symptom_timeout_s(self) -> float:
        """How many seconds to wait until a probe notices a fault."""
        timeout_s = PROBLEM_TIMEOUT_S * self._subject.traits.slow_motion
        return max(timeout_s, self._history.budgets["recovered"])

    def look_for_symptom(self) -> tuple[str, ...]:
        """Run one round of the probes that can notice a fault, and return its problems."""
        reads_all = len(self._history.periods) > 1 and not self._history.is_repair
        return self._run_round(self._choice.for_symptoms(), reads_all=reads_all)

    def await_symptom(self) -> str:
        """Wait until a fault shows, and return its first symptom; "" if there is none in time."""
        with waiting_for("the fault to show", self.symptom_timeout_s):
            is_broken = self._clock.wait_until(
                lambda: bool(self.look_for_symptom()), self.symptom_timeout_s, every_s=self._every_s
            )
        return self._history.probes[-1].problems[0] if is_broken else ""

    def await_each_symptom(self) -> None:
        """Wait until probes have noticed each active fault of the trial that causes an outage."""

        def have_all_shown() -> bool:
            self.look_for_symptom()
            outages = active_unnoticed(self._history, self._history.faults)
            return all(has_shared_symptom(self._history, outage) for outage in outages)

        with waiting_for("the fault to show", self.symptom_timeout_s):
            self._clock.wait_until(have_all_shown, self.symptom_timeout_s, every_s=self._every_s)

    def await_dependents(self, within_s: float) -> None:
        """Probe the callers during the faults, until they work steadily or the time is up."""
        probes = self._choice.for_dependents(since=self._clock.now())
        deadline = self._observer.deadline(within_s)

        def should_give_up() -> bool:
            last = self._history.probes[-1]
            is_dead = last.results[-1].dependent in self._subject.system.find_dead(-math.inf)
            return is_dead or deadline.has_passed(last.began)

        with suppress(NotSteadyError), waiting_for("the application to follow", within_s):
            await_steady(
                partial(self._run_round, probes),
                self._clock,
                budget_s=math.inf,
                probes=self._subject.steady_rounds,
                every_s=self._every_s,
                give_up=should_give_up,
            )

    # -- between two faults ------------------------------------------------------------------------

    def await_return(self) -> None:
        """Wait until a node works again between two faults, as one good round of probes shows.

        The node may still be catching up with the data by then.
        """

        def is_back() -> bool:
            probes = self._choice.for_interlude()
            problems = self._run_round(probes, stage=TrialStage.INTERLUDE)
            return not problems or self.has_reached_limit() or self._dead_nodes.is_wait_in_vain()

        timeout_s = OVERRUN_FACTOR * self._history.budgets["recovered"]
        with waiting_for("the node to return", timeout_s):
            self._clock.wait_until(is_back, timeout_s, every_s=self._every_s)

    def check_caught_up(self, since: float, *, only: HealthProbe | None) -> tuple[str, ...]:
        """Probe whether the nodes work and have caught up after a fault, and return any problems.

        They must have all writes from before the time `since`.
        With `only`, run that one probe instead.
        """
        probes = [only] if only else self._choice.for_interlude()
        problems = self._run_round(probes, stage=TrialStage.INTERLUDE)
        return problems if problems or only else self._check_lag(since)

    def _check_lag(self, since: float) -> tuple[str, ...]:
        if self._observer.workloads is None:
            return ()
        audit = HealthProbe(AUDIT_PROBE, partial(find_lag, self._observer, since))
        return self._run_round([audit], stage=TrialStage.INTERLUDE)

    def check_interlude(self) -> None:
        """Between a trial's faults, probe the system once if it has not recovered from them yet."""
        history = self._history
        ends = [period.ended for period in history.periods if period.is_disruptive]
        if not ends or None in ends:
            return
        since = max(end or 0.0 for end in ends)
        rounds = [one for one in history.rounds(TrialStage.INTERLUDE) if one.began >= since]
        good = list(itertools.takewhile(lambda one: not one.problems, reversed(rounds)))
        if len(good) >= self._subject.steady_rounds:
            return
        # As at the end of a trial, the data is read once the probes pass, until it is complete.
        is_catching_up = not good and bool(rounds) and rounds[-1].is_audit
        if not is_catching_up:
            probes = self._choice.for_interlude()
            if self._run_round(probes, stage=TrialStage.INTERLUDE) or good:
                return
        self._check_lag(since)

    # -- after it ----------------------------------------------------------------------------------

    def await_recovery(self, within_s: float | None = None) -> None:
        """Wait until the system has recovered from a trial's faults, and read back all data.

        Probes run until it is steady and undamaged, or until the time is up.
        `within_s` counts from the start of the recovery; the default depends on the budget.
        A busy machine also gets the time that it has lost.
        """
        self._observer.stage = TrialStage.RECOVERY
        self._observer.fetch_side_faults()
        start = self._history.recovery
        assert start is not None, "the faults have been removed"
        if within_s is None:
            budget_s = self._history.budgets[start.budget]
            timeout_s = self._default_timeout_s() if self._subject.traits.time_scale else 0.0
            since = self._clock.now()
            if self._history.has_restore:  # the replicas can only begin to catch up now
                budget_s += start.ended - start.began
        else:
            budget_s = timeout_s = within_s
            since = start.began
        probing = self._observer.deadline(timeout_s * self._subject.traits.time_scale, since=since)
        with waiting_for("the services to recover", timeout_s):
            self._await_steady(probing, budget_s=budget_s, since=start.began)
        with waiting_for("every node to show all data", budget_s):
            audit_data(self._observer, since=start.began, budget_s=budget_s, probing=probing)
            if self._history.full_copies:
                await_receipts(self._observer)
            if has_unread_copy(self._history):
                audit_data(self._observer, since=start.began, budget_s=budget_s, probing=probing)

    def read_back(self, within_s: float | None = None) -> None:
        """Read back the S3 objects that straybit and the test have uploaded during a trial.

        `within_s` is as for `await_recovery`.
        """
        start = self._history.recovery
        assert start is not None, "the faults have been removed"
        budget_s = self._history.budgets[start.budget] if within_s is None else within_s
        with waiting_for("all objects to be read back", budget_s):
            read_back_objects(self._observer, since=start.began, budget_s=budget_s)

    def _await_steady(self, deadline: Deadline, *, budget_s: float, since: float) -> None:
        time_scale = self._subject.traits.time_scale

        def check() -> tuple[str, ...]:
            self._history.dead = self._history.without_topic = ()
            problems = self.check_recovered()
            self._limit_workload(self._history.probes[-1])
            return problems

        with suppress(NotSteadyError):  # the history has its problems
            await_steady(
                check,
                self._clock,
                budget_s=math.inf,
                probes=self._subject.steady_rounds,
                every_s=self._every_s,
                for_s=self._subject.system.steady_s * time_scale,
                also_at=since + budget_s + OVERDUE_S,
                give_up=partial(self._should_give_up, deadline, budget_s, since),
            )
        self._observer.fetch_hindrances()
        if self._history.probes[-1].results[-1].name != self._choice.state.name:
            self._observer.read_state()

    def _limit_workload(self, latest: ProbeRound) -> None:
        """Pause the workload if straybit's model of S3 takes too long to confirm its recovery.

        The workload goes on only for as long as a series of good probes should take.
        On an overloaded machine, the probes take longer, and more writes would slow them further.
        """
        workloads = self._observer.workloads
        if workloads is None or not self._subject.traits.collapses_under_load:
            return
        if latest.problems:
            workloads.rests_from = math.inf
        elif workloads.rests_from == math.inf:
            workloads.rests_from = latest.began + self._subject.steady_rounds * self._every_s

    def check_recovered(self) -> tuple[str, ...]:
        """Run each probe of the system's recovery once, and return the problems found."""
        probes = self._choice.for_recovery(self._extra)
        return self._run_round(probes, always_state=self._counts_passing_damage())

    def check_health(self) -> tuple[str, ...]:
        """Probe the health of the nodes once, without comparing data, and return the problems."""
        return self._run_round(basic_probes(self._subject.system))

    def _counts_passing_damage(self) -> bool:
        """Return whether a wrong value seen now counts as damage, even if it is later corrected.

        If not, only the system's final data matters,
        and reading it now would just delay the probes.
        """
        excused_from, excused_until = excused_span(self._history)
        return not excused_from <= self._clock.now() < excused_until

    def _default_timeout_s(self) -> float:
        history = self._history
        assert history.recovery is not None, "the faults have been removed"
        budget = history.recovery.budget
        if not self._counts_passing_damage():
            return OVERRUN_FACTOR * wait_for(history.budgets, budget, history.traits.slow_motion)
        if self._observer.read_state().wrong:  # the outcome is known
            return history.budgets[budget]
        return OVERRUN_FACTOR * self._subject.timeout_s(history.budgets, budget)

    def has_reached_limit(self) -> bool:
        """Return whether a container has hit a resource limit, which leaves no verdict.

        Further waiting is then pointless.
        """
        history = self._history
        return not history.is_repair and bool(self._subject.system.limits_reached(history.start))

    def _should_give_up(self, deadline: Deadline, budget_s: float, since: float) -> bool:
        """Return whether to stop waiting for the recovery after a failed round of probes."""
        history = self._history
        if history.halt or self._is_hopeless():
            return True
        if self.has_reached_limit() or self._dead_nodes.is_wait_in_vain():
            return True
        wrong = history.last_state(TrialStage.RECOVERY).wrong
        is_everywhere = wrong and {damage.service for damage in wrong} == set(history.compared)
        if is_everywhere and self._subject.system.is_beyond_recovery():
            return True
        self._observer.fetch_exits()
        excused = excused_exits(history)
        has_crashed = any(not (exit.host or exit.service in excused) for exit in history.exits)
        round_began = history.probes[-1].results[0].began
        if has_crashed or (wrong and self._counts_passing_damage()):
            return deadline.is_due(round_began)
        if (own_since := own_budget_since(history)) is not None:  # without an overrun
            own_deadline = self._observer.deadline(budget_s, since=own_since)
            return own_deadline.has_passed(round_began) or deadline.has_passed(round_began)
        return deadline.has_passed(round_began) or self._is_loss_final(budget_s, since)

    def _is_loss_final(self, budget_s: float, since: float) -> bool:
        """Return whether data is lost for good, so that the wait for a recovery can end.

        Healthy nodes get one recovery budget to return their data, unless they report it as gone.
        """
        latest = self._history.probes[-1]
        only_refuses_writes = all(one.name == WRITE_PROBE for one in latest.results if one.problems)
        if self._has_looked_for_loss or not only_refuses_writes:
            return False
        choose_probes = partial(self._choice.for_recovery, self._extra)
        if is_only_topic_missing(self._observer, choose_probes, since=since):
            return True
        if not self._observer.deadline(budget_s, since=since).has_passed(latest.began):
            return False
        self._has_looked_for_loss = True
        return has_lost_writes(self._observer, before=since)

    # -- one round ---------------------------------------------------------------------------------

    def _run_round(
        self,
        probes: Iterable[HealthProbe],
        *,
        always_state: bool = False,
        reads_all: bool = False,
        stage: TrialStage | None = None,
    ) -> tuple[str, ...]:
        """Run probes in order until one fails, record the results, and return the problems.

        With `always_state`, the probe that looks for wrong data runs even after a failure.
        With `reads_all`, so does every probe that only reads.
        """
        results: list[ProbeResult] = []
        state = self._choice.state
        for probe in probes:
            is_wanted = not probe.overwrites if reads_all else always_state and probe is state
            if not is_wanted and any(result.failures for result in results):
                continue
            began = self._clock.now()
            failures = tuple(probe.run())
            ended = self._clock.now()
            results.append(ProbeResult(probe.name, began, ended, failures, probe.dependent))
        round_ = ProbeRound(stage or self._observer.stage, tuple(results))
        self._history.probes.append(round_)
        self._observer.fetch_probe_requests()
        return round_.problems
