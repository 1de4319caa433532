"""Collect the evidence of each round of a storm when it ends.

After SIGTERM, there may be only seconds to write the report, so little work is left for the end.
"""

from __future__ import annotations

import copy
import dataclasses
from collections.abc import Callable, Iterable
from pathlib import Path

from msgspec.structs import replace

from straybit.backends.threads import DeferredSignals
from straybit.chaos.checkers.data.catalog import record_data
from straybit.chaos.history.records import FaultPeriod, TrialHistory
from straybit.chaos.trial.storm_watcher import StormWatcher
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import Trials
from straybit.journal.data_checks import DataCheck
from straybit.journal.records import SpanKind, TimelineSpan
from straybit.journal.service_lines import ServiceLine
from straybit.journal.storms import RoundVerdict, StormRecord, StormRound
from straybit.outcome import Outcome
from straybit.pytest_plugin.cluster_logs import LogReader
from straybit.report.console.status import describe_last_round, describe_start
from straybit.report.storm.spans import spans_of
from straybit.report.storm.spool import StormSpool
from straybit.report.suite.logs import MAX_LINES_IF_FAILED, MAX_LINES_IF_PASSED, choose_lines
from straybit.report.suite.story import ReportedTest


@dataclasses.dataclass(kw_only=True)
class StormRecorder(StormWatcher):
    """Collects the evidence of each round of a test's storms, and saves it to disk at once.

    That is what became of the workload's writes, the faults' effects, and the services' log lines.
    It also shows progress. `describe_test` returns the test's entry for the report, without
    evidence. For `counted`, see `check_data`.
    """

    trials: Trials
    home: Path | None
    spool: StormSpool
    report_step: Callable[[str], None]
    describe_test: Callable[[], ReportedTest]
    counted: set[int]

    def __post_init__(self) -> None:
        self.unspooled: list[TrialHistory] = []
        """The histories of the rounds that could not be saved to disk."""
        self._rounds: set[Trial] = set()
        self._running: Trial | None = None
        self.spool.clear()  # of an earlier attempt

    def storm_began(self, storm: StormRecord) -> None:
        """Save a storm to disk as it begins, marked as interrupted in case it never finishes."""
        storms = (*self.trials.storms[:-1], replace(storm, was_interrupted=True))
        self.spool.create()
        self.spool.save_test(replace(self.describe_test(), storms=storms))
        self.report_step(describe_start(storm))

    def round_began(self, storm: StormRecord, plan: str) -> None:
        """As a storm's round begins, remember its trial and where the services' logs now end."""
        self._logs = LogReader(self.trials.system.backend, self.home)
        self._running = self.trials.made[-1]
        self._rounds.add(self._running)

    def round_ended(self, storm: StormRecord, trial: Trial) -> None:
        """Complete the record of a storm's round with its evidence, and save it to disk."""
        with DeferredSignals():
            data = self._record_data(storm, trial.history) if trial.record else None
            effects = tuple(trial.history.effects)
            outage_s = trial.record.longest_outage_s if trial.record else None
            storm.rounds[-1] = replace(
                storm.rounds[-1], data=data, effects=effects, longest_outage_s=outage_s
            )
            self._spool_history()
        # An engine can be slow to return logs, so a signal need not wait for them.
        storm.rounds[-1] = replace(storm.rounds[-1], log=self._read_log(storm, storm.rounds[-1]))
        with DeferredSignals():
            self.spool.add_round(storm.rounds[-1])
        self.report_step(describe_last_round(storm))

    def storm_ended(self, storm: StormRecord) -> None:
        """Save a storm's final record to disk, and the history of a round that was cut short."""
        with DeferredSignals():
            self._spool_history()
            self.save()

    def save(self) -> None:
        """Save the current records of the test's storms to disk.

        They can change after a storm has ended, since the test's assertions can still fail a round.
        """
        if self.trials.storms:
            with DeferredSignals():
                test = replace(self.describe_test(), storms=tuple(self.trials.storms))
                self.spool.save_test(test)

    def other_trials(self) -> Trials:
        """Return the test's trials, except those that ran as rounds of a storm.

        Trials that do not count for the test's result, such as a tried rollback, are left out, too.
        """
        omitted = {*self._rounds, *self.trials.asides}
        others = tuple(trial for trial in self.trials.made if trial not in omitted)
        return dataclasses.replace(self.trials, made=others)

    def other_faults(self, periods: Iterable[FaultPeriod]) -> list[FaultPeriod]:
        """Return the given faults of a test, except those that a storm has applied.

        The faults of trials that do not count for the test's result are left out, too.
        """
        omitted = [*self._rounds, *self.trials.asides]
        own = {(fault.name, fault.began) for trial in omitted for fault in trial.history.faults}
        return [period for period in periods if (period.name, period.began) not in own]

    def _spool_history(self) -> None:
        trial, self._running = self._running, None
        if trial is not None and trial.begun and not self.spool.add_history(trial.history):
            self.unspooled.append(copy.copy(trial.history))  # the storm takes its log away

    def _record_data(self, storm: StormRecord, history: TrialHistory) -> DataCheck:
        round_ = storm.rounds[-1]
        # Only validity matters here, and the round decides that, not its trial.
        outcome = Outcome.INVALID if round_.verdict is RoundVerdict.UNPROVEN else Outcome.MASKED
        zero = storm.began + round_.at_s
        return record_data(history, zero=zero, counted=self.counted, outcome=outcome)

    def _read_log(self, storm: StormRecord, round_: StormRound) -> tuple[ServiceLine, ...]:
        zero = storm.began + round_.at_s
        lines = [
            line if line.at_s is None else replace(line, at_s=round(line.at_s - zero, 6))
            for line in self._logs.read()
        ]
        spans = list(spans_of(round_, storm.budget_s))
        limit = MAX_LINES_IF_PASSED
        if round_.verdict is not RoundVerdict.PASSED:
            limit = MAX_LINES_IF_FAILED
            # Harm may show only when the data is read back, at the end of the round.
            spans.append(TimelineSpan(kind=SpanKind.DAMAGE, what="", at_s=0, took_s=round_.took_s))
        involved = {node for fault in round_.faults for node in fault.nodes}
        return tuple(choose_lines(lines, spans, involved=involved, limit=limit))
