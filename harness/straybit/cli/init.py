"""`straybit init`: a chaos suite to run and to adapt."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterable, Mapping
from contextlib import closing
from pathlib import Path

import click

from straybit.backends.bundled import bundled_path
from straybit.backends.containers.engine import find_engine
from straybit.cli._applications import say
from straybit.cli._errors import one_line
from straybit.disk import replace_files
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.hints import KEY
from straybit.targets.compose.scaffold.draft import SuiteDraft
from straybit.targets.compose.scaffold.watch import watch_application
from straybit_faults.client import ProxyError

SUITE = "examples/chaos"
SUFFIXES = (".py", ".ini", ".md")
"""The suite's own files. In a checkout, its folder may also hold caches and reports."""

TESTS = "test_chaos.py"
SETTINGS = "pytest.ini"
_SETTINGS_TEXT = """\
[pytest]
# -v also prints what detected each fault, and how soon.
addopts = -v
straybit_target = {target}
# Derive these from your clients' timeouts.
straybit_budgets = detected=2s,recovered=30s
"""


@click.command("init")
@click.argument("folder", type=click.Path(path_type=Path, file_okay=False), default="chaos-tests")
@click.option(
    "-f",
    "--file",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    help="Write the suite for the services of this compose file, instead of the model of S3.",
)
def command(folder: Path, file: Path | None) -> None:
    """Write the chaos suite to FOLDER (default: chaos-tests).

    The suite has tests of MD5, CRC and recovery budgets.
    With --file, straybit attaches to the containers for a few seconds to see who talks to whom,
    and prints the lines that the compose file needs.
    If one of the suite's files exists already, nothing is written, and the exit code is 2.
    """
    if file is None:
        _copy_suite(folder)
    else:
        _draft_suite(folder, file)


def _copy_suite(folder: Path) -> None:
    sources = sorted(path for path in bundled_path(SUITE).iterdir() if path.suffix in SUFFIXES)
    _write_files(folder, {source.name: source.read_bytes() for source in sources})
    pytest = f"pytest {shlex.quote(str(folder))}"
    click.echo(f"Run it on processes:\n  {pytest}")
    click.echo("or in containers, behind Toxiproxy:")
    click.echo("  straybit image")
    click.echo(f"  {pytest} --straybit-backend=docker")


def _draft_suite(folder: Path, file: Path) -> None:
    _refuse_existing(folder, (SETTINGS, TESTS))  # before anything is attached
    with one_line(ProxyError), closing(find_engine()) as engine:
        draft = SuiteDraft(watch_application(Application(engine, [str(file)]), say))
        for sentence in draft.omissions():
            say(sentence)
        if not draft.source():
            raise ValueError("Nothing was written. Try again while the application is in use.")

    target = os.path.relpath(file.resolve(), folder.resolve())
    settings = _SETTINGS_TEXT.format(target=target)
    _write_files(folder, {SETTINGS: settings.encode(), TESTS: draft.source().encode()})
    if lines := list(draft.missing_hints()):
        click.echo(f"Add these lines to {file}, and replace the words in capitals:\n")
        click.echo("\n  ".join([f"{KEY}:", *lines]) + "\n")
    click.echo(f"Run the suite:\n  pytest {shlex.quote(str(folder))}")


def _refuse_existing(folder: Path, names: Iterable[str]) -> None:
    if existing := [name for name in names if os.path.lexists(folder / name)]:
        raise click.UsageError(
            f"{folder} already has {', '.join(existing)}; nothing was written. Name another folder."
        )


def _write_files(folder: Path, contents: Mapping[str, bytes]) -> None:
    _refuse_existing(folder, contents)
    folder.mkdir(parents=True, exist_ok=True)
    replace_files(folder, contents)
    for name in contents:
        click.echo(f"Wrote {folder / name}")
