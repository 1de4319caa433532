"""`straybit init`: a chaos suite to run and to adapt."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from pathlib import Path

import click

from straybit.backends.bundled import bundled_path
from straybit.cli._applications import say
from straybit.cli._draft import draft_suite, print_findings, write_files
from straybit.cli._project import Project, files_option, find_project
from straybit.disk import replace_files
from straybit.inputs.suite_files import FOLDER
from straybit.quoting import gate
from straybit.targets.compose.drafting.data_places import as_json
from straybit.targets.compose.drafting.risks import list_precautions

SUITE = "examples/chaos"
SUFFIXES = (".py", ".ini", ".md")
"""The suite's own files. In a checkout, its folder may also hold caches and reports."""

STORM = "test_storm.py"
_STORM_TEXT = '''\
"""A short storm. With --straybit-backend=sim, the same seed gives the same history."""

from straybit import Storm


def test_a_storm_does_no_harm(cluster):
    # This is too short to combine faults. At night, add --straybit-storm=10m --straybit-seed=random
    with cluster.trial(Storm(seconds=30, nodes="eu")):
        pass  # after each round of faults, the cluster must recover in time, with all its data
'''


@click.command("init")
@click.argument("folder", type=click.Path(path_type=Path, file_okay=False), required=False)
@files_option
@click.option(
    "--model",
    is_flag=True,
    help="Write the suite for straybit's model of S3, even if there is a compose file.",
)
@click.option(
    "--in-place",
    is_flag=True,
    help="Attach to your own containers instead of a copy, now and in the tests.",
)
@click.option(
    "--may-pause",
    is_flag=True,
    help="If your containers never rest, pause them for the last pass of the copy.",
)
@click.option(
    "--data-json",
    type=click.Path(path_type=Path, dir_okay=False, writable=True),
    help="Also write to FILE where the application keeps its data. It replaces FILE.",
)
def command(
    folder: Path | None,
    files: Sequence[Path],
    *,
    model: bool,
    in_place: bool,
    may_pause: bool,
    data_json: Path | None,
) -> None:
    """Draft the tests of your compose application in FOLDER (default: chaos-tests).

    straybit finds the compose files as `docker compose` does. It starts a sealed copy of the
    application, sees who talks to whom and where the data is, and describes that in
    FOLDER/straybit.yaml. Your own containers are only read.
    If FOLDER has that description and no tests, it only drafts the tests.
    If another of the suite's files exists already, nothing is written, and the exit code is 2.

    Without any compose file, or with --model, it writes the chaos suite for straybit's model of S3:
    tests of MD5, CRC and recovery budgets, and a short storm.
    """
    needs_application = in_place or may_pause or data_json
    if model and (files or needs_application):
        raise click.UsageError("--model cannot be used with other options.")
    if model:
        _copy_suite(folder or Path(FOLDER))
        return

    project = find_project(folder, files)
    if project.files or project.is_described:
        _draft_suite(project, in_place=in_place, may_pause=may_pause, data_json=data_json)
    elif needs_application:
        raise click.UsageError(
            "--in-place, --may-pause and --data-json need a compose file, and there is none in "
            "this folder or above it. Name it with --file."
        )
    else:
        click.echo("There is no compose file in this folder or above it.")
        _copy_suite(project.folder)


def _copy_suite(folder: Path) -> None:
    sources = sorted(path for path in bundled_path(SUITE).iterdir() if path.suffix in SUFFIXES)
    contents = {source.name: source.read_bytes() for source in sources}
    write_files(folder, contents | {STORM: _STORM_TEXT.encode()})
    pytest = f"pytest {shlex.quote(str(folder))}"
    click.echo("This suite tests straybit's model of S3. For your own application, use --file.")
    click.echo(f"Run it on processes:\n  {pytest}")
    click.echo("or in containers, behind Toxiproxy:")
    click.echo("  straybit image")
    click.echo(f"  {pytest} --straybit-backend=docker")


def _draft_suite(
    project: Project, *, in_place: bool, may_pause: bool, data_json: Path | None
) -> None:
    if data_json and in_place:
        raise click.UsageError("--data-json works only without --in-place.")
    if data_json and not (data_json.parent.is_dir() or data_json.parent == project.folder):
        raise click.UsageError(f"--data-json: there is no folder {data_json.parent}.")

    draft = draft_suite(project, in_place=in_place, may_pause=may_pause)
    if data_json and not draft.seen.description.copy:
        say(f"{data_json} was not written, because straybit lists the data only in a copy.")
    elif data_json:
        replace_files(data_json.parent, {data_json.name: as_json(draft.seen.data_places)})
        click.echo(f"Wrote {data_json}")

    print_findings(draft, project)
    for line in list_precautions(draft.seen):
        click.echo(gate.quote(line))
    click.echo("\nThen run the suite:" if any(draft.description.blanks()) else "\nRun the suite:")
    click.echo(f"  straybit test {shlex.quote(str(project.folder))}")
