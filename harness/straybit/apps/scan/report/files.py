"""The folder of a check: a journal, and four files that are made from the journal alone."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

import msgspec

from straybit.apps.scan.report.coverage import row_name
from straybit.apps.scan.report.page import check_html
from straybit.apps.scan.report.reader import RecordedCheck, read_check
from straybit.apps.scan.report.summary import check_markdown
from straybit.apps.scan.report.writer import CheckJournal
from straybit.apps.scan.result import CheckResult
from straybit.apps.scan.values import Protection
from straybit.disk import replace_files
from straybit.engine.capture.candidates import PlannedFlip
from straybit.engine.experiment.baseline_file import (
    refuse_to_overwrite,
)
from straybit.journal.file import JOURNAL
from straybit.journal.records import Expectation, RunStarted
from straybit.journal.result import RunResult
from straybit.report.run_junit import RunCase, run_junit_xml, without_verdict

_FILES = (JOURNAL, "result.json", "report.html", "summary.md", "junit.xml")


def remove_files(folder: Path, baseline: Path | None = None) -> None:
    """Create `folder`, and delete the files of an earlier check there.

    Raises OSError, and ValueError if the baseline is one of these files.
    """
    refuse_to_overwrite(baseline, folder, _FILES)
    folder.mkdir(parents=True, exist_ok=True)
    for name in _FILES:
        (folder / name).unlink(missing_ok=True)


def rewrite(folder: Path) -> RunResult:
    """Write the four files from the folder's journal, and return the result. Raises OSError."""
    return write_reports(folder).run


def write_reports(folder: Path) -> RecordedCheck:
    """Write the four files from the folder's journal, and return the check. Raises OSError."""
    check = read_check(folder)
    files = {
        "result.json": msgspec.json.format(msgspec.json.encode(check.run), indent=2),
        "report.html": check_html(check).encode(),
        "summary.md": check_markdown(check).encode(),
        "junit.xml": run_junit_xml(check.run, _unjudged(check)),
    }
    replace_files(folder, files)
    return check


def write_files(
    result: CheckResult,
    folder: Path,
    started: RunStarted,
    expectations: Sequence[Expectation] = (),
    trouble: str = "",
    *,
    is_interrupted: bool = False,
    ends_tls: bool = False,
) -> RecordedCheck:
    """Write the journal and the four files of a finished check, such as one merged from xdist.

    `trouble` is why there is no verdict. Raises OSError.
    """
    remove_files(folder)
    journal = CheckJournal(folder, started, began=result.began or None, ends_tls=ends_tls)
    journal.close(result, expectations, trouble, is_interrupted=is_interrupted)
    return write_reports(folder)


def _unjudged(check: RecordedCheck) -> Iterator[RunCase]:
    for line in check.run.log:
        if line.what == "skipped":
            yield without_verdict(line.service, str(line.fields["why"]))
    for flip in check.flips:
        if not flip.repetition.evidence.delivered:
            flip_id = str(flip.repetition.planned.flip)
            yield without_verdict(f"fault {flip.id}", "the flip was not delivered", flip_id)
    result = CheckResult(seed=check.run.seed, targets=(), repetitions=tuple(check.repetitions))
    planned_by_key = {flip.planned.value_key: flip.planned for flip in result.repetitions}
    for key in result.unjudged():
        yield _value_case(planned_by_key[key], "all its flips were inconclusive")
    for value in check.coverage.values:
        if value.verdict is Protection.UNCLEAR:
            yield _value_case(value.planned, "it is unclear whether a check protects it")
    for part in check.unread:
        yield without_verdict(f"traffic on {part.link}", part.reason, part.advice)


def _value_case(planned: PlannedFlip, reason: str) -> RunCase:
    return without_verdict(f"value {planned.value} in {row_name(planned)}", reason)
