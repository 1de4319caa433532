"""`straybit test`: draft a suite if there is none, run it, and exit with the verdict."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Sequence
from pathlib import Path

import click
import pytest

from straybit.cli._applications import say
from straybit.cli._draft import draft_suite, print_findings
from straybit.cli._errors import one_line
from straybit.cli._launcher import find_launcher
from straybit.cli._project import Project, files_option, find_project, list_files
from straybit.inputs.suite_files import DESCRIPTION
from straybit.pytest_plugin.commands import RUNNER
from straybit.pytest_plugin.verdict import VerdictReader
from straybit.targets.compose.copying.addresses import setting
from straybit.targets.compose.description.files import described_files

_TEST_FILES = ("test_*.py", "*_test.py")
"""The files that pytest collects by default."""
_MODEL_TESTS = ("test_gossip.py", "test_load_balancer.py")
"""Files of the suite that `straybit init --model` writes."""


class _PassingCommand(click.Command):
    """A command whose only argument takes all words that are not its own options.

    click's `ignore_unknown_options` is not enough: it would find our `-f` in pytest's `-rf`.
    """

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        own: list[str] = []
        others: list[str] = []
        words = iter(args)
        for word in words:
            if word == "--":
                others += words
            elif word in ("-f", "--file"):
                own.append(f"--file={next(words, '')}")
            elif word in ("-h", "--help") or word.startswith("--file="):
                own.append(word)
            else:
                others.append(word)
        return super().parse_args(ctx, [*own, "--", *others])


@click.command("test", cls=_PassingCommand)
@files_option
@click.argument("arguments", nargs=-1, metavar="[FOLDER] [PYTEST_OPTIONS]...")
def command(files: Sequence[Path], arguments: Sequence[str]) -> None:
    """Test a sealed copy of your compose application, and say what it loses.

    It finds the compose files as `docker compose` does. If FOLDER (default: chaos-tests) has no
    tests, it drafts them, as `straybit init` does. Then it runs them with pytest.

    All other options go to pytest, as in `straybit test -k reboot` or `straybit test
    --last-failed`. FOLDER must come before them. It may also be a file of tests, or a test's id.

    The exit code is 1 if a test has failed. Otherwise, it is 2 if a test has no verdict or nothing
    was tested, and else 0.
    """
    has_path = bool(arguments) and not arguments[0].startswith("-")
    path, options = (arguments[0], arguments[1:]) if has_path else ("", arguments)
    if path.lower().endswith((".yaml", ".yml")):
        raise click.UsageError(f"Name a compose file with an option: --file {shlex.quote(path)}")

    file = Path(path.partition("::")[0])
    if file.suffix == ".py":
        _check_suite(find_project(file.parent, files), has_files=bool(files))
    else:
        project = find_project(file if path else None, files)
        _prepare_suite(project, has_files=bool(files))
        path = str(project.folder)

    reader = VerdictReader()
    with setting({RUNNER: shlex.join([*find_launcher(), "test"])}):
        status = pytest.main([path, *options], plugins=[reader])
    code, reason = reader.judge(status)
    if reason:
        say(f"straybit: no verdict: {reason}")
    sys.exit(code)


def _prepare_suite(project: Project, *, has_files: bool) -> None:
    """Draft the suite, or check that the existing one is what the user means."""
    if project.folder.exists() and not project.folder.is_dir():
        raise click.UsageError(f"{project.folder} is no folder, and no file of tests.")
    if any(next(project.folder.rglob(pattern), None) for pattern in _TEST_FILES):
        _check_suite(project, has_files=has_files)
    elif project.files or project.is_described:
        print_findings(draft_suite(project), project)
        click.echo()
    else:
        raise click.UsageError(
            f"There are no tests in {project.folder}, and no compose file in this folder or above "
            "it. Go to your application's folder, or name its file with --file. "
            "To try straybit on its model of S3, run `straybit init --model` first."
        )


def _check_suite(project: Project, *, has_files: bool) -> None:
    """Raise click.UsageError if the suite would not test the user's compose files."""
    folder = shlex.quote(str(project.folder))
    if project.is_described:
        if has_files:
            with one_line():
                project.require_same_files()
        if described := described_files(project.description):
            say(f"Testing {list_files(described)} with the suite in {folder}.")
    elif has_files:
        raise click.UsageError(
            f"{folder} has tests, but no {DESCRIPTION}, so --file would have no effect. "
            "Leave that option out, or name another folder."
        )
    elif project.files and all(os.path.lexists(project.folder / name) for name in _MODEL_TESTS):
        raise click.UsageError(
            f"{folder} tests straybit's model of S3, and not {list_files(project.files)}. "
            f"To test your application, remove that folder, or name another. "
            f"To test the model, run `pytest {folder}`."
        )
