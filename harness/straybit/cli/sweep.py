"""`straybit sweep`: remove what a killed run left behind."""

from __future__ import annotations

import sys

import click
import msgspec

from straybit.backends.containers.engine import find_engine
from straybit.backends.containers.leftovers import find_leftovers, remove
from straybit.cli._options import emit, json_option
from straybit.quoting.gate import quote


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
    """Remove containers, networks and volumes of runs that were killed.

    Runs of other machines, and clusters that you started with `docker compose up`,
    are kept unless you name them.
    The exit code is 2 if something could not be removed.
    """
    engine = find_engine()
    leftovers = find_leftovers(engine)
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

    for name in sorted(set(runs) - {leftover.run for leftover in leftovers}):
        click.echo(f"{name}: nothing found", err=as_json)
    if as_json:
        emit(rows)
    elif not leftovers:
        click.echo("nothing to remove")
    for failure in failures:
        click.echo(quote(f"straybit: {failure}"), err=True)
    sys.exit(2 if failures else 0)


def _describe_action(alive: bool | None, *, is_removable: bool, dry_run: bool) -> str:
    """Say what happens to a run's leftovers. `alive` is None if its process cannot be seen."""
    if is_removable:
        return "would be removed" if dry_run else "removed"
    if alive:
        return "in use, left alone"
    return "left alone, since its process may still be running; to remove it, name it with --run"
