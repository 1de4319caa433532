"""Options that describe the reference cluster and a run on it.

Only commands that need the cluster import them.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from typing import Any

import click

from straybit.chaos.trial.budgets import budgets_with
from straybit.cli._options import (
    bad_parameter,
    convert,
    json_option,
    option,
    out_option,
    seed_option,
    time_option,
    together,
)
from straybit.targets.reference.backends import BACKENDS
from straybit.targets.reference.settings import Settings
from straybit_nodes.defences import parse_defences
from straybit_nodes.topology import Topology


def _read_budgets(
    _: click.Context, __: click.Parameter, texts: tuple[str, ...]
) -> dict[str, float]:
    """Return the default budgets, updated with those given on the command line.

    Raises click.BadParameter.
    """
    with bad_parameter():
        return budgets_with(texts)


defences_option = option(
    "--defences",
    default="all",
    callback=convert(parse_defences),
    metavar="none|2008|all|NAME,...",
    help="Which defences of the reference cluster are on.",
)
run_options = together(
    option(
        "--backend",
        type=click.Choice(list(BACKENDS)),
        default="process",
        help="Where the reference cluster runs.",
    ),
    seed_option,
    option(
        "--budget",
        "budgets",
        multiple=True,
        callback=_read_budgets,
        metavar="NAME=DURATION",
        help="Time limit for detected, recovered or staged, as in recovered=5s; can be repeated.",
    ),
    time_option,
    out_option,
    json_option,
)
"""Options that `run`, `demo` and `replay` have in common."""
size_options = together(
    option("--servers", type=(int, int), default=(3, 5), help="Number of servers in eu and us."),
    option(
        "--balancers",
        type=(int, int),
        default=(1, 2),
        help="Number of load balancers in eu and us.",
    ),
)


def as_settings(command: Callable[..., None]) -> Callable[..., None]:
    """Combine the options that describe a cluster and its run into one argument, `settings`."""

    @wraps(command)
    def call(**options: Any) -> None:  # noqa: ANN401 - click passes anything
        if "servers" in options:
            options["topology"] = read_size(options.pop("servers"), options.pop("balancers"))
        fields = {name: options.pop(name) for name in Settings.__struct_fields__ if name in options}
        command(settings=Settings(**fields), **options)

    return call


def read_size(servers: tuple[int, int], balancers: tuple[int, int]) -> Topology:
    """Return the topology with these sizes for eu and us. Raises click.BadParameter."""
    with bad_parameter("--servers"):
        return Topology.sized(eu=(servers[0], balancers[0]), us=(servers[1], balancers[1]))
