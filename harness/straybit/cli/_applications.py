"""The options of commands that work on a user's containers."""

from __future__ import annotations

import click

from straybit.cli._options import F
from straybit.quoting import gate

_CHOICES = (
    ("-f", "--file", "files", "FILE", "Compose file"),
    ("--container", "containers", "NAME", "A running container, instead of a compose file"),
    ("--label", "labels", "KEY=VALUE", "The containers with this label, instead of a compose file"),
)

may_restart_option = click.option(
    "--may-restart",
    multiple=True,
    metavar="SERVICE",
    help="Allow restarts of this service, although they empty its tmpfs or lose a port.",
)


def application_options(command: F) -> F:
    """Add the options `files`, `containers` and `labels`."""
    for *names, metavar, text in reversed(_CHOICES):
        option = click.option(
            *names, multiple=True, metavar=metavar, help=f"{text}; can be repeated."
        )
        command = option(command)
    return command


def say(text: str) -> None:
    """Print a line about the progress, with secrets masked."""
    click.echo(gate.quote(text), err=True)
