"""`straybit sweep`: remove what a killed run left behind."""

from __future__ import annotations

import sys

import click
import msgspec

from straybit.backends.containers.engine import find_engine
from straybit.backends.containers.leftovers import find_leftovers, remove
from straybit.cli._options import emit, json_option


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
    engine = find_engine(any_clock=True)
    found = find_leftovers(engine)
    told: list[dict[str, object]] = []
    stuck: list[str] = []
    for left in found:
        dead = left.alive is False or left.run in runs
        if dead and not dry_run:
            stuck += remove(engine, left)
        told.append({**msgspec.structs.asdict(left), "removed": dead and not dry_run})
        what = (
            f"{len(left.containers)} containers, {len(left.networks)} networks, "
            f"{len(left.volumes)} volumes"
        )
        verb = ("would be removed" if dry_run else "removed") if dead else _why_left(left.alive)
        click.echo(f"{left.run}: {what}: {verb}", err=as_json)
    for name in sorted(set(runs) - {left.run for left in found}):
        click.echo(f"{name}: nothing found", err=as_json)
    if as_json:
        emit(told)
    elif not found:
        click.echo("nothing to remove")
    for line in stuck:
        click.echo(f"straybit: {line}", err=True)
    sys.exit(2 if stuck else 0)


def _why_left(alive: bool | None) -> str:
    if alive:
        return "in use, left alone"
    return "left alone, since its process may still be running; to remove it, name it with --run"
