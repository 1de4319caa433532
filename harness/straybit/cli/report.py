"""`straybit report`: regenerate a run's reports from its journal, or merge several runs."""

from __future__ import annotations

import sys
from contextlib import suppress
from pathlib import Path

import click

from straybit.apps.disrupt.files import rewrite as rewrite_disrupt
from straybit.apps.disrupt.shards import JOINED_FOLDER, is_shard, join_shards
from straybit.apps.follow.files import rewrite as rewrite_follow
from straybit.apps.scan.report.files import rewrite as rewrite_check
from straybit.cli._applications import say
from straybit.cli._checksum_map import print_map
from straybit.cli._errors import one_line
from straybit.cli._findings import describe_missing_journal
from straybit.cli._screen import Screen, busy
from straybit.cli._suites import print_suite
from straybit.cli.disrupt import print_report
from straybit.disk import DiskFull
from straybit.journal.file import JOURNAL, JournalError, read_journal
from straybit.journal.records import Detail, Trial
from straybit.journal.result import RunResult, exit_code
from straybit.report.merge.files import MERGED_FOLDER, merge_runs
from straybit.report.merge.jobs import needs_merge
from straybit.report.write import write_reports
from straybit.search.campaign.files import is_campaign
from straybit.search.campaign.files import rewrite as rewrite_campaign
from straybit.search.campaign.store import StoreError
from straybit.search.checksum_map.report import rewrite as rewrite_checksum_map


@click.command("report")
@click.argument(
    "folders", type=click.Path(path_type=Path), metavar="DIR...", nargs=-1, required=True
)
@click.option(
    "--out",
    type=click.Path(path_type=Path, file_okay=False),
    help=f"Folder for a merged report. Default: {MERGED_FOLDER}, or {JOINED_FOLDER} for shards.",
)
@click.option("--json", "as_json", is_flag=True, help="Print only the result, as JSON.")
def command(folders: tuple[Path, ...], out: Path | None, as_json: bool) -> None:
    """Write result.json, report.html, summary.md and junit.xml of a run again, from its journal.

    DIR is the folder of any run: a suite, a campaign, a scenario, and so on.
    The folders of several pytest runs, or a folder that contains them, are merged into one report.
    The folders of `straybit disrupt --shard` are joined. No part of either may be missing.
    The exit code is that of the run, or 2 if the journal is damaged.
    """
    if needs_merge(folders):
        kind, folder = "pytest", out or MERGED_FOLDER
        result = _merge(folders, folder)
    else:
        folder = folders[0]
        kind, *_ = map(_kind_of_run, folders)
        if len(folders) > 1 or (kind == "disrupt" and is_shard(folder)):
            folder = out or JOINED_FOLDER
            with one_line():
                result = join_shards(folders, folder)
        else:
            result = _regenerate(folder, kind)

    if kind == "disrupt" and not as_json:
        print_report(folder, prints_json=False)
        for reason in result.reasons:
            say(f"No verdict: {reason}")
    elif kind == "protection":
        print_map(folder, result, as_json=as_json)
    else:
        screen = Screen(as_json=as_json)
        if result.tests:
            print_suite(result, screen)
        screen.show(result, folder)
    sys.exit(exit_code(result.verdict))


def _merge(folders: tuple[Path, ...], out: Path) -> RunResult:
    with one_line(), busy("merging"):
        result = merge_runs(folders, out)
    if len(folders) == 1 and not (folders[0] / "report.html").exists():
        with suppress(OSError):  # a job that was killed gets its own reports, too
            write_reports(folders[0])
    return result


def _regenerate(folder: Path, kind: str) -> RunResult:
    try:
        with busy(f"reading {folder}"):  # a long run's journal takes a while
            return _regenerate_reports(folder, kind)
    except DiskFull:
        raise
    except StoreError as error:
        raise click.UsageError(str(error)) from None
    except OSError as error:
        raise click.UsageError(
            f"{folder} cannot be written: {error.strerror}; copy it to another place"
        ) from None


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
    if kind == "protection":
        return rewrite_checksum_map(folder)
    return write_reports(folder)
