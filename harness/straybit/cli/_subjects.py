"""What `follow` and `disrupt` have in common: their options, and the folder of a run."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

import click

from straybit.backends.signals import interruption
from straybit.cli._applications import application_options, may_restart_option
from straybit.cli._options import F, convert, together
from straybit.experiment.baseline_file import (
    is_same_file,
    refuse_to_overwrite,
)
from straybit.journal.file import Journal
from straybit.journal.records import Error, Interrupted
from straybit.quoting import gate


def _parse_pair(text: str) -> tuple[str, str]:
    service, _, setting = text.partition("=")
    if not service or not setting:
        raise ValueError(f"Expected SERVICE=TEXT, not {gate.quote(text)!r}.")
    return service, setting


def option_by_service(name: str, metavar: str, help_text: str) -> Callable[[F], F]:
    """Return an option that takes a text for each service."""
    return click.option(
        name,
        multiple=True,
        callback=convert(_parse_pair),
        metavar=f"SERVICE={metavar}",
        help=help_text,
    )


def subject_options(command: F) -> F:
    """Add the options that name an application, its data, and what may be done to it."""
    options: Callable[[F], F] = together(
        application_options,
        click.option(
            "--through",
            multiple=True,
            metavar="VARIABLE",
            help="Environment variable with a server's address, instead of a compose file; "
            "can be repeated.",
        ),
        option_by_service("--reset", "COMMAND", "Command to run in a service before each test."),
        option_by_service("--state", "COMMAND", "Command that prints what the test leaves behind."),
        click.option(
            "--may-damage",
            multiple=True,
            metavar="HOST",
            help="Allow faults for servers on this other host.",
        ),
        may_restart_option,
    )
    return options(command)


def remove_old_files(
    folder: Path, names: Iterable[str], *, result: str, baseline: Path | None
) -> None:
    """Remove the files of an earlier run, which could be mistaken for this run's result.

    The baseline stays. Raises ValueError if it has one of these names other than `result`.
    """
    others = [name for name in names if name != result]
    refuse_to_overwrite(baseline, folder, others)
    for name in others:
        (folder / name).unlink(missing_ok=True)
    if not is_same_file(folder / result, baseline):
        (folder / result).unlink(missing_ok=True)


@contextmanager
def recording_errors(journal: Journal) -> Iterator[None]:
    """Write any error that the block raises to the journal."""
    try:
        yield
    except (KeyboardInterrupt, Exception) as error:
        if interruption(error) is None:
            journal.write(Error(what=str(error) or type(error).__name__))
        else:
            journal.write(Interrupted())
        raise
