"""One test of a pytest run, arranged for its page, summary and JUnit file."""

from __future__ import annotations

from functools import cached_property

from straybit.journal.data_checks import IsolationCase, IsolationCheck
from straybit.journal.records import (
    SpanKind,
    SuiteTest,
)
from straybit.journal.result import RunResult
from straybit.report.ids import notes_on_ids
from straybit.report.storm.summary import headline_of
from straybit.report.suite.amounts import DataAmounts
from straybit.report.suite.anomalies import list_anomalies
from straybit.report.suite.judged_test import JudgedTest
from straybit.report.suite.lanes import join_lanes
from straybit.report.suite.promises import mixed_trials
from straybit.report.suite.span_view import SpanView
from straybit.report.suite.tones import Tone
from straybit.report.suite.trial_view import TrialView
from straybit.report.suite.violation_view import ViolationView

MAX_DRAWN_VIOLATIONS = 10
"""How many violations the page draws for one test."""


class SuiteRow(JudgedTest):
    """One test, with its timeline, its trials and its violations."""

    def __init__(self, test: SuiteTest, result: RunResult, *, anchor: str) -> None:
        super().__init__(test, result, anchor=anchor)
        self.spans = [SpanView(span, self) for span in test.spans]
        self.lanes = join_lanes(test.data)
        self.trials = [
            TrialView(result.trials[index], number, self._spans_of(number), self)
            for number, index in enumerate(test.trials)
        ]
        self.catches = [view for view in self.trials if view.trial.flips]
        self.recoveries = list(filter(self._is_notable_recovery, self.spans))

    def _spans_of(self, trial_number: int) -> list[SpanView]:
        return [view for view in self.spans if view.span.trial == trial_number]

    def _is_notable_recovery(self, view: SpanView) -> bool:
        """Leave out the routine check after a flip, unless it was late or the test asked for it."""
        span = view.span
        if span.kind is not SpanKind.RECOVERY:
            return False
        if span.trial is None or span.asserted or span.is_over_budget:
            return True
        return bool(self.trials[span.trial].trial.host_faults)

    @property
    def keywords(self) -> str:
        """What the filter searches, apart from the text of the closed row."""
        words = [self.defences, *(span.what for span in self.test.spans)]
        words += [view.catch for view in self.catches]
        return " ".join(dict.fromkeys(words))

    @cached_property
    def _clues(self) -> set[str]:
        texts = set()
        for view in self.trials:
            texts |= {detection.detail for detection in view.trial.detections}
            texts |= {(receipt.identity or "").partition(" ")[2] for receipt in view.trial.receipts}
        return texts - {""}

    def is_clue(self, line: str) -> bool:
        """Return whether a log line names a corrupted request, or reports its detection."""
        return any(f"{clue} " in f"{line} " for clue in self._clues)

    @property
    def data_summaries(self) -> list[str]:
        """What the workload checked, unless the outcome of a trial says the same."""
        reasons = {view.trial.why for view in self.trials}
        summaries = dict.fromkeys(check.summary for check in self.test.data)
        return [summary for summary in summaries if summary not in reasons]

    @cached_property
    def violations(self) -> list[ViolationView]:
        """The examples to draw: those of its failure, then harm, then broken promises."""
        views = [
            ViolationView(violation, prefix, trial.at_s, self)
            for prefix, trial in mixed_trials(self.test.data)
            for violation in trial.violations
        ]
        views.sort(key=lambda view: (view.tone is Tone.PLAIN, not view.violation.harm))
        return views[:MAX_DRAWN_VIOLATIONS]

    @property
    def anomalies(self) -> list[tuple[IsolationCheck, IsolationCase, Tone]]:
        """The cases of its transactions. One is red if the test has failed with it."""
        messages = "".join(result.message for result in self.problems)
        return [
            (check, case, self.tone if case.title in messages else Tone.PLAIN)
            for check, case in list_anomalies(self.test.data)
        ]

    @property
    def key_notes(self) -> list[str]:
        """What the names in its violations mean."""
        return notes_on_ids(" ".join(view.violation.key for view in self.violations))

    def refer_to_violations(self, text: str) -> str:
        """Replace the sentence of each violation that is drawn by its number."""
        for number, view in enumerate(self.violations, 1):
            quote = f"{view.violation.sentence} (key {view.violation.key})"
            text = text.replace(quote, f"see violation {number}")
        return text

    @cached_property
    def gist(self) -> str:
        """One line about the test."""
        if self.reason:
            return self.reason
        parts = [view.catch for view in self.catches[:1]]
        parts += map(headline_of, self.test.storms)
        if self.recoveries:
            closest = max(self.recoveries, key=lambda view: view.share)
            parts.append(f"recovery {closest.took}, {closest.budget}")
        if any(view.trial.unconfirmed for view in self.trials):
            parts.append("cannot confirm each node's return")
        return " · ".join([*parts, *self.data_findings])

    @property
    def data_findings(self) -> list[str]:
        """What its trials have compared, and what they have found."""
        amounts = DataAmounts.of(self.test.data)
        lines = [str(amounts)] if self.test.data else []
        if self.test.summary and self.test.summary.has_unread_data and not amounts.unread:
            lines.append("some data is unreadable")
        return lines

    @cached_property
    def timeline_s(self) -> float:
        """The length of its timeline, which includes every budget."""
        ends = [span.at_s + max(span.took_s or 0, span.budget_s or 0) for span in self.test.spans]
        ends += [run.at_s + run.took_s for lane in self.lanes for run in lane.runs]
        return max(ends, default=0.0) or 1.0

    @cached_property
    def lead_s(self) -> float:
        """How long before the first fault its timeline begins, to show the first writes."""
        return max([0.0, *(-run.at_s for lane in self.lanes for run in lane.runs)])
