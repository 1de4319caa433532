"""The runs without a fault, which show the calls of a test and what each step stores."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from copy import deepcopy
from dataclasses import dataclass, replace

from straybit.apps.application.state import ApplicationState
from straybit.apps.disrupt.claims import find_claims
from straybit.apps.disrupt.errors import DisruptError
from straybit.apps.disrupt.history import DisruptHistory, RunRecord
from straybit.apps.disrupt.model import Observation
from straybit.apps.disrupt.observer import ObservedRun, RunObserver
from straybit.apps.disrupt.rules.usual import UsualRun
from straybit.apps.disrupt.runs import ApplicationRuns
from straybit.apps.disrupt.sites import BackgroundTraffic, CallKey, CallSite, sites_in
from straybit.apps.disrupt.steps import (
    StepLayout,
    find_layout,
    hold_aim,
    hold_aims,
    writing_reads_in,
)
from straybit.apps.disrupt.table_queues import find_bookkeeping
from straybit.apps.disrupt.topology import (
    find_queues,
    has_workers,
    redelivery_times,
    unprinted_tables,
    unread_services,
)
from straybit.apps.disrupt.unread import unread_traffic
from straybit.engine.capture.messages import CapturedMessage, is_setup
from straybit.engine.capture.unread import Unread
from straybit.engine.state.effects import net_changes
from straybit.engine.state.masking import RowMasker
from straybit.targets.compose.errors import FailingTestError
from straybit.targets.compose.network.traffic import TEST
from straybit.targets.compose.network.unread import describe_unread

BASELINE_RUNS = 3
IDLE_S = 1.5
MAX_IDLE_S = 12.0
"""The idle application is watched for as long as a run takes, within these bounds.

So a timer that fires during each run also fires while no test runs.
"""
QUIET_S = 3.0
"""The work of the first run is done if nothing new is written for this long."""
MAX_QUIET_WAITS = 6
MIN_HOLD_LIMIT_S = 3.0
READ_SLOWDOWN = 5
HOLDS_BLOCK_STATE = (
    "A `state` command cannot answer between the requests of the test, "
    "so the whole test is one step, and its clean-up can hide damage."
)
DELAY_FACTOR = 1.5
SPARE_S = 0.2
"""Later runs wait `DELAY_FACTOR` times as long as the work took, plus this."""


@dataclass(frozen=True, kw_only=True)
class DisruptBaseline:
    """What the test does without a fault.

    `messages` and `calls` have an entry for each run. The work is done `settle_s` after the
    test's end, and the last message comes within `late_s`.
    `accumulates` means that the test works without a reset, and `is_repeatable` that straybit
    can make it send the same data again. `unread` is traffic that may be missing in `calls`.
    """

    usual: UsualRun
    observer: RunObserver
    messages: Sequence[Sequence[CapturedMessage]]
    calls: Sequence[Sequence[CallSite]]
    max_took_s: float
    settle_s: float
    late_s: float
    accumulates: bool
    is_repeatable: bool
    redelivery_s: dict[str, float]
    unread: tuple[Unread, ...]


class BaselineRuns:
    """Runs the test without a fault."""

    def __init__(self, runs: ApplicationRuns, say: Callable[[str], None], quiet_s: float) -> None:
        self._runs = runs
        self._say = say
        self._quiet_s = quiet_s
        self._masker = RowMasker()
        self._logins = [
            message for message in runs.network.exchange().messages if is_setup(message)
        ]
        self._idle_messages: list[CapturedMessage] = []
        self._late_s = 0.0
        self._jobs: set[CallKey] = set()

    def record(self, budget_s: float) -> DisruptBaseline:
        """Return what the runs have in common. Raises FailingTestError and DisruptError."""
        session = self._runs.session
        warm_up, state = self._warm_up()
        self._hold_candidates(warm_up)
        first = _passing(self._first_held_run())
        # The pause also makes numbers that follow the clock move differently in each run.
        idle_s = min(max(IDLE_S, first.at - first.began), MAX_IDLE_S)
        idle = self._watch(self._runs.look(), until=first.at + idle_s)
        later, accumulates = self._later_runs(first)
        runs = [first, *later]
        unread = unread_traffic(runs)
        if not any(run.messages for run in runs):
            raise no_messages("No message passed a proxy.", unread)

        history = DisruptHistory(budget_s=budget_s, is_command_judged=session.services is None)
        observer = self._new_observer([warm_up, *runs], idle, history)
        observer.add_run(warm_up)
        observed = [observer.add_run(first)]
        history.idle = observer.add_idle(idle)
        observed += map(observer.add_run, later)
        # Copies, so that a rare timer that writes about these runs later adds no expectation.
        history.baseline = [deepcopy(run.record) for run in observed]

        calls = [sites_in(run.messages, observer.background) for run in runs]
        history.stores = frozenset(state.stores | {store for store, _ in _tables_in(first)})
        history.has_workers = has_workers(calls[-1], history.baseline[-1])
        history.unread = unread_services(calls[-1], state, history)
        history.unprinted = unprinted_tables(calls[-1], session.description.state)
        history.claimers = frozenset(claim.key.caller for claim in find_claims(calls[-1]))
        for of_run, record in zip(calls, history.baseline, strict=True):
            changes = (change for reading in record.readings for change in reading.changes)
            history.bookkeeping |= find_bookkeeping(of_run, changes)
        usual = UsualRun(history)
        if not usual.quantities:
            raise _no_effect(usual, unread)
        if not self._runs.holds_block_state:
            self._runs.holds = hold_aims(observed[-1].attempts, observer.layout)
        self._runs.long_holds = []
        return DisruptBaseline(
            usual=usual,
            observer=observer,
            messages=[run.messages for run in runs],
            calls=calls,
            max_took_s=max(run.ended - run.began for run in runs),
            settle_s=DELAY_FACTOR * max(_lag_of(usual, run) for run in history.baseline),
            late_s=max(self._late_s, QUIET_S) if history.has_workers else self._late_s,
            accumulates=accumulates,
            is_repeatable=_is_repeatable(runs[-1].order_id, observed),
            redelivery_s=redelivery_times([*self._logins, *warm_up.messages, *first.messages]),
            unread=unread,
        )

    def _warm_up(self) -> tuple[Observation, ApplicationState]:
        """Run the test to fill caches, to find the stores, and to learn how long its work takes."""
        run = _passing(self._run(resets=True))
        if self._runs.session.services is not None:
            self._runs.session.services.forget_finished()
        state = self._runs.open_stores([*self._logins, *run.messages], self._say)
        links = {message.link for message in run.messages}

        written: set[tuple[str, str]] = set()
        worked_at = run.ended
        deadline = run.at + MAX_QUIET_WAITS * self._quiet_s
        while run.at < min(deadline, worked_at + self._quiet_s):
            look = self._runs.look()
            run = run.followed_by(look)
            if news := (_tables_in(look) | _writes_in(look)) - written:
                written |= news
                worked_at = look.at
        self._late_s = DELAY_FACTOR * (worked_at - run.ended) + SPARE_S
        self._jobs = _jobs_in(run)
        idle_since = worked_at + self._quiet_s / 2
        self._idle_messages = [message for message in run.messages if message.at > idle_since]
        if any(link not in links for link, _ in _writes_in(run)):
            state = self._runs.open_stores([*self._logins, *run.messages], self._say)
        return run, state

    def _hold_candidates(self, warm_up: Observation) -> None:
        """Hold each request that may turn out to be a step."""
        observer = RunObserver(self._masker, BackgroundTraffic(self._idle_messages), StepLayout())
        run = observer.add_run(warm_up)
        self._runs.long_holds = list(map(hold_aim, writing_reads_in(run.record, run.attempts)))
        self._runs.holds = [*hold_aims(run.attempts), *self._runs.long_holds]

    def _first_held_run(self) -> Observation:
        """Run the test, and give up holding its requests if that blocks a `state` command.

        A server with one thread waits for the held request, and cannot print its data meanwhile.
        """
        runs = self._runs
        if runs.session.description.state:
            look = runs.look(pauses=False)
            runs.hold_limit_s = MIN_HOLD_LIMIT_S + READ_SLOWDOWN * (time.monotonic() - look.at)
        run = self._settled_run(resets=True)
        runs.hold_limit_s = None
        if not runs.holds_block_state:
            return run
        self._say(HOLDS_BLOCK_STATE)
        runs.holds = []
        return self._settled_run(resets=True)

    def _later_runs(self, first: Observation) -> tuple[list[Observation], bool]:
        """Return the remaining runs, and whether they work without a reset."""
        second = self._settled_run(resets=False)
        is_alike = not second.failure and _added_to(second) >= _added_to(first)
        accumulates = is_alike or not self._runs.session.description.reset
        runs = [_passing(second)] if accumulates else []
        while len(runs) < BASELINE_RUNS - 1:
            runs.append(_passing(self._settled_run(resets=not accumulates)))
        return runs, accumulates

    def _new_observer(
        self, runs: Sequence[Observation], idle: Observation, history: DisruptHistory
    ) -> RunObserver:
        """Return an observer that knows the steps. A first pass over the runs finds them."""
        background = BackgroundTraffic([*self._idle_messages, *idle.messages])
        first_pass = RunObserver(self._masker, background, StepLayout())
        _, *observed = (first_pass.add_run(replace(run, readings=())) for run in runs)
        attempts = [run.attempts for run in observed]
        reads = (writing_reads_in(run.record, run.attempts) for run in observed)
        names = (frozenset(read.name for read in of_run if read.was_held) for of_run in reads)
        layout = find_layout(
            attempts, frozenset.intersection(*names), is_command_judged=history.is_command_judged
        )
        if self._runs.holds_block_state and len(layout.names) != 1:
            layout = StepLayout()
        return RunObserver(self._masker, background, layout, find_queues(runs[-1].messages))

    def _run(self, *, resets: bool) -> Observation:
        self._say(f"Run {self._runs.count + 1} without a fault.")
        if resets:
            self._runs.reset()
        return self._runs.run()

    def _settled_run(self, *, resets: bool) -> Observation:
        run = self._run(resets=resets)
        run = self._watch(run, until=run.ended + self._late_s)
        if not self._jobs:
            return run
        # A worker that polls may have been lucky in the first run.
        while self._jobs - _jobs_in(run) and run.at < run.ended + self._quiet_s:
            run = run.followed_by(self._runs.look())
        return run.followed_by(self._runs.look())

    def _watch(self, seen: Observation, *, until: float) -> Observation:
        while seen.at < until:
            seen = seen.followed_by(self._runs.look())
        return seen


def no_messages(problem: str, unread: Sequence[Unread]) -> DisruptError:
    """Return the error for a run with nothing to disrupt. Unread traffic may be the reason."""
    advice = describe_unread(unread) or ["Use a test that calls the services."]
    return DisruptError(" ".join([problem, *advice]))


def _passing(run: Observation) -> Observation:
    if run.failure:
        raise FailingTestError(run.failure)
    return run


def _tables_in(seen: Observation) -> set[tuple[str, str]]:
    return {(change.store, change.table) for change in seen.changes}


def _added_to(run: Observation) -> set[tuple[str, str, bool]]:
    """Return the tables that a run has changed, each with whether it got a new row."""
    return {(row.store, row.table, row.before is None) for row in net_changes(run.changes)}


def _writes_in(seen: Observation) -> set[tuple[str, str]]:
    sites = sites_in(seen.messages, BackgroundTraffic(()))
    return {(site.key.link, site.key.name) for site in sites if site.is_likely_write}


def _jobs_in(run: Observation) -> set[CallKey]:
    """Return the deliveries to workers, and the writes of these workers."""
    sites = sites_in(run.messages, BackgroundTraffic(()))
    workers = {site.key.caller for site in sites if site.key.is_delivery} - {TEST}
    return {site.key for site in sites if site.key.caller in workers and site.is_likely_write}


def _lag_of(usual: UsualRun, run: RunRecord) -> float:
    """Return how long after the test's end its usual rows were complete."""
    awaited = set(usual.quantities) - usual.deferred - usual.cursors
    awaited = set(filter(usual.stages[-1].is_steady, awaited))
    final = usual.measure(run, usual.changes(run))
    lags = [SPARE_S if usual.history.has_workers else 0.0]
    for reading in run.readings:
        if reading.at > run.read_at:
            before = usual.measure(run, usual.changes(run, until=reading.at))
            if any(before[quantity] != final[quantity] for quantity in awaited):
                lags.append(reading.at - run.ended)
    return max(lags)


def _is_repeatable(order_id: str, runs: Sequence[ObservedRun]) -> bool:
    """Return whether the test's writes differ between runs only in the id that it is given."""
    contents = [[one.content for one in run.attempts if one.site.is_write] for run in runs]
    if order_id in str(contents[-1]):
        return runs[-1].record.tokens == {order_id}
    return contents[-1] == contents[0]


def _no_effect(usual: UsualRun, unread: Sequence[Unread]) -> DisruptError:
    history = usual.history
    if usual.noise:
        problem = (
            f"The data changes differently in each run, as in {min(usual.noise)}. "
            "Let the test add a row, or use fixed amounts."
        )
    elif history.stores:
        problem = (
            f"The test changes nothing in {', '.join(sorted(history.stores))}. "
            "Let it use new data in each run, or add a `reset`, or a `state` for what it writes."
        )
    else:
        problem = (
            "There is no store that straybit can read. "
            "Add a command that prints what the test leaves behind: --state SERVICE=COMMAND."
        )
    reasons = [f"Also, {reason}." for reason in history.unread.values()]
    return DisruptError(" ".join([problem, *reasons, *describe_unread(unread)]))
