"""Check whether the same flips have the same outcome on different backends."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from random import Random

import msgspec

from straybit.journal.records import Trial
from straybit.outcome import Outcome, in_words
from straybit.search.campaign.reference.record import record_message
from straybit.search.campaign.space import Margin, allocate, sample
from straybit.search.campaign.spec import MessageSelector, Setup, TrialSpec
from straybit.stats import wilson
from straybit_faults.flip import Flip
from straybit_nodes.defences import GROUPS

MAX_SAME_OUTCOME_SHARE = 0.6
"""Largest share of the sample that any single outcome may account for.

If one outcome dominates, the backends could agree by chance.
"""


class FlipGroup(msgspec.Struct, frozen=True, kw_only=True):
    """A group of flips: its message, its defences, and its share of all flips."""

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
"""The groups of gossip flips to sample from.

Half of the flips run without defences. The rest run with the defences of 2008, or with all.
Some groups repair the checksum after the flip, which gives a wider range of outcomes.
"""


_WRITE_FIELD_BITS = {"method": 24, "target": 200, "header.x-amz-checksum-crc32": 64, "body": 4096}
_READ_FIELD_BITS = {"status": 24, "header.etag": 272, "body": 4096}


def _list_served_fields() -> Iterator[tuple[str, int, frozenset[str]]]:
    messages = {
        "lb-1:storage-1/up/request/0": _WRITE_FIELD_BITS,
        "lb-1:storage-2/down/reply/1": _READ_FIELD_BITS,
    }
    for message, fields in messages.items():
        for field, bits in fields.items():
            for defended in ("none", "all"):
                yield f"1/{message}/{field}", bits, GROUPS[defended]


SERVED_MIX = tuple(_list_served_fields())
"""The fields that clients write and read: flip id without the bit, number of bits, and defences.

The messages are a write on its way to the coordinator,
and the coordinator's reply to the read that follows. Their framing is not flipped.
"""


def choose_trials(
    size: int, *, nodes: int, seed: int, served: bool = False
) -> tuple[TrialSpec, ...]:
    """Return `size` flips from `MIX`, stratified by field; small samples get a few more.

    The trial ids are `a-0`, `a-1`, and so on.
    If `served` is true, half of the flips come from `SERVED_MIX` instead.
    Raises ValueError if there are fewer flips than groups.
    """
    gossip_count = size - size // 2 if served else size
    if gossip_count < len(MIX):
        raise ValueError(f"a sample of {size} cannot cover {len(MIX)} groups of flips; use more")
    served_count = size - gossip_count
    flips = [*_gossip_flips(gossip_count, nodes, seed), *_served_flips(served_count, nodes, seed)]
    return tuple(
        TrialSpec(id=f"a-{n}", flips=(flip,), setup=setup) for n, (flip, setup) in enumerate(flips)
    )


def _served_flips(size: int, nodes: int, seed: int) -> Iterator[tuple[str, Setup]]:
    """Yield flips for each field in turn, with and without defences.

    The seed determines the bits.
    """
    rng = Random(f"{seed}/served")
    for number in range(size):
        aim, bits, defences = SERVED_MIX[number % len(SERVED_MIX)]
        setup = Setup(nodes=nodes, defences=tuple(sorted(defences)), seed=seed)
        yield f"{aim}/{rng.randrange(bits)}", setup


def _gossip_flips(size: int, nodes: int, seed: int) -> Iterator[tuple[str, Setup]]:
    weights = {str(number): round(1_000_000 * group.share) for number, group in enumerate(MIX)}
    group_sizes = allocate(weights, size)
    for group, group_size in zip(MIX, group_sizes.values(), strict=True):
        setup = Setup(nodes=nodes, defences=tuple(sorted(group.defences)), seed=seed)
        message = record_message(MessageSelector.parse(group.aimed), setup)
        plan = sample(message, setup, Margin(), repair=group.repair, size=group_size)
        faults = [flip for flip in plan.flips if not Flip.parse(flip).control]
        for flip in faults[:group_size]:
            yield flip, setup


class GroupAgreement(msgspec.Struct, frozen=True, kw_only=True):
    """The agreement for one outcome: `same` of its `flips` had that outcome on all backends.

    `low` and `high` are the 95% Wilson interval of that share.
    """

    name: str
    flips: int
    same: int
    low: float
    high: float


class OutcomeMismatch(msgspec.Struct, frozen=True, kw_only=True):
    """A flip whose outcome differed, with the full record from each backend."""

    flip: str
    defences: tuple[str, ...]
    trials: dict[str, Trial]


class Agreement(msgspec.Struct, frozen=True, kw_only=True):
    """The result of the comparison.

    A flip that was INVALID on any backend is in `invalid` and `differing` only.
    A flip that was not run on every backend is in `untried` only.
    """

    backends: tuple[str, ...]
    nodes: int
    seed: int
    overall: GroupAgreement
    rows: tuple[GroupAgreement, ...]
    undefended: int
    invalid: int
    differing: tuple[OutcomeMismatch, ...]
    untried: tuple[str, ...] = ()

    @property
    def share(self) -> float:
        """The share of flips that had the same outcome on all backends."""
        return self.overall.same / self.overall.flips if self.overall.flips else 0.0

    @property
    def lopsided(self) -> str:
        """A description of the outcome that dominates the sample, or an empty string."""
        for row in self.rows:
            if row.flips > MAX_SAME_OUTCOME_SHARE * self.overall.flips:
                outcome = in_words(row.name)
                return f'{row.flips} of {self.overall.flips} flips had the outcome "{outcome}"'
        return ""


def agreement(specs: Sequence[TrialSpec], played: dict[str, dict[str, Trial]]) -> Agreement:
    """Compare the outcomes on each backend with those on the first one.

    `played` maps each backend to its trial records, by trial id.
    """
    flips_by_outcome: Counter[Outcome] = Counter()
    same_by_outcome: Counter[Outcome] = Counter()
    undefended = 0
    invalid = 0
    differing = []
    untried = []

    for spec in specs:
        if any(spec.id not in trials for trials in played.values()):
            untried.append(spec.flips[0])
            continue
        by_backend = {backend: trials[spec.id] for backend, trials in played.items()}
        outcomes = [trial.outcome for trial in by_backend.values()]
        if Outcome.INVALID in outcomes:
            invalid += 1
        else:
            flips_by_outcome[outcomes[0]] += 1
            if not spec.setup.defences:
                undefended += 1
            if len(set(outcomes)) == 1:
                same_by_outcome[outcomes[0]] += 1
                continue
        differing.append(
            OutcomeMismatch(flip=spec.flips[0], defences=spec.setup.defences, trials=by_backend)
        )

    rows = [
        _row(str(outcome), flips_by_outcome[outcome], same_by_outcome[outcome])
        for outcome in Outcome
        if flips_by_outcome[outcome]
    ]
    return Agreement(
        backends=tuple(played),
        nodes=specs[0].setup.nodes,
        seed=specs[0].setup.seed,
        overall=_row("overall", flips_by_outcome.total(), same_by_outcome.total()),
        rows=tuple(rows),
        undefended=undefended,
        invalid=invalid,
        differing=tuple(differing),
        untried=tuple(untried),
    )


def _row(name: str, flips: int, same: int) -> GroupAgreement:
    low, high = wilson(same, flips)
    return GroupAgreement(name=name, flips=flips, same=same, low=low, high=high)
