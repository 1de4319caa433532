"""Find and read the pytest runs that `straybit report` is to merge."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from straybit.journal.file import JOURNAL, JournalError, read_journal
from straybit.journal.records import JournalRecord, RunStarted, Suite, SuiteTest
from straybit.journal.suite import list_tests, why_incomplete


@dataclass(frozen=True)
class Job:
    """One pytest run. `events` end where its journal has `damage`, if it has any."""

    folder: Path
    head: RunStarted
    suite: Suite
    events: Sequence[JournalRecord]
    damage: str = ""

    @cached_property
    def tests(self) -> tuple[SuiteTest, ...]:
        """Its tests, including those that did not finish."""
        return list_tests(self.events)

    @property
    def incomplete(self) -> str:
        """Why it ended early or failed outside its tests; empty if it did neither."""
        return why_incomplete(self.events, (), self.damage)


def _read_beginning(folder: Path) -> list[JournalRecord]:
    """Return the first two records of a journal, or those that can be read."""
    records: list[JournalRecord] = []
    try:
        for record in read_journal(folder / JOURNAL):
            records.append(record)
            if len(records) == 2:
                break
    except (JournalError, OSError):
        pass
    return records


def read_head(folder: Path) -> RunStarted | None:
    """Return the first record of a folder's journal, if it can be read."""
    records = _read_beginning(folder)
    return records[0] if records and isinstance(records[0], RunStarted) else None


def _is_pytest_run(folder: Path) -> bool:
    head = read_head(folder)
    return head is not None and head.scenario == "pytest"


def _find_journals(folder: Path) -> Iterator[Path]:
    """Yield the folder if it has a journal, and otherwise those below it that have one."""
    if (folder / JOURNAL).is_file():
        yield folder
        return
    for parent, children, files in os.walk(folder):
        children[:] = sorted(name for name in children if not name.startswith("."))
        if JOURNAL in files:
            yield Path(parent)


def needs_merge(folders: Sequence[Path]) -> bool:
    """Return whether these folders have pytest runs, other than one that stands for itself."""
    found = [run for folder in folders for run in _find_journals(folder) if _is_pytest_run(run)]
    if len(folders) > 1 or found != list(folders):
        return bool(found)
    suites = [record for record in _read_beginning(found[0]) if isinstance(record, Suite)]
    return any(set(suite.before_split) - set(suite.tests) for suite in suites)


def read_jobs(folders: Sequence[Path], *, out: Path) -> tuple[list[Job], list[str]]:
    """Return each run once, oldest first, and what is wrong with the folders that have none.

    An earlier merged report in `out` is left out. Raises ValueError and OSError.
    """
    jobs: list[Job] = []
    problems: list[str] = []
    for folder in folders:
        found = [run for run in _find_journals(folder) if run.resolve() != out.resolve()]
        runs = list(filter(_is_pytest_run, found))
        unreadable = [run for run in found if read_head(run) is None]
        problems += [f"{run / JOURNAL} cannot be read" for run in unreadable]
        if not (runs or unreadable):
            problems.append(f"{folder} has no {JOURNAL} of a pytest run")
        for run in runs:
            if job := _read_job(run):
                jobs.append(job)
            else:
                problems.append(f"{run / JOURNAL} is damaged before its list of tests")
    return _without_copies(jobs), list(dict.fromkeys(problems))


def _read_job(folder: Path) -> Job | None:
    events: list[JournalRecord] = []
    damage = ""
    try:
        for event in read_journal(folder / JOURNAL):
            events.append(event)
    except JournalError as error:
        damage = str(error)
    head = events[0]
    assert isinstance(head, RunStarted), "read_journal checks the first line"
    suite = next((event for event in events if isinstance(event, Suite)), None)
    if suite is not None:
        return Job(folder, head, suite, events, damage)
    if damage:
        return None
    raise ValueError(
        f"the run in {folder} has no list of tests, since straybit {head.straybit} wrote it, "
        "so it cannot be merged; run pytest again"
    )


def _without_copies(jobs: Sequence[Job]) -> list[Job]:
    """Keep the most complete copy of each run, and no report that was merged from them."""
    by_run: dict[tuple[str, str, str], Job] = {}
    for job in sorted(jobs, key=lambda job: -len(job.events)):
        if not job.head.jobs:
            by_run.setdefault((job.head.date, job.head.run_id, job.head.command), job)
    run_ids = {job.head.run_id for job in by_run.values()}
    for job in jobs:
        if any(part.run_id not in run_ids for part in job.head.jobs):
            raise ValueError(
                f"{job.folder} is a merged report, and not the run of a job; "
                "name the folders from which it was merged instead"
            )
    return [by_run[key] for key in sorted(by_run)]
