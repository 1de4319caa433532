"""Apply each fault to each kind of call that a test causes, and see what becomes of the order.

`baseline.py` records what an order does. The experiment loop then connects `planner.py`,
`judge.py`, which asks for runs and weighs them, and `driver.py`, which runs the test.
`recorder.py` writes the results to the journal, from which `files.py` makes the reports.
"""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterator, Sequence

from straybit.disrupt.baseline import IDLE_S, QUIET_S, OrderRecorder, UsualOrder, no_messages
from straybit.disrupt.driver import DisruptDriver
from straybit.disrupt.errors import DisruptError, NoStateError
from straybit.disrupt.faults import LATE_S
from straybit.disrupt.judge import DisruptionJudge, FaultResult
from straybit.disrupt.kills import refused_kills
from straybit.disrupt.model import PlannedFault, Turn
from straybit.disrupt.options import DisruptOptions
from straybit.disrupt.planner import describe_gaps, plan_faults
from straybit.disrupt.proposal import propose_state
from straybit.disrupt.recorder import DisruptRecorder
from straybit.disrupt.recovery import STEADY_RUNS
from straybit.disrupt.results import describe_plan
from straybit.disrupt.text import describe_call
from straybit.experiment.command import SLOWDOWN_FACTOR
from straybit.experiment.loop import ExperimentLimits, run_experiment
from straybit.experiment.model import Probe
from straybit.experiment.progress import RunProgress
from straybit.targets.compose.traffic import TEST

MIN_DONE_FOR_ESTIMATE = 5
"""Number of disruptions after which the remaining time is shown. One finding can take a minute."""


def record_order(
    driver: DisruptDriver, options: DisruptOptions, say: Callable[[str], None]
) -> UsualOrder:
    """Run the test without a fault. Raises FailingTestError and DisruptError."""
    # Without containers, only the command's own links are seen, and they end with it.
    idle_s = 0.0 if driver.services is None else IDLE_S
    recorder = OrderRecorder(driver, say, idle_s=idle_s, quiet_s=options.wait_s or QUIET_S)
    if not driver.stores.hints.state:
        run = recorder.first_run()
        raise NoStateError(propose_state([*recorder.logins, *run.messages]))
    return recorder.record()


def explore(
    driver: DisruptDriver,
    usual: UsualOrder,
    options: DisruptOptions,
    recorder: DisruptRecorder,
    progress: RunProgress,
    *,
    time_s: float | None,
) -> None:
    """Try the planned faults. None begins after `time_s`. Raises DisruptError."""
    services = driver.services
    plan = plan_faults(
        usual,
        has_containers=services is not None,
        state_commands=" ".join(driver.stores.hints.state.values()),
        seed=options.seed,
    )
    if not plan:
        raise no_messages("No message is sent in every run.", usual.unread)
    wanted = _choose(plan, options)
    refused = {} if services is None else refused_kills(wanted, services)
    chosen = [planned for planned in wanted if planned not in refused]
    unproxied = [] if services is None else services.proxies.unproxied_links()
    gaps = [
        f"Not tried, because it has no proxy: {one.caller} -> {one.callee}." for one in unproxied
    ]
    recorder.begin(plan, chosen, [*describe_gaps(usual), *gaps], usual.unread)
    recorder.leave_out(refused)
    if not chosen:
        raise DisruptError(f"Nothing was tried, because {refused[wanted[0]]}.")

    progress.say(_announce(len(chosen), usual, options.budget_s, time_s))
    driver.network.late_s = usual.settle_s
    driver.runner.limit_s = SLOWDOWN_FACTOR * usual.max_took_s + LATE_S + options.patience_s

    def probes(_: Sequence[FaultResult]) -> Iterator[Probe[Turn]]:
        began = time.monotonic()
        for done, planned in enumerate(chosen):
            progress.show(describe_progress(done, len(chosen), time.monotonic() - began, time_s))
            yield Probe(TEST, Turn(planned))

    def accept(result: FaultResult) -> None:
        recorder.add(result)
        line = describe_call(describe_plan(result.planned))
        number = chosen.index(result.planned) + 1
        progress.say(f"{number} of {len(chosen)}, {line}: {result.verdict or 'not applied'}")
        if result.breakdown:
            raise DisruptError(
                f"The application did not come back after {line}, even after restarts: "
                f"{result.breakdown}. Add a `reset` that repairs it."
            )

    judge = DisruptionJudge(usual, options.budget_s, options.patience_s)
    limits = ExperimentLimits(time_s=time_s)
    run_experiment(driver, probes, judge, limits=limits, on_result=accept)
    recorder.finish()


def _announce(count: int, usual: UsualOrder, budget_s: float, time_s: float | None) -> str:
    """Return a line that says how long the disruptions take if there is no finding."""
    each_s = (STEADY_RUNS + 1) * usual.max_took_s + usual.settle_s + budget_s / 2
    if time_s is not None and time_s < count * each_s:
        fitting = math.ceil(time_s / each_s)
        return f"About {fitting} of the {count} disruptions fit into the time limit."
    noun = "disruption" if count == 1 else "disruptions"
    return f"Trying {count} {noun}. That takes {math.ceil(count * each_s / 60)} min or more."


def describe_progress(done: int, count: int, elapsed_s: float, time_s: float | None) -> str:
    """Return which disruption is next, and how long the rest takes at the pace so far."""
    text = f"Trying {done + 1} of {count}"
    if done < MIN_DONE_FOR_ESTIMATE:
        return text
    left_s = (count - done) * elapsed_s / done
    if time_s is not None:
        left_s = min(left_s, time_s - elapsed_s)
    return f"{text}, about {max(1, round(left_s / 60))} min left"


def _choose(plan: Sequence[PlannedFault], options: DisruptOptions) -> list[PlannedFault]:
    """Return the faults that `--repeat` and `--only` leave. Raises DisruptError if none is left."""
    chosen = [planned for planned in plan if options.repeat in (None, *planned.ids)]
    if not chosen:
        raise DisruptError(f"The test does not cause {options.repeat}. Run without --repeat.")
    if options.only:
        named = {planned for text in options.only for planned in _named_by(text, chosen)}
        chosen = [planned for planned in chosen if planned in named]
    if not chosen:
        example = describe_call(describe_plan(plan[0]))
        raise DisruptError(f'No disruption matches --only. Use words of a line like "{example}".')
    return chosen


def _named_by(text: str, plan: Sequence[PlannedFault]) -> list[PlannedFault]:
    """Return the faults whose lines have these words, or else those whose aliases have them."""
    if named := [planned for planned in plan if _has_words(planned, text)]:
        return named
    return [
        planned
        for planned in plan
        if any(_has_words(spelling, text) for spelling in planned.spellings)
    ]


def _has_words(planned: PlannedFault, text: str) -> bool:
    line = f"{describe_call(describe_plan(planned))} {planned.fault}".lower()
    return all(word in line for word in text.lower().split())
