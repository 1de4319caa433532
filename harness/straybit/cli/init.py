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
from straybit.quoting import gate
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.description.description import FOR_KEY, KEY, Description
from straybit.targets.compose.description.own_file import split_files
from straybit.targets.compose.description.unusable import why_empty, why_unreadable
from straybit.targets.compose.drafting.data_places import as_json, describe_places
from straybit.targets.compose.drafting.description import DescriptionDraft
from straybit.targets.compose.drafting.draft import SuiteDraft
from straybit.targets.compose.drafting.risks import list_precautions, list_risks
from straybit.targets.compose.drafting.seen import SeenApplication
from straybit.targets.compose.drafting.watch import watch_application
from straybit_faults.client import ProxyError

SUITE = "examples/chaos"
SUFFIXES = (".py", ".ini", ".md")
"""The suite's own files. In a checkout, its folder may also hold caches and reports."""

TESTS = "test_chaos.py"
SETTINGS = "pytest.ini"
DESCRIPTION = "straybit.yaml"
_SETTINGS_TEXT = """\
[pytest]
# -v names each test, and quotes what detected its fault. With -rN, straybit's answer comes last.
addopts = -v -rN
straybit_target = {target}
# Derive these from your clients' timeouts.
straybit_budgets = detected=2s,recovered={recovered_s}s
"""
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
@click.argument("folder", type=click.Path(path_type=Path, file_okay=False), default="chaos-tests")
@click.option(
    "-f",
    "--file",
    type=click.Path(path_type=Path, exists=True, dir_okay=False),
    help="Write the suite for the services of this compose file, instead of the model of S3.",
)
@click.option(
    "--in-place",
    is_flag=True,
    help="With --file: attach to your own containers instead of a copy, now and in the tests.",
)
@click.option(
    "--may-pause",
    is_flag=True,
    help="With --file: if your containers never rest, pause them for the last pass of the copy.",
)
@click.option(
    "--data-json",
    type=click.Path(path_type=Path, dir_okay=False, writable=True),
    help="With --file: also write to FILE where the application keeps its data. It replaces FILE.",
)
def command(
    folder: Path,
    file: Path | None,
    *,
    in_place: bool,
    may_pause: bool,
    data_json: Path | None = None,
) -> None:
    """Write the chaos suite to FOLDER (default: chaos-tests).

    The suite has tests of MD5, CRC and recovery budgets, and a short storm.
    With --file, straybit starts a sealed copy of the application, sees who talks to whom, and
    describes that in FOLDER/straybit.yaml. For a store that it knows, it finds the settings of a
    driver, and tries them. Your own containers are only read.
    If FOLDER has that description and no tests, it only drafts the tests.
    If another of the suite's files exists already, nothing is written, and the exit code is 2.
    """
    if data_json and (in_place or file is None):
        mistake = "works only without --in-place" if in_place else "needs --file"
        raise click.UsageError(f"--data-json {mistake}.")
    if data_json and not (data_json.parent.is_dir() or data_json.parent == folder):
        raise click.UsageError(f"--data-json: there is no folder {data_json.parent}.")
    if file is not None:
        _draft_suite(folder, file, in_place=in_place, may_pause=may_pause, data_json=data_json)
    elif in_place or may_pause:
        raise click.UsageError("--in-place and --may-pause need --file.")
    else:
        _copy_suite(folder)


def _copy_suite(folder: Path) -> None:
    sources = sorted(path for path in bundled_path(SUITE).iterdir() if path.suffix in SUFFIXES)
    contents = {source.name: source.read_bytes() for source in sources}
    _write_files(folder, contents | {STORM: _STORM_TEXT.encode()})
    pytest = f"pytest {shlex.quote(str(folder))}"
    click.echo(f"Run it on processes:\n  {pytest}")
    click.echo("or in containers, behind Toxiproxy:")
    click.echo("  straybit image")
    click.echo(f"  {pytest} --straybit-backend=docker")


def _draft_suite(
    folder: Path, file: Path, *, in_place: bool, may_pause: bool, data_json: Path | None
) -> None:
    description_file = folder / DESCRIPTION
    is_described = os.path.lexists(description_file)
    _refuse_existing(folder, [TESTS] if is_described else [SETTINGS, TESTS])  # before attaching
    with one_line(ProxyError), closing(find_engine()) as engine:
        compose_file = _compose_file_of(file)
        if is_described:
            _require_description(description_file, compose_file)
        application = Application(engine, [str(description_file if is_described else compose_file)])
        seen = watch_application(application, say, in_place=in_place, may_pause=may_pause)
        taken = Description.__struct_fields__ if is_described else application.model.get(KEY) or ()
        description = DescriptionDraft(seen, taken)
        draft = SuiteDraft(seen, description)
        for sentence in draft.omissions:
            say(sentence)
        if not draft.source():
            raise ValueError(
                "Nothing was written, because no test fits: no service listens on a port, uses a "
                "store or has a `healthcheck`. If the services talk to each other, try again "
                "while the application is in use."
            )

    texts = {
        SETTINGS: _SETTINGS_TEXT.format(target=DESCRIPTION, recovered_s=draft.recovery_budget_s),
        DESCRIPTION: description.text(os.path.relpath(compose_file, folder.resolve())),
        TESTS: draft.source(),
    }
    kept = [name for name in (SETTINGS, DESCRIPTION) if os.path.lexists(folder / name)]
    _write_files(folder, {name: text.encode() for name, text in texts.items() if name not in kept})
    if data_json and not seen.description.copy:
        say(f"{data_json} was not written, because straybit lists the data only in a copy.")
    elif data_json:
        replace_files(data_json.parent, {data_json.name: as_json(seen.data_places)})
        click.echo(f"Wrote {data_json}")
    _summarize(folder, seen, description)


def _summarize(folder: Path, seen: SeenApplication, description: DescriptionDraft) -> None:
    if blanks := list(description.blanks()):
        click.echo(f"Replace these words in {folder / DESCRIPTION}:")
        for blank in blanks:
            click.echo(f"  {gate.quote(blank)}")
        click.echo("Until then, the tests of these services cannot run.")
        click.echo(f"More tests may fit after that. To get them, delete {TESTS}, and repeat init.")
    for line in (*description.callers.describe_checks(), *description.callers.describe_unchecked()):
        click.echo(line)
    for line in seen.gaps:
        if line not in seen.risks:
            click.echo(gate.quote(line))
    if seen.data_places:
        click.echo("Where the application keeps its data:")
        for line in describe_places(seen.data_places):
            click.echo(f"  {gate.quote(line)}")
    if seen.data_places:
        click.echo(
            "  Only what is there now can be tested. If that lacks uploads or rows, add some."
        )
    if risks := list_risks(seen):
        click.echo("These risks show without any test, worst first:")
        for risk in risks:
            click.echo(f"  {gate.quote(risk)}")
    for line in list_precautions(seen):
        click.echo(gate.quote(line))
    click.echo("Then run the suite:" if blanks else "Run the suite:")
    click.echo(f"  pytest {shlex.quote(str(folder))}")


def _compose_file_of(file: Path) -> Path:
    """Return the compose file that a file is, or describes."""
    (compose_file,), _ = split_files([str(file)])
    return Path(compose_file).resolve()


def _require_description(file: Path, compose_file: Path) -> None:
    """Refuse an existing file, unless it is `compose_file` or describes it."""
    described = _compose_file_of(file)
    if described == compose_file:
        return
    reason = f"It describes {os.path.relpath(described)}. Name another folder."
    if described == file.resolve():
        problem = why_unreadable(file) or why_empty(file) or f"has no top-level {FOR_KEY}."
        reason = f"It {problem} Correct it, or name another folder."
    raise click.UsageError(f"{file.parent} already has {file.name}; nothing was written. {reason}")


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
