"""Combine the verdicts on single flips into the verdict on a hop."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

import msgspec

from straybit.apps.follow.evidence.baseline import Baseline
from straybit.apps.follow.evidence.findings import FlipFindings
from straybit.apps.follow.evidence.place import PlaceEvidence
from straybit.apps.follow.evidence.reactions import (
    PlaceFlips,
    Reaction,
    reacts_alike,
)
from straybit.apps.follow.hops import (
    OPEN,
    Hop,
    HopVerdict,
    hop_of,
)
from straybit.apps.follow.model import HopResult, Step
from straybit.apps.follow.route.kinds import MessageKind
from straybit.apps.follow.route.places import Place
from straybit.apps.follow.rules.case import PlaceFacts
from straybit.apps.follow.rules.verdicts import judge_flips
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

_WORST_FIRST = (*OPEN, HopVerdict.UNSEEN, HopVerdict.NOTICED, HopVerdict.HARMLESS)


class HopTally:
    """The verdicts on the places of the hop that begins with `first`. The worst one counts."""

    def __init__(self, first: Step, baseline: Baseline) -> None:
        self._key = first.place.hop
        self._baseline = baseline
        self.places = [place for place in first.route if place.hop == self._key]
        self._hops: list[Hop] = []
        self._receipts: list[Receipt] = []
        self._behind_check: list[MessageKind] = []
        self._changes: dict[MessageKind, tuple[bytes, bytes]] = {}

    @property
    def worst(self) -> Hop:
        """The worst verdict so far."""
        return min(self._hops, key=lambda hop: _WORST_FIRST.index(hop.verdict))

    def add(self, evidence: PlaceEvidence) -> None:
        """Judge a place that has had all its runs."""
        evidence.end_flips()
        hop = _judge_place(evidence)

        # The number of polls differs between runs, so an earlier one may not come again.
        is_reply = evidence.place.sent.direction is Direction.DOWN
        is_absent_poll = is_reply and not evidence.flips and not evidence.is_broken
        if not (is_absent_poll and self._hops):
            self._hops.append(hop)

        place_flips = PlaceFlips(evidence.flips)
        for flip in evidence.flips:
            self._receipts.append(flip.receipt)
            if hop.noticed:
                self._behind_check += _lost_requests_with_amounts(flip)
            for spot in place_flips.computed_spots(flip):
                usual = min(self._baseline.contents[spot])
                self._changes.setdefault(spot.kind, (flip.changes[spot], usual))

    def add_untried(self, place: Place, reason: str) -> None:
        """Count a place without runs, which withholds a good verdict."""
        hop = hop_of(place.kind, place.value, place.spelling, unseen=reason)
        self._hops.append(msgspec.structs.replace(hop, finished=False))

    def result(self, breakdown: str = "") -> HopResult:
        """Return the result of the hop."""
        return HopResult(
            key=self._key,
            hop=self.worst,
            receipts=tuple(self._receipts),
            changes=self._changes,
            breakdown=breakdown,
            behind_check=tuple(dict.fromkeys(self._behind_check)),
        )


def reaction_to_witness(flips: Sequence[FlipFindings]) -> Reaction | None:
    """Return the reaction that a witness must get; None if a witness would change no verdict."""
    refused = []
    for flip, hit in zip(flips, judge_flips(flips), strict=True):
        if hit.verdict in OPEN:
            return None
        if hit.verdict is HopVerdict.NOTICED:
            refused.append(flip)
    if all(flip.receipt.refused_by for flip in refused):
        return None
    # The second flip is the smallest change, which no check of the range refuses first.
    return PlaceFlips(flips).reaction_to(refused[min(1, len(refused) - 1)])


def _judge_place(evidence: PlaceEvidence) -> Hop:
    place = evidence.place
    hits = judge_flips(evidence.flips, _facts_in(evidence))
    obstacle = evidence.misses[-1] if evidence.misses else place.obstacle
    hop = hop_of(place.kind, place.value, place.spelling, hits=hits, unseen=obstacle)
    if evidence.is_broken and hop.verdict not in OPEN:
        return msgspec.structs.replace(hop, finished=False)
    return hop


def _facts_in(evidence: PlaceEvidence) -> PlaceFacts:
    facts = PlaceFacts(is_exhausted=evidence.is_exhausted, is_broken=evidence.is_broken)
    if evidence.is_broken or not evidence.witnesses:
        return facts

    reaction = reaction_to_witness(evidence.flips)
    for path, witness in evidence.witnesses:
        if reaction is not None and reacts_alike(witness, reaction):
            facts = replace(facts, witness=witness, witness_path=path)
        if witness.run.failure is not None:
            facts = replace(facts, fatal_checksum=path)
    return facts


def _lost_requests_with_amounts(flip: FlipFindings) -> Iterator[MessageKind]:
    for trait in flip.lost_traits:
        if trait.amount is not None and trait.kind.direction is Direction.UP:
            yield trait.kind
