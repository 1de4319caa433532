"""What the commands for stepped trials share:
their options, and finding and repeating a trial of a campaign.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from contextlib import closing
from functools import partial, wraps
from pathlib import Path

import click

from straybit.campaign.executors import Dask, Here, Lanes, ProcessLanes
from straybit.campaign.reference.player import Player
from straybit.campaign.spec import Setup, TrialSpec
from straybit.campaign.store import DATABASE, StoreError, read_campaign
from straybit.cli._errors import one_line
from straybit.cli._options import emit, option, seed_option, together
from straybit.cli._screen import busy
from straybit.cli._settings import defences_option
from straybit.journal.records import Trial
from straybit.outcome import DANGEROUS, Outcome
from straybit.targets.reference.backends import BACKENDS
from straybit.trial.flips import check_flip
from straybit_nodes.topology import Topology

LANES_MAX = 256
NODES_MAX = 1000
INVALID_SHARE = 0.01
"""If a larger share of the trials is INVALID, there is no verdict."""


def stepped_options(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options that describe the cluster of stepped trials.

    The command gets them as `setup`.
    """

    @together(
        option(
            "--nodes", type=click.IntRange(2, NODES_MAX), default=3, help="Number of gossip nodes."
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
            help="Restart servers if nothing was noticed, to find latent damage.",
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
    "--lanes", type=click.IntRange(1, LANES_MAX), default=1, help="Number of processes."
)
backend_option = option("--backend", type=click.Choice(list(BACKENDS)), default="sim")


def open_executor(lanes: int, scheduler: str | None = None) -> Lanes:
    """Return the executor that these options ask for. Raises ExecutorError."""
    if scheduler:
        return Dask(Player, scheduler)
    return Here(Player) if lanes == 1 else ProcessLanes(Player, lanes)


def is_campaign_trial(text: str) -> bool:
    """Return whether the text looks like the id of a campaign's trial:
    six hex digits and a number.
    """
    return re.fullmatch(r"[0-9a-f]{6}-[0-9]+", text) is not None


def list_folders(file: str, folder: Path | None) -> list[Path]:
    """Return `folder` if it is given, otherwise every folder below straybit-out that has `file`,
    the newest first.
    """
    if folder is not None:
        return [folder]
    found = sorted(
        Path("straybit-out").glob(f"**/{file}"), key=lambda path: path.stat().st_mtime, reverse=True
    )
    return [path.parent for path in found]


def compare_outcomes(name: str, then: Outcome, now: Outcome, say: Callable[[str], None]) -> int:
    """Print both outcomes of a trial.

    Return 0 if they are the same, 1 if not, and 2 if the new one is INVALID.
    """
    same = "the same" if now is then else "not the same"
    say(f"trial {name}: {same}: {then} then, {now} now")
    return 2 if now is Outcome.INVALID else int(now is not then)


def _find_in_campaigns(id_: str, folder: Path | None) -> tuple[TrialSpec, Trial | None, str]:
    """Return the trial's spec, its record if it was played, and its backend. Raises StoreError."""
    for place in list_folders(DATABASE, folder):
        try:
            store = read_campaign(place)
        except StoreError:
            if folder:
                raise
            continue
        spec = next((spec for spec in store.plan.trials() if spec.id == id_), None)
        if spec is not None:
            return spec, next((t for t in store.trials() if t.id == id_), None), store.backend
    where = folder or "straybit-out"
    raise StoreError(
        f"no campaign in {where} has a trial {id_!r}; its map.json names them, --run its folder"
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


def replay_stepped(
    ids: tuple[str, ...], folder: Path | None, setup: Setup, backend: str, *, as_json: bool
) -> int:
    """Repeat a trial and print its outcome.

    Return 0 if it is the same as before, 1 if not, and 2 if it is INVALID.
    Without an earlier record, 1 means a dangerous outcome.
    An empty `backend` means the earlier one, or `sim`.
    """
    with one_line(), busy("repeating the trial"), closing(Player()) as player:
        spec, before, where = find_spec(ids, folder, setup)
        now = player.attempts(backend or where or "sim", spec)[-1]
    if as_json:
        emit(now)
    click.echo(f"outcome {now.outcome}: {now.why}", err=as_json)
    if before is not None:
        return compare_outcomes(
            spec.id, before.outcome, now.outcome, partial(click.echo, err=as_json)
        )
    return 2 if now.outcome is Outcome.INVALID else int(now.outcome in DANGEROUS)
