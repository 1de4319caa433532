"""Write the four reports of a run from its journal; no other file in the folder is read."""

from __future__ import annotations

from pathlib import Path

import msgspec

from straybit.disk import replace_files
from straybit.journal.file import JOURNAL, JournalDamaged, JournalRefused, read_journal
from straybit.journal.records import JournalRecord, LogLine, SubRun, SuiteTest, SuiteTestStarted
from straybit.journal.result import RunResult, fold
from straybit.quoting import gate
from straybit.report.ci import junit_xml, summary_md
from straybit.report.page import ROWS_LIMIT, report_html
from straybit.report.suite.files import suite_html, suite_junit, suite_summary
from straybit.report.suite.view import view_suite

REPORTS = ("result.json", "report.html", "summary.md", "junit.xml")

EVENTS_LIMIT = 30_000
"""Maximum number of events, apart from log lines and the tests that pytest has collected.

A report of that size needs up to 300 MB of memory.
"""


def load_result(folder: Path) -> RunResult:
    """Return the result from the folder's journal, with the results of its inner runs.

    The result's log is truncated to the lines that the page needs.
    If a journal is damaged or refused, its result has no verdict and says why.
    Raises FileNotFoundError if there is no journal.
    """
    return _load(folder, EVENTS_LIMIT)[folder]


def write_reports(folder: Path, *, events_limit: int = EVENTS_LIMIT) -> RunResult:
    """Write the four reports from the folder's journal, and return the result.

    A run that contains other runs gets one page for all of them,
    and each inner folder gets its own four files.
    A journal with more than `events_limit` events has no verdict.
    Raises FileNotFoundError if there is no journal, and OSError if the folder cannot be written.
    """
    results = _load(folder, events_limit)
    for run_folder, result in reversed(results.items()):
        write_result(result, run_folder)
    return results[folder]


def write_result(result: RunResult, folder: Path) -> None:
    """Write result.json, report.html, summary.md and junit.xml, all or none. Raises OSError."""
    # Mask again: more secrets may have been learned since the journal was written.
    result = gate.mask_data(result)
    if result.tests:
        view = view_suite(result)
        page, summary, junit = suite_html(view), suite_summary(view), suite_junit(view)
    else:
        page, summary, junit = report_html(result), summary_md(result), junit_xml(result)
    files = {
        "result.json": msgspec.json.format(msgspec.json.encode(result), indent=2),
        "report.html": page.encode(),
        "summary.md": summary.encode(),
        "junit.xml": junit,
    }
    replace_files(folder, files)


def _load(folder: Path, events_limit: int) -> dict[Path, RunResult]:
    """Return the results of a run and of its inner runs by folder, the outermost first."""
    records, damage = _read_records(folder, events_limit)
    inner_results: dict[Path, RunResult] = {}
    runs = []
    for sub_run in (record for record in records if isinstance(record, SubRun)):
        name = sub_run.folder
        is_inside = name not in ("", "..") and Path(name).name == name
        if is_inside and (folder / name / JOURNAL).is_file():
            inner_results |= _load(folder / name, events_limit)
            result = inner_results[folder / name]
        else:
            result = fold([], damage=f"there is no journal in the folder {name!r}")
        runs.append((sub_run, result))
    return {folder: fold(records, damage=damage, runs=runs), **inner_results}


def _read_records(folder: Path, events_limit: int) -> tuple[list[JournalRecord], str]:
    """Return the readable records of a journal, and what is wrong with it, if anything."""
    records: list[JournalRecord] = []
    log_lines = 0
    test_events = 0
    try:
        for record in read_journal(folder / JOURNAL):
            if isinstance(record, LogLine):
                log_lines += 1
                # Keep one extra line, so that the page can tell that the log was truncated.
                if log_lines > ROWS_LIMIT + 1:
                    continue
            records.append(record)
            test_events += isinstance(record, SuiteTest | SuiteTestStarted)
            if len(records) - test_events > events_limit:
                return records, (
                    f"{JOURNAL} has more than {events_limit:,} events; "
                    "a report needs a run with fewer trials"
                )
    except JournalDamaged as error:
        return records, str(error)
    except JournalRefused as error:
        return [], str(error)
    return records, ""


def as_json(value: msgspec.Struct) -> bytes:
    """Return the content of a JSON file."""
    return msgspec.json.format(msgspec.json.encode(value), indent=2) + b"\n"
