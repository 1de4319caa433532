"""Check whether the same flips have the same outcome on different backends."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from random import Random

import msgspec

from straybit.campaign.reference.record import record_message
from straybit.campaign.space import Margin, allocate, sample
from straybit.campaign.spec import MessageSelector, Setup, TrialSpec
from straybit.journal.records import Trial
from straybit.outcome import Outcome
from straybit.stats import wilson
from straybit_faults.flip import Flip
from straybit_nodes.defences import GROUPS

SAME_OUTCOME_MAX = 0.6
"""Largest share of flips that may have the same outcome.

With more, agreement would prove little.
"""


class FlipGroup(msgspec.Struct, frozen=True, kw_only=True):
    """A group of flips: the targeted message, the defences that are on,
    and the group's share of all flips.
    """

    aimed: str
    defences: frozenset[str]
    share: float
    repair: bool = False


MIX = (
    FlipGroup(aimed="gossip-1:gossip-2/state", defences=GROUPS["none"], share=0.35),
    FlipGroup(aimed="gossip-1:gossip-2/down/state", defences=GROUPS["none"], share=0.10),
    FlipGroup(aimed="gossip-3:gossip-1/digest", defences=GROUPS["none"], share=0.05),
    FlipGroup(aimed="gossip-1:gossip-2/state", defences=GROUPS["2008"], share=0.05),
    FlipGroup(aimed="gossip-1:gossip-2/state", defences=GROUPS["2008"], share=0.40, repair=True),
    FlipGroup(aimed="gossip-2:gossip-3/state", defences=GROUPS["all"], share=0.05, repair=True),
)
"""Half of the flips face no defences, the rest those of 2008 or all.

Repaired flips pass checksums, for variety.
"""


_WRITE = {"method": 24, "target": 200, "header.x-amz-checksum-crc32": 64, "body": 4096}
_READ = {"status": 24, "header.etag": 272, "body": 4096}
SERVED_MIX = tuple(
    (f"1/{message}/{field}", bits, GROUPS[defended])
    for message, fields in (
        ("lb-1:storage-1/up/request/0", _WRITE),
        ("lb-1:storage-2/down/reply/1", _READ),
    )
    for field, bits in fields.items()
    for defended in ("none", "all")
)
"""Flips in what clients write and read, but not in framing:
flip id without the bit, number of bits, defences.

The messages are a write on its way to the coordinator,
and the coordinator's reply to the read that follows.
"""


def choose_trials(
    size: int, *, nodes: int, seed: int, served: bool = False
) -> tuple[TrialSpec, ...]:
    """Return `size` flips from `MIX`, stratified by field; small samples get a few more.

    Ids are `a-0`, ...
    With `served`, half of them come from `SERVED_MIX` instead.
    Raises ValueError if there are fewer flips than groups.
    """
    gossip = size - size // 2 if served else size
    if gossip < len(MIX):
        raise ValueError(f"a sample of {size} cannot cover {len(MIX)} groups of flips; take more")
    flips = [*_gossip(gossip, nodes, seed), *_served(size - gossip, nodes, seed)]
    return tuple(
        TrialSpec(id=f"a-{n}", flips=(flip,), setup=setup) for n, (flip, setup) in enumerate(flips)
    )


def _served(size: int, nodes: int, seed: int) -> Iterator[tuple[str, Setup]]:
    """Yield flips for each field in turn, with and without defences.

    The seed determines the bits.
    """
    rng = Random(f"{seed}/served")
    for number in range(size):
        aim, bits, defences = SERVED_MIX[number % len(SERVED_MIX)]
        yield (
            f"{aim}/{rng.randrange(bits)}",
            Setup(nodes=nodes, defences=tuple(sorted(defences)), seed=seed),
        )


def _gossip(size: int, nodes: int, seed: int) -> Iterator[tuple[str, Setup]]:
    sizes = allocate(
        {str(number): round(1_000_000 * group.share) for number, group in enumerate(MIX)}, size
    )
    for number, group in enumerate(MIX):
        setup = Setup(nodes=nodes, defences=tuple(sorted(group.defences)), seed=seed)
        message = record_message(MessageSelector.parse(group.aimed), setup)
        plan = sample(message, setup, Margin(), repair=group.repair, size=sizes[str(number)])
        faults = [flip for flip in plan.flips if not Flip.parse(flip).control]
        yield from ((flip, setup) for flip in faults[: sizes[str(number)]])


class GroupAgreement(msgspec.Struct, frozen=True, kw_only=True):
    """How many flips had one outcome,
    and how many of them had it on all backends, with a 95% Wilson interval.
    """

    name: str
    flips: int
    same: int
    low: float
    high: float


class Differing(msgspec.Struct, frozen=True, kw_only=True):
    """A flip whose outcome differed, with the full record from each backend."""

    flip: str
    defences: tuple[str, ...]
    trials: dict[str, Trial]


class Agreement(msgspec.Struct, frozen=True, kw_only=True):
    """The result of the comparison.

    A flip that was INVALID on any backend is in `invalid` and `differing` only.
    """

    backends: tuple[str, ...]
    nodes: int
    seed: int
    overall: GroupAgreement
    rows: tuple[GroupAgreement, ...]
    undefended: int
    invalid: int
    differing: tuple[Differing, ...]

    @property
    def share(self) -> float:
        """The share of flips that had the same outcome on all backends."""
        return self.overall.same / self.overall.flips if self.overall.flips else 0.0

    @property
    def lopsided(self) -> str:
        """A line about the outcome that too many flips share, or an empty string."""
        for row in self.rows:
            if row.flips > SAME_OUTCOME_MAX * self.overall.flips:
                return f"{row.flips} of {self.overall.flips} flips ended {row.name}"
        return ""


def agreement(specs: Sequence[TrialSpec], played: dict[str, dict[str, Trial]]) -> Agreement:
    """Compare the trials in `played`, given by backend and id, with those of the first backend."""
    backends = tuple(played)
    first = played[backends[0]]
    valid = [
        s for s in specs if all(played[b][s.id].outcome is not Outcome.INVALID for b in backends)
    ]
    same = [s for s in valid if len({played[b][s.id].outcome for b in backends}) == 1]
    ended, alike = (Counter(first[spec.id].outcome for spec in group) for group in (valid, same))
    agreed = {spec.id for spec in same}
    return Agreement(
        backends=backends,
        nodes=specs[0].setup.nodes,
        seed=specs[0].setup.seed,
        overall=_row("overall", len(valid), len(same)),
        rows=tuple(_row(str(o), ended[o], alike[o]) for o in Outcome if ended[o]),
        undefended=sum(not spec.setup.defences for spec in valid),
        invalid=len(specs) - len(valid),
        differing=tuple(
            Differing(
                flip=s.flips[0],
                defences=s.setup.defences,
                trials={b: played[b][s.id] for b in backends},
            )
            for s in specs
            if s.id not in agreed
        ),
    )


def _row(name: str, flips: int, same: int) -> GroupAgreement:
    low, high = wilson(same, flips)
    return GroupAgreement(name=name, flips=flips, same=same, low=low, high=high)
