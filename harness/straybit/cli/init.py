"""`straybit init`: a copy of the chaos suite, to run and to adapt."""

from __future__ import annotations

import os
import shlex
from pathlib import Path

import click

from straybit.backends.bundled import bundled_path

SUITE = "examples/chaos"
SUFFIXES = (".py", ".ini", ".md")
"""The suite's own files. In a checkout, its folder may also hold caches and reports."""


@click.command("init")
@click.argument("folder", type=click.Path(path_type=Path, file_okay=False), default="chaos-tests")
def command(folder: Path) -> None:
    """Write the chaos suite to FOLDER (default: chaos-tests).

    The suite has tests of MD5, CRC and recovery budgets.
    If one of its files exists already, nothing is written, and the exit code is 2.
    """
    sources = sorted(path for path in bundled_path(SUITE).iterdir() if path.suffix in SUFFIXES)
    existing = [source.name for source in sources if os.path.lexists(folder / source.name)]
    if existing:
        raise click.UsageError(
            f"{folder} already has {', '.join(existing)}; nothing was written. Name another folder."
        )
    folder.mkdir(parents=True, exist_ok=True)
    for source in sources:
        with (folder / source.name).open("xb") as copy:
            copy.write(source.read_bytes())
        click.echo(f"Wrote {folder / source.name}")
    pytest = f"pytest {shlex.quote(str(folder))}"
    click.echo(f"Run it on processes:\n  {pytest}")
    click.echo("or in containers, behind Toxiproxy:")
    click.echo("  straybit image")
    click.echo(f"  {pytest} --straybit-backend=docker")
