"""`straybit sweep`: remove what a killed run left behind."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import gettempdir

import click
import msgspec

from straybit.backends.containers.engine import Engine, find_engine
from straybit.backends.containers.leftovers import find_leftovers, remove
from straybit.backends.containers.owner import RUN
from straybit.backends.temporary import find_abandoned_folders
from straybit.cli._options import emit, json_option
from straybit.quoting.gate import quote
from straybit.targets.compose.containers.application import CONFIG_FILES


@click.command("sweep")
@click.option(
    "--run",
    "runs",
    multiple=True,
    metavar="ID",
    help="Also remove this run, no matter who started it.",
)
@click.option("--dry-run", is_flag=True, help="Print what would be removed, and exit.")
@json_option
def command(runs: tuple[str, ...], dry_run: bool, as_json: bool) -> None:
    """Remove containers, networks, volumes and temporary files of runs that were killed.

    Runs of other machines, and clusters that you started with `docker compose up`,
    are kept unless you name them.
    The exit code is 2 if something could not be removed.
    """
    engine = find_engine()
    leftovers = find_leftovers(engine)
    folders = find_abandoned_folders(_list_temporary_places(engine))
    rows: list[dict[str, object]] = []
    failures: list[str] = []
    for leftover in leftovers:
        is_removable = leftover.alive is False or leftover.run in runs
        is_removed = is_removable and not dry_run
        if is_removed:
            failures += remove(engine, leftover)
        row = msgspec.structs.asdict(leftover)
        del row["guests"]
        rows.append({**row, "removed": is_removed})

        counts = (
            f"{len(leftover.containers)} containers, {len(leftover.networks)} networks, "
            f"{len(leftover.volumes)} volumes"
        )
        action = _describe_action(leftover.alive, is_removable=is_removable, dry_run=dry_run)
        click.echo(quote(f"{leftover.run}: {counts}: {action}"), err=as_json)

    for folder in folders:
        if not dry_run:
            failures += _remove_folder(folder)
        action = _describe_action(alive=False, is_removable=True, dry_run=dry_run)
        click.echo(quote(f"{folder}: temporary files: {action}"), err=as_json)

    for name in sorted(set(runs) - {leftover.run for leftover in leftovers}):
        click.echo(f"{name}: nothing found", err=as_json)
    if as_json:
        emit(rows)
    elif not (leftovers or folders):
        click.echo("nothing to remove")
    for failure in failures:
        click.echo(quote(f"straybit: {failure}"), err=True)
    sys.exit(2 if failures else 0)


def _list_temporary_places(engine: Engine) -> Iterator[Path]:
    """Yield our temporary folder, and that of each copy: its run may have had another TMPDIR."""
    yield Path(gettempdir())
    for summary in engine.containers(RUN):
        if files := summary.labels.get(CONFIG_FILES):
            yield Path(files.partition(",")[0]).parent.parent


def _remove_folder(folder: Path) -> list[str]:
    """Return the error, if any. The run's guardian may be removing the folder, too."""
    shutil.rmtree(folder, ignore_errors=True)
    return [f"{folder} cannot be removed"] if folder.exists() else []


def _describe_action(alive: bool | None, *, is_removable: bool, dry_run: bool) -> str:
    """Say what happens to a run's leftovers. `alive` is None if its process cannot be seen."""
    if is_removable:
        return "would be removed" if dry_run else "removed"
    if alive:
        return "in use, left alone"
    return "left alone, since its process may still be running; to remove it, name it with --run"
