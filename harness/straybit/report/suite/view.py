"""Arrange the result of a pytest run for its page, summary and JUnit file. No I/O.

Red is only for what went against expectation. So nothing is red unless its test failed,
and then only a limit that the test asserted, or an outcome that it did not expect.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from functools import cached_property

from straybit.journal import suite
from straybit.journal.data_checks import KeyViolation, PromiseVerdict
from straybit.journal.records import (
    Local,
    PytestResult,
    SpanKind,
    SuiteTest,
    TimelineSpan,
    Trial,
    Verdict,
)
from straybit.journal.result import RunResult
from straybit.outcome import DANGEROUS, Outcome
from straybit.report.facts import OWN_DEFENCES, seconds
from straybit.report.ids import notes_on_ids
from straybit.report.picture import REACTIONS, ends_of
from straybit.report.storm.spans import slowest_recoveries
from straybit.report.storm.summary import checks_of, headline_of, judge_promises
from straybit.report.suite.key_chart import KeyChart, chart_of
from straybit.report.suite.lanes import WriteCounts, join_lanes
from straybit.report.suite.promises import list_promises, mixed_trials
from straybit.report.suite.wording import (
    describe_budget,
    describe_defences,
    describe_faults,
    name_checks,
)

MAX_DRAWN_VIOLATIONS = 10
"""How many violations the page draws for one test."""


class Tone(StrEnum):
    """The colour of a fact, as a class of the style sheet. The most urgent comes first."""

    BAD = "bad"
    DOUBT = "doubt"
    GOOD = "good"
    PLAIN = "plain"


_TONES = {
    suite.FAILED: Tone.BAD,
    suite.ERROR: Tone.DOUBT,
    suite.INTERRUPTED: Tone.DOUBT,
    suite.PASSED: Tone.GOOD,
}


def tone_of(status: str) -> Tone:
    """Return the colour of one of pytest's results."""
    return _TONES.get(status, Tone.PLAIN)


@dataclass(frozen=True)
class SpanView:
    """A span of the test in `row`."""

    span: TimelineSpan
    row: SuiteRow

    @property
    def tone(self) -> Tone:
        """The colour of its bar."""
        span = self.span
        if span.budget_s is None or self.row.tone is Tone.DOUBT:
            return Tone.PLAIN
        if not span.is_over_budget:
            return Tone.GOOD
        return Tone.BAD if span.asserted and self.row.tone is Tone.BAD else Tone.PLAIN

    @property
    def share(self) -> float:
        """The part of its budget that it took: above 1 if it was late."""
        if self.span.took_s is None:
            return math.inf
        if not self.span.budget_s:
            return math.inf if self.span.is_over_budget else 0.0
        return self.span.took_s / self.span.budget_s

    @property
    def label(self) -> str:
        """What follows its kind in the timeline."""
        what = self.span.what
        match self.span.kind:
            case SpanKind.DETECTION:
                return f"by {what}"
            case SpanKind.REPAIR:
                return "by the test"
            case SpanKind.RECOVERY:
                return "until the cluster worked again"
        return what

    @property
    def took(self) -> str:
        """Its duration in words."""
        if self.span.took_s is not None:
            return seconds(self.span.took_s) if self.span.took_s else "at once"
        if self.span.kind is SpanKind.FAULT:
            return "to the end"
        if self.span.kind is SpanKind.RECOVERY and self.row.has_lost_data:
            return "lost data"
        return "unfinished" if self.span.kind is SpanKind.REPAIR else "never"

    @property
    def budget(self) -> str:
        """Its budget in words; empty if it has none."""
        if self.span.budget_s is None:
            return ""
        budget = f"budget {describe_budget(self.span.budget_s, self.row.test.pace)}"
        is_excused = self.span.is_over_budget and not self.span.asserted
        return f"{budget}, not asserted" if is_excused else budget


@dataclass(frozen=True)
class TrialView:
    """The trial at index `number` of the test in `row`."""

    trial: Trial
    number: int
    row: SuiteRow

    @cached_property
    def fault(self) -> str:
        """Its faults in words."""
        return describe_faults(self.trial.flips, self.trial.host_faults)

    @cached_property
    def outcome_tone(self) -> Tone:
        """The colour of its outcome."""
        trial = self.trial
        if trial.outcome is Outcome.INVALID:
            return Tone.DOUBT
        is_unexpected = trial.is_surprise or trial.expected not in (None, trial.outcome)
        if is_unexpected and self.row.tone is Tone.BAD:
            return Tone.BAD
        return Tone.GOOD if trial.outcome is Outcome.DETECTED else Tone.PLAIN

    @cached_property
    def _detections(self) -> list[SpanView]:
        kinds = (SpanKind.DETECTION, SpanKind.ALARM)
        own_spans = [view for view in self.row.spans if view.span.trial == self.number]
        return [view for view in own_spans if view.span.kind in kinds]

    @cached_property
    def tone(self) -> Tone:
        """The colour of `catch`."""
        is_missed = any(view.tone is Tone.BAD for view in self._detections)
        return Tone.BAD if is_missed else self.outcome_tone

    @cached_property
    def catch(self) -> str:
        """Which defence caught the fault, or what happened instead."""
        trial = self.trial
        parts = []
        for view in self._detections:
            if view.tone is Tone.BAD:
                verb = "not caught by" if view.span.took_s is None else "too late:"
                parts.append(f"{verb} {view.span.what}")
        if trial.outcome is Outcome.INVALID:
            return "; ".join(parts) or trial.outcome.words
        if checks := name_checks(trial):
            parts.append(f"caught by {checks}")
        for view in self._detections:
            if view.span.kind is SpanKind.ALARM and view.tone is Tone.GOOD:
                parts.append(view.span.what)
        parts = parts or ["not caught"]
        if trial.outcome is not Outcome.DETECTED:
            parts.append(self.outcome)
        return "; ".join(parts)

    @property
    def outcome(self) -> str:
        """Its outcome in words, and whether harm was expected."""
        outcome = self.trial.outcome
        if outcome is Outcome.MASKED and PromiseVerdict.BROKEN in self.row.verdicts.values():
            return "no lasting damage"
        if outcome is Outcome.MASKED and not self.row.is_harmless:
            return "no wrong data"
        words = "silent damage" if outcome is Outcome.SILENT else outcome.words
        is_expected_harm = outcome in DANGEROUS and outcome is self.trial.expected
        return f"{words}, as expected" if is_expected_harm else words

    def nodes(self) -> Iterator[tuple[str, str, Tone]]:
        """Yield each node that the fault reached, what happened there, and its colour."""
        trial = self.trial
        harm = Tone.BAD if self.outcome_tone is Tone.BAD else Tone.PLAIN
        receivers = dict.fromkeys(ends_of(receipt)[1] for receipt in trial.receipts)
        detectors = dict.fromkeys(detection.service for detection in trial.detections)
        for name in filter(None, receivers | detectors):
            if name in detectors:
                yield name, "detected it", Tone.GOOD
            elif name in trial.believed_s:
                continue
            elif len(receivers) == 1 and trial.local in REACTIONS.keys() - {Local.REFUSED}:
                yield name, REACTIONS[trial.local], harm
            else:  # the record does not say which of several receivers was harmed
                yield name, "received the message", Tone.PLAIN
        for name, at_s in sorted(trial.believed_s.items(), key=lambda pair: pair[1]):
            yield name, f"found wrong after {seconds(max(0.0, at_s - (trial.at_s or 0.0)))}", harm
        for name in trial.reached:
            if name not in trial.believed_s:
                _, is_link, server = name.partition(":")
                yield f"a client of {server}" if is_link else name, "got a wrong value", harm


@dataclass(frozen=True)
class ViolationView:
    """A violation in the trial that began at `trial_at_s` on the timeline of `row`."""

    violation: KeyViolation
    prefix: str
    trial_at_s: float
    row: SuiteRow

    @property
    def title(self) -> str:
        """What happened to its key."""
        parts = [self.violation.harm]
        if self.violation.promises:
            parts.append(f"broke {' and '.join(self.violation.promises)}")
        return ", and ".join(filter(None, parts))

    @property
    def tone(self) -> Tone:
        """Red if the test has failed with it."""
        is_quoted = any(self.violation.sentence in result.message for result in self.row.problems)
        return self.row.tone if is_quoted else Tone.PLAIN

    @property
    def chart(self) -> KeyChart:
        """The places of its faults and operations."""
        return chart_of(self.violation)


class SuiteRow:
    """One test. `anchor` is its id on the page."""

    def __init__(self, test: SuiteTest, result: RunResult, *, anchor: str) -> None:
        self.test = test
        self.anchor = anchor
        self.tone = tone_of(test.status)
        file, _, name = test.id.partition("::")
        self.file = file if name else ""
        self.name = name or file
        self.defences = "" if test.defended == result.defended else describe_defences(test.defended)
        """Its defences, if other tests had different ones."""
        self.spans = [SpanView(span, self) for span in test.spans]
        self.lanes = join_lanes(test.data)
        self.promises = list_promises(test.data)
        self.trials = [
            TrialView(result.trials[index], number, self)
            for number, index in enumerate(test.trials)
        ]
        self.catches = [view for view in self.trials if view.trial.flips]
        self.recoveries = list(filter(self._is_notable_recovery, self.spans))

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

    @property
    def has_lost_data(self) -> bool:
        """Whether a write was lost, or a hot key harmed."""
        counts = WriteCounts.of(self.test.data)
        return bool(counts.lost or counts.harmed_keys)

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
    def verdicts(self) -> dict[str, PromiseVerdict]:
        """The worst verdict on each promise in any of its trials and storms."""
        worst: dict[str, PromiseVerdict] = {}
        verdicts = [(promise.name, promise.verdict) for _, promise in self.promises]
        for storm in self.test.storms:
            verdicts += judge_promises(storm)
        for name, verdict in verdicts:
            has_held = worst.get(name) in (None, PromiseVerdict.HELD)
            if has_held or verdict is PromiseVerdict.BROKEN:
                worst[name] = verdict
        return worst

    @property
    def needs_attention(self) -> bool:
        """Whether the test failed, or has no verdict."""
        return self.tone in (Tone.BAD, Tone.DOUBT)

    @property
    def is_harmless(self) -> bool:
        """Whether it has passed, and some write succeeded during each of its faults."""
        return not self.needs_attention and not any(check.was_outage for check in self.test.data)

    @property
    def problems(self) -> list[PytestResult]:
        """Its failures and errors."""
        statuses = (suite.FAILED, suite.ERROR)
        return [result for result in self.test.results if result.status in statuses]

    @property
    def attempts(self) -> list[str]:
        """How each earlier attempt ended, whether straybit or pytest-rerunfailures repeated it."""
        reruns = [result for result in self.test.results if result.status == suite.RERUN]
        lines = ["rerun: " + result.message.partition("\n")[0] for result in reruns]
        return lines + [f"no verdict: {why}" for why in self.test.earlier_attempts]

    @property
    def reason(self) -> str:
        """Why the test has its status; empty if it passed."""
        if self.test.status == suite.INTERRUPTED:
            return "it was running when the run ended"
        return self.test.reason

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
        if self.test.data:
            parts.append(str(WriteCounts.of(self.test.data)))
        return " · ".join(parts)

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


@dataclass(frozen=True)
class SuiteView:
    """A whole run. Each list has the most urgent first.

    `catches` groups the trials that had the same fault and the same fate.
    """

    result: RunResult
    rows: list[SuiteRow]
    catches: list[list[TrialView]]
    recoveries: list[SpanView]

    @property
    def word(self) -> str:
        """The verdict in capitals."""
        if self.result.verdict is Verdict.NO_VERDICT:
            return "INCOMPLETE" if self.result.incomplete else "NO VERDICT"
        return "PASSED" if self.result.verdict is Verdict.MET else "FAILED"

    @property
    def conditions(self) -> str:
        """What was tested, and how."""
        result = self.result
        subject = "Chaos tests"
        if result.target != "reference":
            subject += f" of {result.target}"
        elif result.servers:
            subject += " of the S3 model"
        parts = [subject]
        if result.defended not in ("", OWN_DEFENCES):
            if not any(row.defences for row in self.rows):
                parts.append(describe_defences(result.defended))
            parts.append(f"backend {result.backend}")
        return ", ".join([*parts, f"seed {result.seed}"])

    @property
    def writes(self) -> WriteCounts | None:
        """The writes of all tests, unless none of them says what it has checked."""
        checks = [check for test in self.result.tests for check in test.data]
        checks += checks_of(storm for test in self.result.tests for storm in test.storms)
        return WriteCounts.of(checks, each_once=True) if checks else None

    @property
    def promises(self) -> list[str]:
        """A phrase for each promise, such as `fresh reads broken in 1 test, held in 2 tests`."""
        counts = Counter(pair for row in self.rows for pair in row.verdicts.items())
        phrases = []
        for name in dict.fromkeys(name for name, _ in counts):
            parts = [
                f"{verdict} in {_count_tests(counts[name, verdict])}"
                for verdict in (
                    PromiseVerdict.BROKEN,
                    PromiseVerdict.HELD,
                    PromiseVerdict.UNCHECKED,
                )
                if counts[name, verdict]
            ]
            phrases.append(f"{name} {', '.join(parts)}")
        return phrases

    @property
    def statuses(self) -> Counter[str]:
        """The number of rows with each status."""
        return Counter(row.test.status for row in self.rows)

    @property
    def warning(self) -> str:
        """What is wrong with the run that no single test shows."""
        if self.result.incomplete:
            return f"This run is incomplete: {self.result.incomplete}."
        if self.result.reasons and suite.ERROR not in self.statuses:
            return f"No verdict: {self.result.reasons[0]}."
        return ""

    @property
    def notes(self) -> list[str]:
        """Sentences about slow motion and repeated attempts."""
        notes = []
        if paces := [test.pace for test in self.result.tests if test.pace != 1]:
            factors = " or ".join(f"{pace:g}" for pace in sorted(set(paces)))
            notes.append(
                f"{_count_tests(len(paces))} ran in slow motion: "
                f"the cluster's timers and the budgets were {factors} times as long."
            )
        if repeated := sum(bool(row.attempts) for row in self.rows):
            notes.append(f"{_count_tests(repeated)} needed more than one attempt.")
        return notes


def _count_tests(count: int) -> str:
    return "1 test" if count == 1 else f"{count} tests"


def view_suite(result: RunResult) -> SuiteView:
    """Arrange the result of a pytest run."""
    rows = [
        SuiteRow(test, result, anchor=f"test-{number}")
        for number, test in enumerate(result.tests, 1)
    ]
    rows.sort(key=lambda row: (suite.status_rank(row.test.status), not row.test.uses_straybit))
    groups: dict[tuple[str, str, Tone], list[TrialView]] = {}
    for row in rows:
        for view in row.catches:
            groups.setdefault((view.fault, view.catch, view.tone), []).append(view)
    catches = sorted(groups.values(), key=lambda group: list(Tone).index(group[0].tone))
    recoveries = [recovery for row in rows for recovery in row.recoveries]
    for row in rows:
        recoveries += [SpanView(span, row) for span in slowest_recoveries(row.test.storms)]
    recoveries.sort(key=lambda view: (view.tone is not Tone.BAD, -view.share))
    return SuiteView(result, rows, catches, recoveries)
