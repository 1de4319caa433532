"""`straybit report`: regenerate a run's reports from its journal."""

from __future__ import annotations

import sys
from contextlib import suppress
from pathlib import Path

import click

from straybit.campaign.files import is_campaign
from straybit.campaign.files import rewrite as rewrite_campaign
from straybit.campaign.store import StoreError
from straybit.check.report.files import rewrite as rewrite_check
from straybit.cli._findings import describe_missing_journal
from straybit.cli._screen import Screen, busy
from straybit.disk import DiskFull
from straybit.disrupt.files import rewrite as rewrite_disrupt
from straybit.follow.files import rewrite as rewrite_follow
from straybit.journal.file import JOURNAL, JournalError, read_journal
from straybit.journal.records import Detail, Trial
from straybit.journal.result import RunResult, exit_code
from straybit.report.write import write_reports


@click.command("report")
@click.argument("folder", type=click.Path(path_type=Path), metavar="DIR")
@click.option("--json", "as_json", is_flag=True, help="Print only the result, as JSON.")
def command(folder: Path, as_json: bool) -> None:
    """Write result.json, report.html, summary.md and junit.xml of a run again, from its journal.

    DIR is the folder of any run: a check, a campaign, a scenario, and so on.
    The exit code is that of the run, or 2 if the journal is damaged.
    """
    kind = _kind_of_run(folder)
    try:
        with busy(f"reading {folder}"):  # a long run's journal takes a while
            result = _regenerate_reports(folder, kind)
    except DiskFull:
        raise
    except StoreError as error:
        raise click.UsageError(str(error)) from None
    except OSError as error:
        raise click.UsageError(
            f"{folder} cannot be written: {error.strerror}; copy it to another place"
        ) from None
    Screen(as_json=as_json).show(result, folder)
    sys.exit(exit_code(result.verdict))


def _kind_of_run(folder: Path) -> str:
    """Return the name of the run's command, or "" for a run that uses the generic report.

    Raises click.UsageError if the folder has no journal.
    """
    with suppress(JournalError):
        if is_campaign(folder):
            return "campaign"
    if not (folder / JOURNAL).is_file():
        raise click.UsageError(describe_missing_journal(folder))

    with suppress(JournalError):  # the generic report will describe the error
        for record in read_journal(folder / JOURNAL):
            if isinstance(record, Detail):
                return record.of
            if isinstance(record, Trial):  # a Detail comes before the first trial
                break
    return ""


def _regenerate_reports(folder: Path, kind: str) -> RunResult:
    if kind == "campaign":
        return rewrite_campaign(folder)
    if kind == "check":
        return rewrite_check(folder)
    if kind == "follow":
        return rewrite_follow(folder)
    if kind == "disrupt":
        return rewrite_disrupt(folder)
    return write_reports(folder)
