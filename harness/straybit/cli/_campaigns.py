"""Options, executors and error handling shared by the commands for stepped trials."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import wraps

import click

from straybit.backends import BackendError
from straybit.campaign.diff import MapError
from straybit.campaign.executors import Dask, ExecutorError, Here, Lanes, ProcessLanes
from straybit.campaign.spec import Setup
from straybit.campaign.store import StoreError
from straybit.cli._options import defences_option, seed_option, together
from straybit.targets.reference.backends import BACKENDS
from straybit.targets.reference.campaigns import Player
from straybit.trial.errors import TargetError
from straybit_faults.flip import FlipIdError

LANES_MAX = 256
NODES_MAX = 1000
INVALID_SHARE = 0.01
"""If a larger share of the trials is INVALID, there is no verdict."""
_KNOWN_ERRORS = (
    BackendError,
    TargetError,
    ExecutorError,
    FlipIdError,
    MapError,
    StoreError,
    ValueError,
    OSError,
    sqlite3.Error,
)


@contextmanager
def one_line() -> Iterator[None]:
    """Turn known errors into a usage error of one line, with exit code 2."""
    try:
        yield
    except _KNOWN_ERRORS as error:
        raise click.UsageError(" ".join(str(error).split())) from error


def stepped_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options that describe the cluster of stepped trials. The command gets them as `setup`."""

    @together(
        click.option(
            "--nodes", type=click.IntRange(2, NODES_MAX), default=3, show_default=True, help="Number of gossip nodes."
        ),
        click.option(
            "--rounds",
            type=click.IntRange(0, 100),
            default=2,
            show_default=True,
            help="Rounds of gossip after the flip.",
        ),
        click.option(
            "--aftershock/--no-aftershock",
            default=True,
            show_default=True,
            help="Restart servers if nothing was noticed, to find latent damage.",
        ),
        defences_option,
        seed_option,
    )
    @wraps(command)
    def call(
        *, nodes: int, rounds: int, aftershock: bool, defences: frozenset[str], seed: int, **others: object
    ) -> None:
        names = tuple(sorted(defences))
        setup = Setup(nodes=nodes, defences=names, seed=seed, rounds=rounds, aftershock=aftershock)
        command(setup=setup, **others)

    return call


lanes_option = click.option(
    "--lanes", type=click.IntRange(1, LANES_MAX), default=1, show_default=True, help="Number of processes."
)
backend_option = click.option("--backend", type=click.Choice(list(BACKENDS)), default="sim", show_default=True)


def open_executor(lanes: int, scheduler: str | None = None) -> Lanes:
    """Return the executor that these options ask for. Raises ExecutorError."""
    if scheduler:
        return Dask(Player, scheduler)
    return Here(Player) if lanes == 1 else ProcessLanes(Player, lanes)


def read_share(text: str) -> float:
    """Parse a share, such as `5%` or `0.05`. Raises ValueError."""
    number = text.removesuffix("%")
    try:
        share = float(number) / (100 if text.endswith("%") else 1)
    except ValueError:
        share = 0.0
    if not 0 < share < 1:
        raise ValueError(f"{text!r} is not a share between 0 and 1, such as 5% or 0.05")
    return share
