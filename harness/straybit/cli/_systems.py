"""The options of `straybit check` for a SYSTEM and for a compose file."""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import wraps
from typing import Any

import click

from straybit.cli._options import convert, option, refuse_options, together

_SYSTEM_OPTIONS = ("settings", "bits", "only", "lanes")


def _parse_setting(text: str) -> tuple[str, str]:
    name, equals, value = text.lstrip("-").partition("=")
    if not (name and equals):
        raise ValueError(f"{text!r} is not NAME=VALUE")
    return name, value


def or_system(check_command: Callable[..., None]) -> Callable[..., None]:
    """Add the options for systems, and check a system if the command line names no server."""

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
            help="With SYSTEM: only these fields, as findings print them; * matches any text.",
        ),
        option(
            "--lanes", type=click.IntRange(1, 64), help="With SYSTEM: number of trials at a time."
        ),
        option(
            "--control",
            "is_control",
            is_flag=True,
            help="With a compose file: run as usual, but change no bit.",
        ),
    )
    @wraps(check_command)
    def call(**given: Any) -> None:  # noqa: ANN401 - click's options
        name, *rest = given["words"]
        if name.endswith((".yaml", ".yml")) and not rest:
            from straybit.cli._checksum_map import check_compose_file  # noqa: PLC0415 - see below

            sys.exit(check_compose_file(given))
        refuse_options(["is_control"], "is for a compose file")
        del given["is_control"]
        if given["to"] or given["through"] or (rest and name != "s3"):
            refuse_options(_SYSTEM_OPTIONS, "is for a SYSTEM, not for a COMMAND")
            for key in _SYSTEM_OPTIONS:
                del given[key]
            check_command(**given)
            return
        from straybit.cli._survey import check_system  # noqa: PLC0415 - slow, and not needed for a COMMAND

        sys.exit(check_system(given))

    return call
