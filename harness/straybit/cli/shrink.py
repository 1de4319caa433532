"""`straybit shrink`: find the smallest trial with the same outcome, and print it as a test."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import click

from straybit.campaign.reference.player import Player
from straybit.campaign.reference.shrink import paste, shrink
from straybit.campaign.spec import Setup
from straybit.cli._campaigns import backend_option, find_spec, stepped_options
from straybit.cli._errors import one_line
from straybit.cli._options import emit, json_option
from straybit.cli._screen import busy


@click.command("shrink")
@click.argument("ids", nargs=-1, required=True, metavar="TRIAL|FLIP...")
@click.option(
    "--run",
    "run_",
    type=click.Path(path_type=Path),
    help="Folder of the trial's campaign [default: the newest].",
)
@backend_option
@stepped_options
@json_option
def command(
    ids: tuple[str, ...], run_: Path | None, backend: str, setup: Setup, as_json: bool
) -> None:
    """Find the smallest trial with the same outcome, and print it as a test.

    It has the fewest nodes, the earliest message, the fewest bits and the fewest steps.
    Give the id of a trial in a campaign, or one or more flip ids with the options below.
    """
    with one_line(), busy("looking for a smaller trial"), closing(Player()) as player:
        spec, _, _ = find_spec(ids, run_, setup)
        found = shrink(spec, lambda candidate: player.attempts(backend, candidate)[-1])
    if as_json:
        emit(found)
        return
    click.echo(paste(found), nl=False)
    click.echo(
        f"# {found.played} trials done; {found.spec.setup.nodes} nodes, {found.trial.outcome}",
        err=True,
    )
