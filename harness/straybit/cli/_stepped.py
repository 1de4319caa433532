"""Find a stepped trial in a campaign's folder, or make one from flip ids, and repeat it."""

from __future__ import annotations

import re
from contextlib import closing
from pathlib import Path

from straybit.campaign.spec import Setup, TrialSpec
from straybit.campaign.store import DATABASE, StoreError, read_campaign
from straybit.cli._campaigns import one_line, say
from straybit.cli._options import emit
from straybit.cli._screen import busy
from straybit.journal.records import Trial
from straybit.outcome import DANGEROUS, Outcome
from straybit.targets.reference.campaigns import Player
from straybit.trial.flips import check_flip
from straybit_nodes.topology import Topology

_ID = re.compile(r"[0-9a-f]{6}-[0-9]+")


def is_campaign_trial(text: str) -> bool:
    """Whether it looks like the id of a campaign's trial: six hex digits, and a number."""
    return _ID.fullmatch(text) is not None


def campaign_trial(id_: str, folder: Path | None) -> tuple[TrialSpec, Trial | None, str]:
    """The trial's spec, its record where it was played, and its backend.

    It is looked for in `folder`, else in every campaign below straybit-out, the newest first. Raises StoreError.
    """
    found = sorted(Path("straybit-out").glob(f"**/{DATABASE}"), key=lambda path: path.stat().st_mtime, reverse=True)
    for place in [folder] if folder else [path.parent for path in found]:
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
    raise StoreError(f"no campaign in {where} has a trial {id_!r}; its map.json names them, --run its folder")


def spec_of(ids: tuple[str, ...], folder: Path | None, setup: Setup) -> tuple[TrialSpec, Trial | None, str]:
    """A campaign's trial with its record and backend, or these flips under this setup with neither.

    Raises StoreError, FlipIdError.
    """
    if len(ids) == 1 and is_campaign_trial(ids[0]):
        return campaign_trial(ids[0], folder)
    spec = TrialSpec(id="t1", flips=ids, setup=setup)
    for flip in spec.parsed():
        check_flip(flip, Topology.gossip_only(setup.nodes))
    return spec, None, ""


def replay_stepped(ids: tuple[str, ...], folder: Path | None, setup: Setup, backend: str, *, as_json: bool) -> int:
    """Repeat a trial and print its outcome. Return 0 if it is the same as before, 1 if not, and 2 if it is INVALID.

    Without an earlier record, 1 means a dangerous outcome. An empty `backend` means the earlier one, or `sim`.
    """
    with one_line(), busy("repeating the trial"), closing(Player()) as player:
        spec, before, where = spec_of(ids, folder, setup)
        now = player.attempts(backend or where or "sim", spec)[-1]
    if as_json:
        emit(now)
    say(f"outcome {now.outcome}: {now.why}", as_json=as_json)
    if before is not None:
        same = "the same" if before.outcome is now.outcome else "not the same"
        say(f"trial {spec.id}: {same}: {before.outcome} then, {now.outcome} now", as_json=as_json)
    if now.outcome is Outcome.INVALID:
        return 2
    return int(now.outcome in DANGEROUS if before is None else before.outcome is not now.outcome)
