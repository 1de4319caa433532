"""The options of `straybit check SYSTEM`. `_survey.py` runs the check."""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import wraps
from typing import Any

import click

from straybit.cli._options import convert, option, refuse_options, together

_OF_SYSTEMS = ("settings", "bits", "only", "lanes")


def _parse_setting(text: str) -> tuple[str, str]:
    name, equals, value = text.lstrip("-").partition("=")
    if not (name and equals):
        raise ValueError(f"{text!r} is not NAME=VALUE")
    return name, value


def or_system(check_command: Callable[..., None]) -> Callable[..., None]:
    """Add the options for systems,
    and check a system instead of a command if no server is named.
    """

    @together(
        option(
            "--set",
            "settings",
            multiple=True,
            callback=convert(_parse_setting),
            metavar="NAME=VALUE",
            help="With SYSTEM: a setting of its servers; can be repeated.",
        ),
        option(
            "--bits",
            type=click.IntRange(1, 64),
            default=2,
            help="With SYSTEM: flips in each field.",
        ),
        option(
            "--field",
            "only",
            multiple=True,
            metavar="[MESSAGE/]FIELD",
            help="With SYSTEM: only these fields; * stands for any text.",
        ),
        option(
            "--lanes", type=click.IntRange(1, 64), help="With SYSTEM: number of trials at a time."
        ),
    )
    @wraps(check_command)
    def call(**given: Any) -> None:  # noqa: ANN401 - click's options
        name, *rest = given["words"]
        if given["to"] or given["through"] or (rest and name != "s3"):
            refuse_options(_OF_SYSTEMS, "is for a SYSTEM, not for a COMMAND")
            check_command(**{key: value for key, value in given.items() if key not in _OF_SYSTEMS})
            return
        from straybit.cli._survey import check_system  # noqa: PLC0415 - slow, and not needed for a COMMAND

        sys.exit(check_system(given))

    return call
