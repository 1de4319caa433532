"""Options that several commands share, checked before anything starts."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from functools import wraps
from pathlib import Path
from typing import Any, TypeVar

import click
import msgspec
from click.core import ParameterSource

from straybit.targets.reference.backends import BACKENDS
from straybit.targets.reference.settings import Settings
from straybit.trial.budgets import budgets_with
from straybit_nodes.defences import parse_defences
from straybit_nodes.topology import Topology

F = TypeVar("F", bound=Callable[..., Any])


@contextmanager
def bad_parameter(hint: str | None = None) -> Iterator[None]:
    """Turn a ValueError into click.BadParameter for the parameter `hint`, by default the one being parsed."""
    try:
        yield
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint=hint) from None


def checked(parse: Callable[[str], Any]) -> Callable[[click.Context, click.Parameter, Any], Any]:
    """Return a callback that parses each given value, and reports a ValueError as a usage error."""

    def callback(_: click.Context, __: click.Parameter, value: Any) -> Any:  # noqa: ANN401 - click passes anything
        if value is None:
            return None
        try:
            with bad_parameter():
                return tuple(map(parse, value)) if isinstance(value, tuple) else parse(value)
        except SystemExit:
            raise click.BadParameter(f"{value} exits when it is loaded; it should only define a scenario") from None

    return callback


def together(*options: Callable[[F], F]) -> Callable[[F], F]:
    """Return a decorator that adds these options, in this order."""

    def add(command: F) -> F:
        for option in reversed(options):
            command = option(command)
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


def _read_budgets(_: click.Context, __: click.Parameter, texts: tuple[str, ...]) -> dict[str, float]:
    """Return the default budgets, updated with those given on the command line. Raises click.BadParameter."""
    with bad_parameter():
        return budgets_with(texts)


seed_option = click.option(
    "--seed", type=click.IntRange(0), default=0, show_default=True, help="Seed for all random choices."
)
out_option = click.option(
    "--out", type=click.Path(path_type=Path), help="Folder for the run's files [default: straybit-out/RUN ID]."
)
json_option = click.option("--json", "as_json", is_flag=True, help="Print only JSON.")
defences_option = click.option(
    "--defences",
    default="all",
    show_default=True,
    callback=checked(parse_defences),
    metavar="none|2008|all|NAME,...",
    help="Which defences of the reference cluster are on.",
)
run_options = together(
    click.option("--backend", type=click.Choice(list(BACKENDS)), default="process", show_default=True),
    seed_option,
    click.option(
        "--budget",
        "budgets",
        multiple=True,
        callback=_read_budgets,
        metavar="NAME=SECONDS",
        help="Time limit for detected, recovered or staged; can be repeated.",
    ),
    out_option,
    json_option,
)
"""Options that `run`, `demo` and `replay` have in common."""
size_options = together(
    click.option(
        "--servers", type=(int, int), default=(3, 5), show_default=True, help="Number of servers in eu and us."
    ),
    click.option(
        "--balancers", type=(int, int), default=(1, 2), show_default=True, help="Number of load balancers in eu and us."
    ),
)


def as_settings(command: Callable[..., None]) -> Callable[..., None]:
    """Combine the options that describe a cluster and its run into one argument, `settings`."""

    @wraps(command)
    def call(**given: Any) -> None:  # noqa: ANN401 - click passes anything
        if "servers" in given:
            given["topology"] = read_size(given.pop("servers"), given.pop("balancers"))
        known = {name: given.pop(name) for name in Settings.__struct_fields__ if name in given}
        command(settings=Settings(**known), **given)

    return call


def emit(value: object) -> None:
    """Print a value as JSON."""
    click.echo(msgspec.json.format(msgspec.json.encode(value), indent=2).decode())


def read_size(servers: tuple[int, int], balancers: tuple[int, int]) -> Topology:
    """Return the topology with these sizes for eu and us. Raises click.BadParameter."""
    with bad_parameter("--servers"):
        return Topology.sized(eu=(servers[0], balancers[0]), us=(servers[1], balancers[1]))


def fresh_folder(out: Path | None, name: str) -> Path:
    """Create and return the folder of a run. Raises click.BadParameter if that fails, or it already has a run."""
    folder = out or Path("straybit-out") / name
    if folder.exists() and not folder.is_dir():
        raise click.BadParameter(f"{folder} is not a folder; choose another one", param_hint="--out")
    if (folder / "journal.ndjson").exists():
        raise click.BadParameter(
            f"{folder} already contains a run; choose another folder, or remove it", param_hint="--out"
        )
    try:
        folder.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        why = f"{folder} cannot be made: {error.strerror}; name another folder"
        raise click.BadParameter(why, param_hint="--out") from None
    return folder
