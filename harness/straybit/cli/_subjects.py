"""The options that `follow` and `disrupt` have in common."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

import click

from straybit.cli._applications import application_options, may_restart_option
from straybit.cli._options import F, convert, together
from straybit.quoting import gate
from straybit.targets.compose.containers.choice import ApplicationChoice
from straybit.targets.compose.description.description import Description, TlsSettings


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
    """Add the options that name an application, its data, and what may be done to it.

    The command takes them as `**subject`, and passes them to `subject_fields`.
    """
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
            "--in-place",
            is_flag=True,
            help="Allow faults for containers, volumes and folders that exist already.",
        ),
        click.option(
            "--may-damage",
            multiple=True,
            metavar="HOST",
            help="Allow faults for servers on this other host.",
        ),
        may_restart_option,
        click.option(
            "--keep-tls",
            is_flag=True,
            help="Do not end TLS between containers; encrypted traffic passes unread.",
        ),
        option_by_service(
            "--tls",
            "CERTIFICATE,KEY",
            "Paths in a service of its certificate and key, for clients that verify it.",
        ),
    )
    return options(command)


def store_options(command: F) -> F:
    """Add the options of a command that reads stores itself. They go to `subject_fields`, too."""
    options: Callable[[F], F] = together(
        option_by_service("--sqlite", "PATH", "SQLite database of a service, to be read."),
        option_by_service("--exclude", "TABLE", "Table that is not compared; may have wildcards."),
    )
    return options(command)


def subject_fields(subject: Mapping[str, Any]) -> dict[str, Any]:
    """Convert the values of `subject_options` to keyword arguments for `SubjectOptions`."""
    application = ApplicationChoice(subject["files"], subject["containers"], subject["labels"])
    exclude: dict[str, tuple[str, ...]] = {}
    for service, table in subject.get("exclude", ()):
        exclude[service] = (*exclude.get(service, ()), table)

    description = Description(
        reset=dict(subject["reset"]),
        state=dict(subject["state"]),
        notices=dict(subject.get("notices", ())),
        sqlite=dict(subject.get("sqlite", ())),
        exclude=exclude,
        tls={service: TlsSettings(*paths.split(",", 1)) for service, paths in subject["tls"]},
        may_damage=subject["may_damage"],
        may_restart=subject["may_restart"],
    )
    return {
        "application": application,
        "through": subject["through"],
        "description": description,
        "keep_tls": subject["keep_tls"],
        "in_place": subject["in_place"],
    }
