"""Judge the histories of a test again, with the same code as a live run.

Each trial is a real `Trial` that has already seen everything. It makes its record from the history,
and the test's expectations are called on it. Whatever would touch a system does nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from types import SimpleNamespace

from straybit.causes.records import Advice
from straybit.chaos.checkers.data.catalog import record_data
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.trial.lifecycle import TrialState
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import Trials
from straybit.journal.suite import ERROR, FAILED, PASSED
from straybit.report.facts import OWN_DEFENCES
from straybit.report.suite.story import ReportedTest, list_accounts, list_spans
from straybit.targets.compose.evidence.remedies import explain_history
from straybit.targets.compose.system.system import ComposeSystem
from straybit_faults.flip import Flip

from .context import Context
from .printout import print_test

_APPLICATION = "recorded"
"""Each recording is of a compose application. Its name appears in no printout."""
_PASSED_DEADLINE = SimpleNamespace(has_passed=lambda _: True)


def replay(context: Context, histories: Sequence[TrialHistory]) -> str:
    """Return what a run would print about a test whose trials have these histories."""
    trials = Trials(_RecordedSystem(context), id=context.test, unnamed={})
    error: Exception | None = None
    status = PASSED
    try:
        _run_test(trials, context, histories)
    except TrialFailed as failure:
        status, error = FAILED, trials.first_unaccepted(failure)
        trials.add_advice(error)
    except InvalidTrial as invalid:
        status, error = ERROR, invalid
    return print_test(_report(trials), status, error, verbosity=context.verbosity)


def _run_test(trials: Trials, context: Context, histories: Sequence[TrialHistory]) -> None:
    for history in histories:
        asked = context.trials[history.id]
        trial = _RecordedTrial(trials, history, asked.suspects)
        trials.made += (trial,)
        trial.judge()
        for expectation in asked.expectations:
            getattr(trial, expectation.method)(*expectation.args, **expectation.kwargs)
    trials.raise_harm()


def _report(trials: Trials) -> ReportedTest:
    data = [
        record_data(trial.history, zero=trial.started_at, outcome=trial.record.outcome)
        for trial in trials.made
    ]
    return ReportedTest(
        test=trials.id,
        about={"defended": OWN_DEFENCES, "application": _APPLICATION},
        trials=tuple(trial.record for trial in trials.made),
        accounts=list_accounts(trials),
        histories=tuple(trials.histories),
        spans=tuple(list_spans(trials, periods=())),
        data=tuple(data),
    )


class _RecordedSystem(InstrumentedSystem):
    """What the judge asks of a compose file's system."""

    steady_s = ComposeSystem.steady_s
    probe_advice = ComposeSystem.probe_advice

    def __init__(self, context: Context) -> None:
        self._context = context

    def explain_risks(self, history: TrialHistory, risks: Sequence[Risk]) -> Iterable[Advice]:
        context = self._context
        return explain_history(
            history,
            risks,
            processes=context.processes,
            groups=context.groups,
            upstreams=context.upstreams,
        )


class _RecordedTrial(Trial):
    """A trial that has ended, and has no time left to wait for anything."""

    _driver = SimpleNamespace(finish_plan=lambda: None)
    _options = SimpleNamespace(raises=True)

    def __init__(self, trials: Trials, history: TrialHistory, suspects: Sequence[str]) -> None:
        self.id = history.id
        self.history = history
        self.budgets = history.budgets
        self.state = TrialState.JUDGED
        self._trials = trials
        self._system = trials.system
        self._late_harm = trials.late_harm
        self._suspects = suspects
        self._steps = SimpleNamespace(
            faults=history.faults,
            flips=tuple(map(Flip.parse, history.flips)),
            damages_files=bool(history.rot),
        )

    @property
    def _observer(self) -> SimpleNamespace:
        return SimpleNamespace(history=self.history, deadline=lambda *_, **__: _PASSED_DEADLINE)

    def judge(self) -> None:
        """Do what the end of the `with` block does once the system has been observed."""
        self.record = judge_history(self.history)
        self._check_or_defer(self.record)

    def _timeout_s(self, budget: str) -> float:
        return 0.0

    def _is_undisturbed(self) -> bool:
        return False
