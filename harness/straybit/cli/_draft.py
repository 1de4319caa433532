"""Draft the suite of a compose application, write its files, and say what was found."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

import click

from straybit.backends.containers.engine import Engine, find_engine
from straybit.cli._applications import say
from straybit.cli._errors import one_line
from straybit.cli._project import Project, compose_files_of, list_files
from straybit.disk import replace_files
from straybit.inputs.suite_files import DESCRIPTION, SETTINGS, TESTS
from straybit.quoting import gate
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.group import STARTED
from straybit.targets.compose.description.description import KEY, Description
from straybit.targets.compose.drafting.data_places import describe_places
from straybit.targets.compose.drafting.description import DescriptionDraft
from straybit.targets.compose.drafting.draft import SuiteDraft
from straybit.targets.compose.drafting.risks import list_risks
from straybit.targets.compose.drafting.seen import SeenApplication
from straybit.targets.compose.drafting.watch import watch_application
from straybit_faults.client import ProxyError

_SETTINGS_TEXT = """\
[pytest]
# -v names each test. With -rN, straybit's answer comes last.
addopts = -v -rN
straybit_target = {target}
# Derive these from your clients' timeouts.
straybit_budgets = detected=2s,recovered={recovered_s}s
"""


@dataclass(frozen=True)
class Draft:
    """What straybit has `seen` of an application, and what it has made of that."""

    seen: SeenApplication
    description: DescriptionDraft
    suite: SuiteDraft


def draft_suite(project: Project, *, in_place: bool = False, may_pause: bool = False) -> Draft:
    """Watch the application, and write the files that its suite lacks. Raises click.UsageError."""
    folder, is_described = project.folder, project.is_described
    refuse_existing(folder, [TESTS] if is_described else [SETTINGS, TESTS])  # before attaching
    with one_line(ProxyError), closing(find_engine()) as engine:
        if is_described and project.is_named:
            project.require_same_files()
        files = _choose_files(project, engine)
        say(f"Drafting tests for {list_files(files)}.")
        sources = [project.description] if is_described else files
        application = Application(engine, [str(file) for file in sources])
        seen = watch_application(application, say, in_place=in_place, may_pause=may_pause)
        taken = Description.__struct_fields__ if is_described else application.model.get(KEY) or ()
        description = DescriptionDraft(seen, taken)
        suite = SuiteDraft(seen, description)
        if not suite.source():
            for sentence in suite.omissions:
                say(sentence)
            raise ValueError(
                "Nothing was written, because no test fits: no service listens on a port, uses a "
                "store or has a `healthcheck`. If the services talk to each other, try again "
                "while the application is in use."
            )

    texts = {
        SETTINGS: _SETTINGS_TEXT.format(target=DESCRIPTION, recovered_s=suite.recovery_budget_s),
        DESCRIPTION: description.text(*(os.path.relpath(file, folder.resolve()) for file in files)),
        TESTS: suite.source(),
    }
    kept = [name for name in (SETTINGS, DESCRIPTION) if os.path.lexists(folder / name)]
    write_files(folder, {name: text.encode() for name, text in texts.items() if name not in kept})
    return Draft(seen, description, suite)


def _choose_files(project: Project, engine: Engine) -> Sequence[Path]:
    """Return the compose files. An override is left out if the application runs without it."""
    if project.is_described:
        return compose_files_of([project.description])
    if project.is_named or len(project.files) == 1:
        return compose_files_of(project.files)
    main = Application(engine, [str(project.files[0])])
    if not main.summaries(*STARTED):
        return project.files
    return [file for file in project.files if file in main.files]


def print_findings(draft: Draft, project: Project) -> None:
    """Print what the user must do, then what is at risk, and then what is and is not tested."""
    for line in _list_findings(draft, project):
        click.echo(gate.quote(line))


def _list_findings(draft: Draft, project: Project) -> Iterator[str]:
    seen, callers = draft.seen, draft.description.callers
    if blanks := list(draft.description.blanks()):
        yield from _section(f"Replace these words in {project.description}:", blanks)
        yield "Until then, the tests of these services cannot run."
        yield f"More tests may fit after that. To get them, delete {TESTS}, and repeat init."
    yield from _section("These risks show without any test, worst first:", list_risks(seen))
    if seen.data_places:
        places = describe_places(seen.data_places)
        yield from _section("Where the application keeps its data:", list(places))
        yield "  Only what is there now can be tested. If that lacks uploads or rows, add some."
    yield ""
    yield from callers.describe_checks()
    yield from callers.describe_unchecked()
    yield from (line for line in seen.gaps if line not in seen.risks)
    yield from draft.suite.gaps


def _section(title: str, lines: Sequence[str]) -> list[str]:
    return ["", title, *(f"  {line}" for line in lines)] if lines else []


def refuse_existing(folder: Path, names: Iterable[str]) -> None:
    """Raise click.UsageError if `folder` has a file with one of these names."""
    if existing := [name for name in names if os.path.lexists(folder / name)]:
        raise click.UsageError(
            f"{folder} already has {', '.join(existing)}; nothing was written. Name another folder."
        )


def write_files(folder: Path, contents: Mapping[str, bytes]) -> None:
    """Write new files, by their names. Raises click.UsageError if one of them exists."""
    refuse_existing(folder, contents)
    folder.mkdir(parents=True, exist_ok=True)
    replace_files(folder, contents)
    for name in contents:
        click.echo(f"Wrote {folder / name}")
