"""Options that several commands share, checked before anything starts."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Literal, TypeVar

import click
import msgspec
from click.core import ParameterSource

from straybit.inputs.units import parse_duration, parse_share
from straybit.journal.file import JOURNAL

F = TypeVar("F", bound=Callable[..., Any])


@contextmanager
def bad_parameter(hint: str | None = None) -> Iterator[None]:
    """Turn a ValueError into click.BadParameter.

    `hint` names the parameter; the default is the one being parsed.
    """
    try:
        yield
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint=hint) from None


def convert(parse: Callable[[str], Any]) -> Callable[[click.Context, click.Parameter, Any], Any]:
    """Return a callback that parses each given value, and reports a ValueError as a usage error."""

    def callback(_: click.Context, __: click.Parameter, value: Any) -> Any:  # noqa: ANN401 - click passes anything
        if value is None:
            return None
        try:
            with bad_parameter():
                if isinstance(value, tuple):  # the option can be repeated
                    return tuple(parse(text) for text in value)
                return parse(value)
        except SystemExit:
            raise click.BadParameter(
                f"{value} exits when it is loaded; it should only define a scenario"
            ) from None

    return callback


def warn(text: str) -> None:
    """Print a warning to standard error."""
    click.echo(f"straybit: warning: {text}", err=True)


class _Duration(click.ParamType):  # type: ignore[type-arg]  # not generic in click 8.1
    """A duration such as `30s` or `5m`; the value is in seconds."""

    name = "duration"

    def __init__(self, *, allow_zero: bool = False) -> None:
        self.allow_zero = allow_zero

    def convert(
        self, value: object, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        with bad_parameter():
            return parse_duration(str(value), allow_zero=self.allow_zero)


class Percentage(click.ParamType):  # type: ignore[type-arg]  # not generic in click 8.1
    """A percentage such as `60%`; the value is a share from 0 to 1.

    An ambiguous number, such as 0.9, is read according to `bare_fraction`, with a warning.
    """

    name = "percent"

    def __init__(self, *, bare_fraction: Literal["share", "percent"]) -> None:
        self.bare_fraction = bare_fraction

    def convert(
        self, value: object, param: click.Parameter | None, ctx: click.Context | None
    ) -> float:
        """Return the share. Raises click.BadParameter."""
        if isinstance(value, float):  # click may convert a value twice
            return value
        with bad_parameter():
            share, warning = parse_share(str(value), bare_fraction=self.bare_fraction)
        if warning:
            warn(warning if param is None else f"{param.opts[0]} {warning}")
        return share


DURATION = _Duration()
DURATION_OR_ZERO = _Duration(allow_zero=True)


def read_share(text: str) -> float:
    """Parse a share above 0 and below 1, such as `5%` or `0.05`. Raises ValueError."""
    problem = f"{text!r} is not a share between 0 and 1, such as 5% or 0.05"
    try:
        # A margin or a confidence level is commonly written as 0.05 or 0.95, so nothing is
        # ambiguous here, except for a bare 1.
        share, _ = parse_share(text, bare_fraction="share")
    except ValueError:
        raise ValueError(problem) from None
    if not 0 < share < 1 or text.strip() == "1":
        raise ValueError(problem)
    return share


def option(*names: str, **settings: Any) -> Callable[[F], F]:  # noqa: ANN401 - as for click
    """Return a decorator like `click.option`. If the option has a default, its help shows it."""
    return click.option(*names, show_default="default" in settings, **settings)


def together(*options: Callable[[F], F]) -> Callable[[F], F]:
    """Return a decorator that adds these options, in this order."""

    def add(command: F) -> F:
        for add_option in reversed(options):
            command = add_option(command)
        return command

    return add


def is_given(name: str) -> bool:
    """Return whether an option of the current command is on the command line."""
    return click.get_current_context().get_parameter_source(name) is ParameterSource.COMMANDLINE


def refuse_options(names: Collection[str], why: str) -> None:
    """Raise click.UsageError if one of these options was given."""
    for parameter in click.get_current_context().command.params:
        if parameter.name in names and is_given(parameter.name):
            raise click.UsageError(f"{parameter.opts[0]} {why}; leave it out")


seed_option = option(
    "--seed", type=click.IntRange(0), default=0, help="Seed for all random choices."
)
time_option = option(
    "--time",
    "time_s",
    type=DURATION,
    help="Stop after this time, such as 30s or 5m, and report what was finished.",
)
out_option = option(
    "--out",
    type=click.Path(path_type=Path),
    help="Folder for the run's files [default: straybit-out/RUN ID].",
)
json_option = option("--json", "as_json", is_flag=True, help="Print only JSON.")


def emit(value: object) -> None:
    """Print a value as JSON."""
    click.echo(msgspec.json.format(msgspec.json.encode(value), indent=2).decode())


def emit_or_print(value: object, lines: Iterable[str], *, as_json: bool) -> None:
    """Print the result of a command: `value` as JSON, or the human-readable `lines`."""
    if as_json:
        emit(value)
        return
    for line in lines:
        click.echo(line)


def fresh_folder(out: Path | None, name: str) -> Path:
    """Create and return the folder of a run.

    Raises click.BadParameter if the folder cannot be created, or already contains a run.
    """
    folder = out or Path("straybit-out") / name
    with bad_parameter("--out"):
        if folder.exists() and not folder.is_dir():
            raise ValueError(f"{folder} is not a folder; choose another one")
        if (folder / JOURNAL).exists():
            raise ValueError(
                f"{folder} already contains a run; choose another folder, or remove it"
            )
        try:
            folder.mkdir(parents=True, exist_ok=True)
        except OSError as error:
            raise ValueError(
                f"{folder} cannot be created: {error.strerror}; choose another folder"
            ) from None
    return folder
