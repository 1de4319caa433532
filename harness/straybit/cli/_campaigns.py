"""Helpers for the commands that run stepped trials: options, journals and trial lookup."""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import wraps
from pathlib import Path

import click

from straybit.chaos.faults.flips import check_flip
from straybit.cli._errors import one_line
from straybit.cli._options import bad_parameter, option, seed_option, together
from straybit.cli._runs import record_run
from straybit.cli._settings import defences_option
from straybit.journal.file import Journal
from straybit.journal.records import Trial, Verdict
from straybit.journal.result import RunResult
from straybit.outcome import Outcome, in_words
from straybit.quoting import gate
from straybit.search.campaign.executors import Dask, InlineLane, Lanes, ProcessLanes
from straybit.search.campaign.reference.player import Player
from straybit.search.campaign.spec import Setup, TrialSpec
from straybit.search.campaign.store import DATABASE, StoreError, read_campaign
from straybit.targets.command_trials import parse_event
from straybit.targets.compose.target import Compose
from straybit.targets.reference.backends import BACKENDS
from straybit.targets.start import find_target
from straybit_nodes.topology import Topology

MAX_LANES = 256
MAX_NODES = 1000


def stepped_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options that describe the cluster of stepped trials.

    They are passed to the command as one argument, `setup`.
    """

    @together(
        option(
            "--nodes", type=click.IntRange(2, MAX_NODES), default=3, help="Number of gossip nodes."
        ),
        option(
            "--rounds",
            type=click.IntRange(0, 100),
            default=2,
            help="Rounds of gossip after the flip.",
        ),
        option(
            "--aftershock/--no-aftershock",
            default=True,
            help="Restart servers if nothing was detected, to find latent damage.",
        ),
        defences_option,
        seed_option,
    )
    @wraps(command)
    def call(
        *,
        nodes: int,
        rounds: int,
        aftershock: bool,
        defences: frozenset[str],
        seed: int,
        **others: object,
    ) -> None:
        setup = Setup(
            nodes=nodes,
            defences=tuple(sorted(defences)),
            seed=seed,
            rounds=rounds,
            aftershock=aftershock,
        )
        command(setup=setup, **others)

    return call


lanes_option = option(
    "--lanes", type=click.IntRange(1, MAX_LANES), default=1, help="Number of processes."
)
backend_option = option(
    "--backend",
    type=click.Choice(list(BACKENDS)),
    default="sim",
    help="Where the reference cluster runs.",
)
provoke_option = option(
    "--provoke",
    metavar="EVENT[:NODE]",
    help="Make the nodes of a compose file send the message: traffic, reconnect or restart:NODE.",
)


def check_provoke(provoke: str | None, target: str) -> None:
    """Raise click.UsageError if `--provoke` is malformed, or does not apply to the target."""
    if provoke is None:
        return
    with bad_parameter("--provoke"):
        parse_event(provoke)
    with one_line():
        if target == "reference" or not isinstance(find_target(target), Compose):
            raise ValueError("--provoke is for the nodes of a compose file; leave it out")


def open_executor(lanes: int, scheduler: str | None = None) -> Lanes:
    """Return the executor that these options ask for. Raises ExecutorError."""
    if scheduler:
        return Dask(Player, scheduler)
    return InlineLane(Player) if lanes == 1 else ProcessLanes(Player, lanes)


def record_stepped_run(
    folder: Path, scenario: str, setup: Setup, backend: str
) -> AbstractContextManager[Journal]:
    """Begin the journal of a run whose trials have this setup, as `record_run` does."""
    return record_run(
        folder,
        scenario,
        scenario=scenario,
        target=setup.target or "reference",
        backend=backend,
        seed=setup.seed,
        defences=setup.defences,
    )


def print_reasons(result: RunResult, *, err: bool) -> None:
    """Print why a run has no verdict, if it has none."""
    if result.verdict is Verdict.NO_VERDICT:
        for reason in result.reasons:
            click.echo(gate.quote(f"no verdict: {reason}"), err=err)


def is_campaign_trial(text: str) -> bool:
    """Return whether the text looks like the id of a campaign's trial, such as `6372b2-339`."""
    return re.fullmatch(r"[0-9a-f]{6}-[0-9]+", text) is not None


def list_folders(file: str, folder: Path | None) -> list[Path]:
    """Return `folder`, or else the folders below straybit-out that have `file`, newest first."""
    if folder is not None:
        return [folder]
    paths = list(Path("straybit-out").glob(f"**/{file}"))
    paths.sort(key=lambda path: path.stat().st_mtime, reverse=True)
    return [path.parent for path in paths]


def compare_outcomes(
    name: str,
    then: Outcome,
    now: Outcome,
    say: Callable[[str], None],
    *,
    words: Callable[[Outcome], str] = in_words,
) -> int:
    """Print both outcomes of a trial.

    Return 0 if they are the same, 1 if not, and 2 if the new one is INVALID.
    """
    same = "the same" if now is then else "not the same"
    say(f'trial {name}: {same}: "{words(then)}" then, "{words(now)}" now')
    if now is Outcome.INVALID:
        return 2
    return 0 if now is then else 1


def _find_in_campaigns(trial_id: str, folder: Path | None) -> tuple[TrialSpec, Trial | None, str]:
    """Return the trial's spec, its record if it was run, and its backend. Raises StoreError."""
    for candidate in list_folders(DATABASE, folder):
        try:
            store = read_campaign(candidate)
        except StoreError:
            if folder:
                raise
            continue
        specs = {spec.id: spec for spec in store.plan.trials()}
        if trial_id in specs:
            records = {trial.id: trial for trial in store.trials()}
            return specs[trial_id], records.get(trial_id), store.backend
    raise StoreError(
        f"no campaign in {folder or 'straybit-out'} has a trial {trial_id!r}. "
        "A campaign's map.json lists its trials; pass its folder with --run."
    )


def find_spec(
    ids: tuple[str, ...], folder: Path | None, setup: Setup
) -> tuple[TrialSpec, Trial | None, str]:
    """Return the spec, the record and the backend of a campaign's trial.

    For flip ids, return a new spec with `setup`, no record and no backend.
    Raises StoreError, FlipIdError.
    """
    if len(ids) == 1 and is_campaign_trial(ids[0]):
        return _find_in_campaigns(ids[0], folder)
    spec = TrialSpec(id="t1", flips=ids, setup=setup)
    for flip in spec.parsed():
        check_flip(flip, Topology.gossip_only(setup.nodes))
    return spec, None, ""
