"""`straybit replay`: repeat a finding of any run, or run one trial with the given flips."""

from __future__ import annotations

import re
import sys
from collections.abc import Sequence
from pathlib import Path

import click
import msgspec

from straybit.backends.signals import TimeLimit
from straybit.chaos.faults.flips import check_flip
from straybit.chaos.workload.s3_clients import CHECKSUMS, DEFAULT_CHECKSUM
from straybit.cli._campaigns import check_provoke, is_campaign_trial, provoke_option
from straybit.cli._findings import (
    NotFoundError,
    StoredFinding,
    find_flips,
    find_trial,
    repeat_finding,
)
from straybit.cli._flips import (
    ReplayOptions,
    parse_flips,
    replay_on_cluster,
    replay_on_target,
    replay_stepped,
)
from straybit.cli._options import bad_parameter, is_given, option, refuse_options
from straybit.cli._screen import Screen
from straybit.cli._settings import as_settings, defences_option, run_options, size_options
from straybit.search.campaign.spec import Setup
from straybit.targets.reference.settings import Settings
from straybit_faults.flip import Flip
from straybit_nodes.topology import Topology

_FLIP_ID_START = re.compile(r"[0-9]+/")
"""The beginning of a flip id of any schema. No trial id begins like this."""
_CLUSTER_OPTIONS = ("defences", "servers", "balancers", "gossip_only", "checksum")
_RUN_OPTIONS = (*_CLUSTER_OPTIONS, "seed", "backend", "budgets")
"""Options that a repeated trial takes from its run."""


@click.command("replay")
@click.argument("ids", nargs=-1, required=True, metavar="TRIAL|FLIP...")
@option(
    "--run",
    "run_folder",
    type=click.Path(path_type=Path),
    help="Folder of the trial's run [default: the newest].",
)
@option(
    "--target",
    metavar="FILE|MODULE:ATTR",
    help="Your compose file or system [default: the reference cluster].",
)
@provoke_option
@option(
    "--stepped",
    is_flag=True,
    help="Repeat it as a campaign does: only gossip nodes, and no timers.",
)
@option(
    "--rounds",
    type=click.IntRange(0, 100),
    default=2,
    help="With --stepped: rounds of gossip after the flip.",
)
@click.option(
    "--aftershock/--no-aftershock",
    help="Restart servers at the end, to find latent damage [default: only with --stepped].",
)
@option(
    "--gossip-only",
    type=int,
    metavar="NODES",
    help="Start only this many gossip nodes, without storage nodes and load balancers.",
)
@option(
    "--checksum",
    type=click.Choice(list(CHECKSUMS)),
    default=DEFAULT_CHECKSUM,
    help=(
        "The checksum that S3 clients send with uploads; by default, a CRC32 and a signed SHA-256."
    ),
)
@size_options
@defences_option
@run_options
@as_settings
def command(
    ids: tuple[str, ...],
    run_folder: Path | None,
    target: str | None,
    provoke: str | None,
    stepped: bool,
    rounds: int,
    aftershock: bool,
    gossip_only: int | None,
    settings: Settings,
    time_s: float | None,
    out: Path | None,
    as_json: bool,
) -> None:
    """Repeat one trial and compare the outcome.

    Give the id of a trial, or a flip id that `check` or `follow` printed.
    The trial is looked up in the newest run that has it, and the command that repeats it is
    printed and run. The exit code is 0 if the outcome is the same, and 1 if it is not.
    A trial of a campaign can be repeated on another --backend.

    Flip ids of the reference cluster or of a --target are injected together, in one trial,
    with the options below.
    """
    check_provoke(provoke, target or "reference")
    if target:
        _refuse_cluster_options(settings)
    elif gossip_only is not None and not stepped:
        with bad_parameter("--gossip-only"):
            settings = msgspec.structs.replace(settings, topology=Topology.gossip_only(gossip_only))
    options = ReplayOptions(
        settings=settings,
        aftershock=aftershock,
        provoke=provoke or "",
        time_limit=TimeLimit(time_s),
        out=out,
        screen=Screen(as_json=as_json),
    )

    if target:
        sys.exit(replay_on_target(parse_flips(ids), target, options))

    if stepped or (len(ids) == 1 and is_campaign_trial(ids[0])):
        setup = Setup(
            nodes=gossip_only or Setup().nodes,
            defences=tuple(sorted(settings.defences)),
            seed=settings.seed,
            rounds=rounds,
            aftershock=aftershock or not is_given("aftershock"),
        )
        backend = settings.backend if is_given("backend") else ""
        sys.exit(replay_stepped(ids, run_folder, setup, backend, options))

    finding = _look_up(ids, run_folder, settings.topology)
    if finding is None:
        sys.exit(replay_on_cluster(parse_flips(ids), options))
    sys.exit(repeat_finding(finding, out=out, time_s=time_s, screen=options.screen))


def _refuse_cluster_options(settings: Settings) -> None:
    """Raise click.UsageError if an option was given that does not apply to a `--target`."""
    refuse_options(
        (*_CLUSTER_OPTIONS, "run_folder", "stepped", "rounds"),
        "is for the reference cluster, not for a --target",
    )
    if settings.backend != "process":
        raise click.UsageError(
            f"a --target decides itself where it runs; leave out --backend {settings.backend}"
        )


def _look_up(
    ids: Sequence[str], run_folder: Path | None, topology: Topology
) -> StoredFinding | None:
    """Return the earlier trial that `ids` name, or None for flips of the reference cluster.

    Raises click.UsageError if they are neither.
    """
    if len(ids) == 1 and not _FLIP_ID_START.match(ids[0]):
        refuse_options(
            _RUN_OPTIONS, "needs a flip id: a trial is repeated with the options of its run"
        )
        try:
            return find_trial(ids[0], run_folder)
        except NotFoundError as error:
            raise click.BadParameter(str(error), param_hint="TRIAL") from None

    flips = parse_flips(ids)
    problem = _problem_on_cluster(flips, topology)
    if not problem:
        return None
    try:
        finding = find_flips([str(flip) for flip in flips], run_folder)
    except NotFoundError as error:
        raise click.BadParameter(
            f"on the reference cluster, {problem}. Also, {error}", param_hint="FLIP"
        ) from None
    refuse_options(
        _RUN_OPTIONS, "does not apply: this flip is repeated with the options of its run"
    )
    return finding


def _problem_on_cluster(flips: Sequence[Flip], topology: Topology) -> str:
    """Return why these flips do not fit the reference cluster, or an empty string if they do."""
    try:
        for flip in flips:
            check_flip(flip, topology)
    except ValueError as error:
        return str(error).rstrip(".")
    return ""
