"""The journal of a pytest run, which grows as tests end."""

from __future__ import annotations

import os
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any

import msgspec

from straybit.chaos.history.file import HISTORIES, append_histories
from straybit.disk import naming_errors
from straybit.journal import records
from straybit.journal.file import JOURNAL, Journal
from straybit.journal.fixes import TriedFix
from straybit.journal.suite import ERROR, FAILED, INTERRUPTED, RERUN, list_tests, status_rank
from straybit.report.suite.cells import summarize_attempt
from straybit.report.suite.gaps import list_gaps
from straybit.report.suite.story import ReportedTest
from straybit.report.write import REPORTS, write_reports


class SuiteJournal:
    """Replaces the journal in `folder` with one for a suite, or for the tests with these ids.

    The old reports are deleted first, so that a killed run leaves none that passes.
    Tests go on if the folder cannot be written: only `finish` raises OSError.
    """

    def __init__(
        self, folder: Path, head: records.RunStarted, suite: records.Suite | Sequence[str]
    ) -> None:
        if not isinstance(suite, records.Suite):
            suite = records.Suite(tests=tuple(suite))
        self._folder = folder
        self._repeats = suite.repeats
        self._events: list[records.JournalRecord] = []
        self._unfinished: dict[str, deque[int]] = defaultdict(deque)
        """The numbers of tests by id. With `--keep-duplicates`, an id can have several."""
        for number, id_ in enumerate(suite.tests):
            self._unfinished[id_].append(number)
        self._trial_count = 0
        self.not_tested: dict[str, None] = {}
        """The gaps of all tests so far, in order."""
        self._not_applicable: set[str] = set()
        self._descriptions: list[dict[str, Any]] = []
        self._error: OSError | None = None
        try:
            self._journal = replace_journal(folder)
        except OSError as error:
            self._error = error
        self._write(head, suite)

    @property
    def tests(self) -> tuple[records.SuiteTest, ...]:
        """All tests in the order of the suite, even if the journal cannot be written."""
        return list_tests(self._events)

    def _write(self, *events: records.JournalRecord) -> None:
        self._events += events
        if self._error is not None:
            return
        try:
            for event in events:
                self._journal.write(event)
        except (OSError, ValueError) as error:
            self._error = error if isinstance(error, OSError) else OSError(str(error))
            self._journal.close()

    def start_test(self, id_: str) -> None:
        """Record that a test has started."""
        if numbers := self._unfinished[id_]:
            self._write(records.SuiteTestStarted(number=numbers[0]))

    def add_test(
        self,
        test: ReportedTest,
        results: Sequence[records.PytestResult],
        *,
        took_s: float,
        uses_straybit: bool = True,
        is_finished: bool = True,
        round_histories: Iterable[bytes] = (),
    ) -> str:
        """Record what a test did, and return its status. `round_histories` are lines of JSON."""
        if test.about and test.about not in self._descriptions:
            self._descriptions.append(test.about)
            self._write(records.Detail(of="pytest", data=shared_conditions(self._descriptions)))

        statuses = [result.status for result in results if result.status != RERUN]
        if not (is_finished and statuses):
            statuses.append(INTERRUPTED)
        status = min(statuses, key=status_rank)
        numbers = self._unfinished[test.test]
        first_trial = self._trial_count
        self._trial_count += len(test.trials)
        repeat_of = self._repeats.get(test.test, "")
        name = (repeat_of or test.test).rpartition("::")[2]
        gaps = dict.fromkeys(list_gaps(test, results, name=name) if uses_straybit else ())
        new_gaps = tuple(gap for gap in gaps if gap not in self.not_tested)
        self.not_tested |= gaps
        not_applicable = [line for line in test.not_applicable if line not in self._not_applicable]
        self._not_applicable.update(not_applicable)
        record = records.SuiteTest(
            id=test.test,
            status=status,
            number=numbers.popleft() if numbers else None,
            results=tuple(results),
            took_s=round(took_s, 3),
            uses_straybit=uses_straybit,
            source=test.source,
            repeat=test.repeat,
            backend=test.about.get("backend", ""),
            defended=test.about.get("defended", ""),
            pace=test.pace,
            earlier_attempts=test.earlier_attempts,
            trials=tuple(range(first_trial, self._trial_count)),
            spans=test.spans,
            data=test.data,
            log=test.log,
            storms=test.storms,
            kept_logs=test.kept_logs and os.path.relpath(test.kept_logs, self._folder),
            not_tested=new_gaps,
            not_applicable=tuple(not_applicable),
            repeat_of=repeat_of,
            summary=summarize_attempt(test, status),
            earlier_summaries=test.earlier_summaries,
            unsaved=test.unsaved,
            update_notes=test.update_notes,
        )
        self._write(*_name_trials(test, status), *test.alarms, *test.recoveries, record)
        self._store_histories(test, round_histories)
        return status

    def _store_histories(self, test: ReportedTest, lines: Iterable[bytes]) -> None:
        if self._error is not None or not (test.histories or test.storms):
            return
        try:
            with naming_errors(self._folder / HISTORIES):
                append_histories(self._folder / HISTORIES, test.histories)
                with (self._folder / HISTORIES).open("ab") as file:
                    file.writelines(lines)
        except OSError as error:
            self._error = error
            self._journal.close()

    def finish(self, why_stopped: str = "") -> Path:
        """End the journal, write the reports, and return the page's path. Raises OSError."""
        if why_stopped:
            self._write(records.Interrupted(why=why_stopped))
        self._write(records.RunEnded())
        if self._error is not None:
            raise self._error
        with self._journal:
            if not self._journal.is_in_place():
                raise OSError(f"{self._folder / JOURNAL} was deleted or replaced during the run")
        write_reports(self._folder)
        return self._folder / "report.html"

    def add_fix(self, fix: TriedFix) -> None:
        """Add the tried fix after `finish`, and write the reports again. Raises OSError."""
        record = records.FixTried(fix=fix)
        self._events.append(record)
        if self._error is None:
            self._journal.amend(record)
            write_reports(self._folder)


def replace_journal(folder: Path) -> Journal:
    """Delete the files of an earlier run, and begin a new journal. Raises OSError."""
    with naming_errors(folder):
        folder.mkdir(parents=True, exist_ok=True)
    for name in (*REPORTS, JOURNAL, HISTORIES):
        (folder / name).unlink(missing_ok=True)
    return Journal(folder / JOURNAL)


def _name_trials(test: ReportedTest, status: str) -> Iterator[records.Trial]:
    """Yield the trials under the name of their test.

    If the test passed, their outcomes are recorded as expected, even dangerous ones.
    """
    for number, trial in enumerate(test.trials, 1):
        yield msgspec.structs.replace(
            trial,
            id=test.test if len(test.trials) == 1 else f"{test.test} #{number}",
            title="" if trial.title == test.test else trial.title,
            replay=test.repeat if test.needs_pytest else trial.replay or test.repeat,
            expected=trial.expected if status in (FAILED, ERROR) else trial.outcome,
        )


def shared_conditions(descriptions: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """Return a description that is true of the clusters of all tests.

    A defence counts as on or off only if it was so in every test.
    Servers are those of the largest cluster.
    """
    shared = max(descriptions, key=_count_services).copy()
    backends = dict.fromkeys(about["backend"] for about in descriptions if about.get("backend"))
    if backends:
        shared["backend"] = ", ".join(backends)
    if names := {about["application"] for about in descriptions if about.get("application")}:
        shared["application"] = ", ".join(sorted(names))
    if len({about.get("defended") for about in descriptions}) > 1:
        shared["defended"] = "defences that differ between tests"
        for key in ("defences", "off"):
            shared[key] = [
                name
                for name in shared.get(key, ())
                if all(name in about.get(key, ()) for about in descriptions)
            ]
    return shared


def _count_services(about: dict[str, Any]) -> int:
    return sum(len(group) for group in about.get("services", ()))
