"""Plan the faults for a recorded test, and pass them through the experiment loop."""

from __future__ import annotations

import math
import time
from collections.abc import Iterator, Sequence
from itertools import accumulate

from straybit.apps.disrupt.announcer import VerdictAnnouncer
from straybit.apps.disrupt.baseline import (
    HOLDS_BLOCK_STATE,
    DisruptBaseline,
    no_messages,
)
from straybit.apps.disrupt.choice import choose
from straybit.apps.disrupt.errors import DisruptError
from straybit.apps.disrupt.faults import LATE_S, MAX_REPEATS, CallFault
from straybit.apps.disrupt.judge import DisruptionJudge, FaultResult
from straybit.apps.disrupt.kills import memory_keepers, refused_kills
from straybit.apps.disrupt.link_driver import LinkDriver
from straybit.apps.disrupt.link_plan import plan_link_faults
from straybit.apps.disrupt.model import PlannedFault, Turn
from straybit.apps.disrupt.options import DisruptOptions
from straybit.apps.disrupt.planner import describe_gaps, plan_faults
from straybit.apps.disrupt.recorder import DisruptRecorder
from straybit.apps.disrupt.results import describe_plan
from straybit.apps.disrupt.runs import ApplicationRuns
from straybit.apps.disrupt.short_plan import find_stand_ins
from straybit.apps.disrupt.sites import all_sites_in
from straybit.apps.disrupt.text import describe_call
from straybit.engine.experiment.command import SLOWDOWN_FACTOR
from straybit.engine.experiment.loop import run_attempts, run_experiment
from straybit.engine.experiment.model import Probe
from straybit.engine.experiment.progress import RunProgress
from straybit.targets.compose.network.traffic import TEST

RUNS_PER_FAULT = 3
MIN_DONE_FOR_ESTIMATE = 5
"""Number of disruptions after which the remaining time is shown. One finding can take a minute."""


def explore(
    runs: ApplicationRuns,
    baseline: DisruptBaseline,
    options: DisruptOptions,
    recorder: DisruptRecorder,
    progress: RunProgress,
    *,
    time_s: float | None,
) -> None:
    """Try the planned faults. Only the first may begin after `time_s`. Raises DisruptError."""
    history = baseline.usual.history
    chosen = _plan(runs, baseline, options, recorder)
    progress.say(announce_plan(chosen, baseline.max_took_s + baseline.settle_s, time_s))
    runs.network.late_s = baseline.late_s
    runs.runner.limit_s = SLOWDOWN_FACTOR * baseline.max_took_s + LATE_S + options.patience_s

    announcer = VerdictAnnouncer(chosen, history, recorder, progress.say)

    def probes(results: Sequence[FaultResult]) -> Iterator[Probe[Turn]]:
        began = time.monotonic()
        for done, planned in enumerate(chosen):
            elapsed_s = time.monotonic() - began
            is_over = time_s is not None and elapsed_s >= time_s
            if is_over and any(result.ruling for result in results):
                return
            progress.show(describe_progress(done, len(chosen), elapsed_s, time_s))
            yield Probe(TEST, Turn(planned))

    def accept(result: FaultResult) -> None:
        announcer.update(result)
        if result.breakdown:
            line = describe_call(describe_plan(result.planned))
            raise DisruptError(
                f"The application did not come back after {line}, even after restarts: "
                f"{result.breakdown}. Add a `reset` that repairs it."
            )

    driver = LinkDriver(runs, baseline, options)
    judge = DisruptionJudge(
        baseline.usual,
        settle_s=baseline.settle_s,
        accumulates=baseline.accumulates,
        patience_s=options.patience_s,
        on_review=announcer.update,
    )
    is_complete = False
    try:
        run_experiment(driver, probes, judge, on_result=accept)
        progress.show("Waiting for late work")
        run_attempts(driver, judge.await_suspects())
        recorder.finish()
        is_complete = True
    finally:
        announcer.conclude(recorder.conclude(history, is_complete=is_complete))
    others = "" if runs.session.services is None else ", plus the runs for attaching and detaching"
    progress.say(f"The test ran {runs.count} times{others}.")


def _plan(
    runs: ApplicationRuns,
    baseline: DisruptBaseline,
    options: DisruptOptions,
    recorder: DisruptRecorder,
) -> list[PlannedFault]:
    """Record the plan, and return the faults to try."""
    services = runs.session.services
    history = baseline.usual.history
    background = baseline.observer.background
    writing_reads = baseline.observer.layout.writing_reads
    plan = plan_faults(
        baseline.calls,
        has_containers=services is not None,
        seed=options.seed,
        writing_reads=writing_reads,
    )
    if not plan:
        raise no_messages("No readable message is sent in every run.", baseline.unread)
    all_calls = [all_sites_in(messages, background) for messages in baseline.messages]
    if not options.control:
        plan |= plan_link_faults(all_calls, resends=options.resends)
    earlier = () if recorder.baseline is None else recorder.baseline.disruptions
    choice = choose(
        list(plan),
        find_stand_ins(
            plan,
            baseline.calls[-1],
            is_command_judged=history.is_command_judged,
            has_only_cursors=baseline.usual.has_only_cursors,
        ),
        options,
        unplanned=[one for one in plan_faults(all_calls, has_containers=False) if one not in plan],
        baseline_ids={disruption.id for disruption in earlier},
    )

    gaps = list(describe_gaps(baseline.calls, background, writing_reads))
    if runs.holds_block_state:
        gaps.append(HOLDS_BLOCK_STATE)
    refused: dict[PlannedFault, str] = {}
    if services is not None:
        victims = {planned: plan[planned].victim for planned in choice.chosen if planned in plan}
        refused = refused_kills(victims, services, memory_keepers(services, history))
        choice.leave_out(refused)
        for link in services.proxies.unproxied_links():
            gaps.append(f"Not tried, because it has no proxy: {link.caller} -> {link.callee}.")
    assert runs.state is not None
    recorder.exclusion_for = runs.state.exclusion_for
    recorder.printed_stores = runs.state.commands
    recorder.begin(choice, gaps, baseline.unread, history.unread)
    if refused and not choice.chosen and options.shard is None:
        raise DisruptError(f"Nothing was tried, because {next(iter(refused.values()))}.")
    return choice.chosen


def announce_plan(chosen: Sequence[PlannedFault], run_s: float, time_s: float | None) -> str:
    """Return a line that says how long the disruptions take, if a run takes `run_s`."""
    ends_s = list(accumulate(_estimate_s(planned.fault, run_s) for planned in chosen))
    total_s = max(ends_s, default=0.0)
    noun = "disruption" if len(chosen) == 1 else "disruptions"
    minutes = math.ceil(total_s / 60)
    text = f"Trying {len(chosen)} {noun}. That takes about {minutes} min, and longer with findings."
    if time_s is not None and time_s < total_s:
        begun = 1 + sum(end_s < time_s for end_s in ends_s)
        text += f" About {begun} of them fit into the time limit."
    return text


def _estimate_s(fault: CallFault, run_s: float) -> float:
    if fault is CallFault.REPEATED:
        return MAX_REPEATS * run_s
    return RUNS_PER_FAULT * run_s + fault.spec.duration_s + fault.spec.wait_s


def describe_progress(done: int, count: int, elapsed_s: float, time_s: float | None) -> str:
    """Return which disruption is next, and how long the rest takes at the pace so far."""
    text = f"Trying {done + 1} of {count}"
    if done < MIN_DONE_FOR_ESTIMATE:
        return text
    left_s = (count - done) * elapsed_s / done
    if time_s is not None:
        left_s = min(left_s, time_s - elapsed_s)
    return f"{text}, about {max(1, round(left_s / 60))} min left"
