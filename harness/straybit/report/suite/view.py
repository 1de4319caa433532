"""Arrange the result of a pytest run for its page, summary and JUnit file. No I/O."""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass

from straybit.journal import suite
from straybit.journal.data_checks import DataCheck, PromiseVerdict
from straybit.journal.records import (
    Verdict,
)
from straybit.journal.result import RunResult
from straybit.report.facts import OWN_DEFENCES
from straybit.report.storm.spans import slowest_recoveries
from straybit.report.storm.summary import checks_of
from straybit.report.suite.amounts import DataAmounts
from straybit.report.suite.answer import Answer, find_answer, is_about_users_system
from straybit.report.suite.entry import SuiteEntry
from straybit.report.suite.gaps import merge_gaps
from straybit.report.suite.lanes import notes_on_data
from straybit.report.suite.rates import base_id, tally_tests
from straybit.report.suite.row import SuiteRow
from straybit.report.suite.span_view import SpanView
from straybit.report.suite.tones import Tone
from straybit.report.suite.trial_view import TrialView
from straybit.report.suite.wording import (
    describe_defences,
)


@dataclass(frozen=True)
class SuiteView:
    """A whole run. Each list has the most urgent first.

    `rows` has each run of a test, and `entries` each test with all its runs.
    `catches` groups the trials that had the same fault and the same fate.
    """

    result: RunResult
    rows: list[SuiteRow]
    entries: list[SuiteEntry]
    catches: list[list[TrialView]]
    recoveries: list[SpanView]

    @property
    def word(self) -> str:
        """The verdict in capitals."""
        if self.result.verdict is Verdict.NO_VERDICT:
            return "INCOMPLETE" if self.result.incomplete else "NO VERDICT"
        return "PASSED" if self.result.verdict is Verdict.MET else "FAILED"

    @property
    def subject(self) -> str:
        """What a heading begins with, such as `shop: `. It is empty if the name is not known."""
        return f"{self.result.application}: " if self.result.application else ""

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
        seeds = dict.fromkeys(str(job.seed) for job in result.jobs) or [str(result.seed)]
        parts.append(f"{'seed' if len(seeds) == 1 else 'seeds'} {', '.join(seeds)}")
        if result.jobs:
            parts.append(
                f"merged from {len(result.jobs)} {'job' if len(result.jobs) == 1 else 'jobs'}"
            )
        return ", ".join(parts)

    @property
    def amounts(self) -> DataAmounts | None:
        """The data of all tests, unless none of them says what it has checked."""
        return DataAmounts.of(self._checks, each_once=True) if self._checks else None

    @property
    def _checks(self) -> list[DataCheck]:
        checks = [check for test in self.result.tests for check in test.data]
        return checks + checks_of(storm for test in self.result.tests for storm in test.storms)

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
        """The number of tests with each status."""
        return Counter(entry.status for entry in self.entries)

    @property
    def warning(self) -> str:
        """What is wrong with the run that no single test shows."""
        if self.result.incomplete:
            return f"This run is incomplete: {self.result.incomplete}."
        if self.result.reasons and not any(row.test.status == suite.ERROR for row in self.rows):
            return f"No verdict: {self.result.reasons[0]}."
        return ""

    @property
    def not_tested(self) -> list[str]:
        """A line for each gap."""
        return merge_gaps(self.result)

    @property
    def not_applicable(self) -> list[str]:
        """A line for each test that could never apply."""
        return list(dict.fromkeys(line for one in self.result.tests for line in one.not_applicable))

    @property
    def answer(self) -> Answer | None:
        """The short answer, if the run has tested a user's system."""
        tests = self.result.tests
        if not is_about_users_system(tests):
            return None
        return find_answer(tests, self.not_tested, fix=self.result.fix)

    @property
    def notes(self) -> list[str]:
        """Sentences about the user's own data, slow motion and repeated attempts."""
        notes = [f"{note[0].upper()}{note[1:]}." for note in notes_on_data(self._checks)]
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
    entries = _group_rows(rows, result)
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
    return SuiteView(result, rows, entries, catches, recoveries)


def _group_rows(rows: list[SuiteRow], result: RunResult) -> list[SuiteEntry]:
    by_id = defaultdict(list)
    for row in rows:
        by_id[base_id(row.test)].append(row)
    tallies = tally_tests(result.tests, result.trials)
    entries = [SuiteEntry(tally, by_id[tally.id]) for tally in tallies]
    return sorted(entries, key=_rank_entry)


def _rank_entry(entry: SuiteEntry) -> tuple[bool, int, bool]:
    uses_straybit = any(row.test.uses_straybit for row in entry.rows)
    return not entry.needs_attention, suite.status_rank(entry.status), not uses_straybit
