"""Write the four reports of a run from its journal; no other file in the folder is read."""

from __future__ import annotations

from pathlib import Path

import msgspec

from straybit.journal.file import JOURNAL, JournalDamaged, JournalRefused, read_journal
from straybit.journal.records import JournalRecord, LogLine, SubRun
from straybit.journal.result import RunResult, fold
from straybit.report.ci import junit_xml, summary_md
from straybit.report.page import ROWS_LIMIT, report_html

EVENTS_LIMIT = 30_000
"""Maximum number of events, apart from log lines.

A report of that many needs up to 300 MB of memory.
"""


def load_result(folder: Path) -> RunResult:
    """Return the result from the folder's journal, with the results of its inner runs.

    Its log has no more lines than a page needs.
    If a journal is damaged or refused, its result has no verdict and says why.
    Raises FileNotFoundError if there is no journal.
    """
    return _load(folder, EVENTS_LIMIT)[folder]


def write_reports(folder: Path, *, events_limit: int = EVENTS_LIMIT) -> RunResult:
    """Write result.json, report.html, summary.md and junit.xml from the folder's journal,
    and return the result.

    A run that contains other runs gets one page for all of them,
    and each inner folder gets its own four files.
    A journal with more than `events_limit` events has no verdict.
    Raises FileNotFoundError if there is no journal, and OSError if the folder cannot be written.
    """
    runs = _load(folder, events_limit)
    for place, result in reversed(runs.items()):
        _write(place / "result.json", msgspec.json.format(msgspec.json.encode(result), indent=2))
        _write(place / "report.html", report_html(result).encode())
        _write(place / "summary.md", summary_md(result).encode())
        _write(place / "junit.xml", junit_xml(result))
    return runs[folder]


def _load(folder: Path, events_limit: int) -> dict[Path, RunResult]:
    """Return the results of a run and of its inner runs, by folder,
    in the order in which result.json has them.
    """
    records: list[JournalRecord] = []
    damage = ""
    lines = 0
    try:
        for record in read_journal(folder / JOURNAL):
            lines += isinstance(record, LogLine)
            if lines <= ROWS_LIMIT + 1 or not isinstance(record, LogLine):
                records.append(record)
            if len(records) > events_limit:
                damage = (
                    f"{JOURNAL} has more than {events_limit:,} events; "
                    "a report needs a run with fewer trials"
                )
                break
    except JournalDamaged as error:
        damage = str(error)
    except JournalRefused as error:
        records, damage = [], str(error)
    inner: dict[Path, RunResult] = {}
    runs = []
    for sub in (record for record in records if isinstance(record, SubRun)):
        path = folder / sub.folder
        is_inside = sub.folder not in ("", "..") and Path(sub.folder).name == sub.folder
        if is_inside and (path / JOURNAL).is_file():
            inner |= _load(path, events_limit)
            runs.append((sub, inner[path]))
        else:
            runs.append((sub, fold([], damage=f"there is no journal in the folder {sub.folder!r}")))
    return {folder: fold(records, damage=damage, runs=runs), **inner}


def _write(path: Path, data: bytes) -> None:
    """Replace the file in one step, so that nobody reads half a report."""
    part = path.with_name(path.name + ".part")
    part.write_bytes(data)
    part.replace(path)
