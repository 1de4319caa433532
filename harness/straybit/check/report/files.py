"""The folder of a check: a journal, and four files that are made from the journal alone."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import msgspec

from straybit.check.report.page import check_html
from straybit.check.report.reader import RecordedCheck, read_check
from straybit.check.report.summary import check_markdown
from straybit.check.report.writer import CheckJournal
from straybit.check.result import CheckResult
from straybit.journal.file import JOURNAL
from straybit.journal.records import Expectation, RunStarted
from straybit.journal.result import RunResult
from straybit.report.ci import junit_xml

_FILES = (JOURNAL, "result.json", "report.html", "summary.md", "junit.xml")


def remove_files(folder: Path) -> None:
    """Create `folder`, and delete the files of an earlier check there. Raises OSError."""
    folder.mkdir(parents=True, exist_ok=True)
    for name in _FILES:
        (folder / name).unlink(missing_ok=True)


def rewrite(folder: Path) -> RunResult:
    """Write the four files from the folder's journal, and return the result. Raises OSError."""
    return write_reports(folder).run


def write_reports(folder: Path) -> RecordedCheck:
    """Write the four files from the folder's journal, and return the check. Raises OSError."""
    check = read_check(folder)
    result_json = msgspec.json.format(msgspec.json.encode(check.run), indent=2)
    _replace_file(folder / "result.json", result_json)
    _replace_file(folder / "report.html", check_html(check).encode())
    _replace_file(folder / "summary.md", check_markdown(check).encode())
    _replace_file(folder / "junit.xml", junit_xml(check.run))
    return check


def write_files(
    result: CheckResult,
    folder: Path,
    started: RunStarted,
    expectations: Sequence[Expectation] = (),
    trouble: str = "",
    *,
    is_interrupted: bool = False,
) -> RecordedCheck:
    """Write the journal and the four files of a finished check, such as one merged from xdist.

    `trouble` is why there is no verdict. Raises OSError.
    """
    remove_files(folder)
    journal = CheckJournal(folder, started, began=result.began or None)
    journal.close(result, expectations, trouble, is_interrupted=is_interrupted)
    return write_reports(folder)


def _replace_file(path: Path, content: bytes) -> None:
    """Replace a file in one step, so that readers never see a partial report."""
    partial = path.with_name(f"{path.name}.part")
    partial.write_bytes(content)
    partial.replace(path)
