"""`straybit report`: regenerate the reports from the journal."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from straybit.campaign.store import DATABASE
from straybit.cli._screen import Screen, busy
from straybit.journal.file import JOURNAL
from straybit.journal.result import exit_code
from straybit.report.write import write_reports


@click.command("report")
@click.argument("folder", type=click.Path(path_type=Path), metavar="DIR")
@click.option("--json", "as_json", is_flag=True, help="Print only result.json.")
def command(folder: Path, as_json: bool) -> None:
    """Regenerate result.json, report.html, summary.md and junit.xml of a run from its journal.

    The exit code is that of the run, or 2 if the journal is damaged.
    """
    if (folder / DATABASE).is_file():
        raise click.UsageError(
            f"{folder} belongs to a campaign; "
            f"`straybit campaign --resume {folder}` regenerates its map"
        )
    if not (folder / JOURNAL).is_file():
        raise click.UsageError(
            f"{folder} has no {JOURNAL}: name a run's folder, such as straybit-out/RUN ID"
        )
    screen = Screen(as_json=as_json)
    try:
        with busy(f"reading {folder}"):  # a long run's journal takes a while
            result = write_reports(folder)
    except OSError as error:
        raise click.UsageError(
            f"{folder} cannot be written: {error.strerror}; copy it to another place"
        ) from None
    screen.show(result, folder)
    sys.exit(exit_code(result.verdict))
