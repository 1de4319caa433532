"""`straybit replay`: play one trial again."""

from __future__ import annotations

import re
import shlex
import sys
from contextlib import suppress
from pathlib import Path

import click
import msgspec

from straybit.campaign.spec import Setup
from straybit.cli import cli
from straybit.cli._campaigns import (
    compare_outcomes,
    is_campaign_trial,
    list_folders,
    replay_stepped,
)
from straybit.cli._flips import replay_on_cluster, replay_on_target
from straybit.cli._options import bad_parameter, fresh_folder, is_given, option, refuse_options
from straybit.cli._screen import Screen
from straybit.cli._settings import as_settings, defences_option, run_options, size_options
from straybit.compat.commands import own_target, scenario_option
from straybit.journal.file import JOURNAL
from straybit.journal.head import run_id
from straybit.journal.records import Trial
from straybit.journal.result import RunResult
from straybit.outcome import Outcome
from straybit.report.facts import replay_command
from straybit.report.write import load_result
from straybit.targets.reference.settings import Settings
from straybit.workload.s3_clients import CHECKSUMS, DEFAULT_CHECKSUM
from straybit_nodes.topology import Topology

_FLIP = re.compile(r"[0-9]+/")
"""The beginning of a flip id of any schema. No trial id begins like this."""
_OF_THE_CLUSTER = ("defences", "servers", "balancers", "gossip_only", "checksum")
_OF_THE_RUN = (*_OF_THE_CLUSTER, "seed", "backend", "budgets")
"""Options that are taken from the trial's run."""


@click.command("replay")
@click.argument("ids", nargs=-1, required=True, metavar="TRIAL|FLIP...")
@option(
    "--run",
    "run_",
    type=click.Path(path_type=Path),
    help="Folder of the trial's run [default: the newest].",
)
@option(
    "--target",
    metavar="FILE|MODULE:ATTR",
    callback=own_target,
    help="Your compose file or system [default: the reference cluster].",
)
@scenario_option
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
    run_: Path | None,
    target: str | None,
    stepped: bool,
    rounds: int,
    aftershock: bool,
    gossip_only: int | None,
    settings: Settings,
    out: Path | None,
    as_json: bool,
) -> None:
    """Repeat one trial and compare the outcome.

    Give the id of a trial to repeat it with the options of its run.
    A trial of a campaign can be repeated on another --backend.

    Give one or more flip ids to inject them together, in one trial, with the options below.
    """
    screen = Screen(as_json=as_json)
    if target:
        refuse_options(
            (*_OF_THE_CLUSTER, "run_", "stepped", "rounds"),
            "is for the reference cluster, not for a --target",
        )
        if settings.backend != "process":
            raise click.UsageError(
                f"a --target decides itself where it runs; leave out --backend {settings.backend}"
            )
        sys.exit(
            replay_on_target(ids, target, settings, aftershock=aftershock, out=out, screen=screen)
        )
    if stepped or (len(ids) == 1 and is_campaign_trial(ids[0])):
        setup = Setup(
            nodes=gossip_only or Setup().nodes,
            defences=tuple(sorted(settings.defences)),
            seed=settings.seed,
            rounds=rounds,
            aftershock=aftershock or not is_given("aftershock"),
        )
        sys.exit(
            replay_stepped(
                ids, run_, setup, settings.backend if is_given("backend") else "", as_json=as_json
            )
        )
    if len(ids) == 1 and not _FLIP.match(ids[0]):
        refuse_options(
            _OF_THE_RUN, "needs a flip id: a trial is repeated with the options of its run"
        )
        sys.exit(_repeat_trial(ids[0], run_, out, screen))
    if gossip_only is not None:
        with bad_parameter("--gossip-only"):
            settings = msgspec.structs.replace(settings, topology=Topology.gossip_only(gossip_only))
    sys.exit(replay_on_cluster(ids, settings, aftershock=aftershock, out=out, screen=screen))


def _repeat_trial(name: str, run: Path | None, out: Path | None, screen: Screen) -> int:
    """Repeat the trial with the command in its record.

    Return 0 if the outcome is the same, 1 if not, 2 if INVALID.
    Raises click.UsageError if that is not a command of straybit.
    """
    before, then = _find(name, run)
    line = replay_command(before, then)
    program, *words = shlex.split(line)
    if program != "straybit":
        raise click.UsageError(f"trial {name} belongs to another command: repeat it with `{line}`")
    folder = fresh_folder(out, run_id("replay", before.seed))
    with suppress(SystemExit):
        cli.main(
            [*words, "--out", str(folder), *(["--json"] if screen.as_json else [])],
            standalone_mode=False,
        )
    trials = load_result(folder).trials
    now = next(
        (trial.outcome for trial in trials if trial.id == name or len(trials) == 1), Outcome.INVALID
    )
    return compare_outcomes(name, then.outcome, now, screen.say)


def _find(name: str, folder: Path | None) -> tuple[RunResult, Trial]:
    """Return the trial and the run that has it, the newest one first. Raises click.BadParameter."""
    if folder is not None and not (folder / JOURNAL).is_file():
        raise click.BadParameter(f"{folder} has no {JOURNAL}", param_hint="--run")
    why = f"no run in {folder or 'straybit-out'} has a trial {name!r}; its result.json lists them"
    for place in list_folders(JOURNAL, folder):
        whole = load_result(place)
        for result in (whole, *whole.runs):
            for trial in result.trials:
                if trial.id == name:
                    return result, trial
        if damage := next((reason for reason in whole.reasons if JOURNAL in reason), None):
            why = f"no intact line in {place} has a trial {name!r}: {damage}"
    raise click.BadParameter(why, param_hint="TRIAL")
