"""The judge of `straybit follow`: ask for runs on one hop until its verdict is clear.

It runs nothing itself. Its generators yield steps, and are sent what the driver observed.
`evidence/` reads the runs, and `rules/` decides.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from straybit.apps.follow.evidence.baseline import Baseline
from straybit.apps.follow.evidence.findings import FlipFindings
from straybit.apps.follow.evidence.memory import RunMemory
from straybit.apps.follow.evidence.place import PlaceEvidence
from straybit.apps.follow.evidence.reactions import (
    may_be_dropped_in_command,
    reacts_alike,
)
from straybit.apps.follow.evidence.signs import SignType
from straybit.apps.follow.hops import (
    MIN_FLIPS_FOR_VERDICT,
    OPEN,
    HopVerdict,
)
from straybit.apps.follow.model import Action, HopResult, RunObservation, Step
from straybit.apps.follow.report.advice import describe_breakdown
from straybit.apps.follow.route.bits import order_flips
from straybit.apps.follow.route.places import Place
from straybit.apps.follow.route.witnesses import find_witnesses
from straybit.apps.follow.rules.coverage import FLIPS_FOR_HARMLESS
from straybit.apps.follow.rules.hop import HopTally, reaction_to_witness
from straybit.apps.follow.rules.verdicts import judge_flips
from straybit.engine.experiment.model import Attempts, Probe
from straybit.targets.compose.network.traffic import TEST
from straybit_faults.wire import Direction

ATTEMPTS_PER_FLIP = 2
"""A flip misses if the messages come in another order, so it gets a second chance."""
MAX_MISSES = 4
"""A place is given up after this many missed runs, unless a service refuses its flips."""
MAX_FRUITLESS_RUNS = 3
"""A place whose flips show nothing gets this many: the largest, smallest and lowest change."""

T = TypeVar("T")
Steps = Attempts[Step, RunObservation, T]


class HopJudge:
    """Judges the hops of one value, one after another.

    `on_flip` is called before each flip, and `on_place` once a place has had all its runs.
    """

    def __init__(
        self,
        baseline: Baseline,
        value: str,
        *,
        seed: int = 0,
        on_flip: Callable[[Place], None] = lambda _: None,
        on_place: Callable[[PlaceEvidence], None] = lambda _: None,
    ) -> None:
        self._baseline = baseline
        self._memory = RunMemory(baseline, value)
        self._seed = seed
        self._on_flip = on_flip
        self._on_place = on_place

    def __call__(self, probe: Probe[Step]) -> Steps[HopResult]:
        """Return the worst verdict on the places of the value on the probe's hop."""
        tally = HopTally(probe.fault, self._baseline)
        route = probe.fault.route
        is_spot_check = False
        is_clean = True
        for place in tally.places:
            evidence = PlaceEvidence(place, route, self._memory)
            evidence.is_clean = is_clean
            yield from self._flip_value(evidence, is_spot_check=is_spot_check)

            # The next hop must not inherit late effects, but another place on this one may.
            is_fruitless = _is_fruitless(evidence)
            if not evidence.is_clean and (place is tally.places[-1] or not is_fruitless):
                yield from _restore(evidence)
            yield from self._seek_witness(evidence)

            tally.add(evidence)
            is_open = tally.worst.verdict in OPEN
            if is_open and not evidence.is_clean:
                yield from _restore(evidence)
            self._on_place(evidence)

            if (failure := evidence.lasting_failure) is not None:
                return tally.result(describe_breakdown(place, route, failure, self._baseline))
            if is_open:
                break
            is_clean = evidence.is_clean
            is_spot_check = is_fruitless and tally.worst.verdict is HopVerdict.UNSEEN
        return tally.result()

    def _flip_value(self, evidence: PlaceEvidence, *, is_spot_check: bool) -> Steps[None]:
        """Flip bits of the value in one message until it is clear what becomes of the damage.

        A spot check is for a hop without a verdict. It ends after one run that shows nothing.
        """
        place = evidence.place
        attempts = 1 if is_spot_check else ATTEMPTS_PER_FLIP
        planned = order_flips(place.flips, self._seed, self._memory.is_left_over)
        for number, (bit, became) in enumerate(planned, start=1):
            self._on_flip(place)
            step = Step(place=place, route=evidence.route, bit=bit, became=became)
            yield from _flip(evidence, step, attempts)
            evidence.is_exhausted = number == len(planned)
            if is_spot_check and _is_fruitless(evidence):
                return

            if _needs_clean_run(evidence):
                yield from _restore(evidence)
                if len(evidence.flips) == MIN_FLIPS_FOR_VERDICT and not _is_settled(evidence):
                    # Break the rhythm, or two replicas that take turns would share the runs
                    # so that one of them gets all flips.
                    yield from _restore(evidence)
            if _is_settled(evidence):
                return

    def _seek_witness(self, evidence: PlaceEvidence) -> Steps[None]:
        """Flip the checksums beside the value, if a verdict depends on them."""
        evidence.end_flips()
        if reaction := reaction_to_witness(evidence.flips):
            words = "\n".join([reaction.words, *(sign.text for sign in reaction.signs)])
            yield from self._flip_checksums(
                evidence, words, lambda flip: reacts_alike(flip, reaction)
            )
        if evidence.flips and all(map(may_be_dropped_in_command, evidence.flips)):
            yield from self._flip_checksums(evidence, "", lambda flip: flip.run.failure is not None)

    def _flip_checksums(
        self, evidence: PlaceEvidence, words: str, is_wanted: Callable[[FlipFindings], bool]
    ) -> Steps[None]:
        """Flip checksums until one has the wanted effect. For `words`, see `find_witnesses`."""
        for witness in find_witnesses(evidence.place, self._baseline.runs, words):
            for bit, _ in witness.flips:
                if evidence.is_broken or any(is_wanted(flip) for _, flip in evidence.witnesses):
                    return
                self._on_flip(evidence.place)
                step = Step(place=witness, route=evidence.route, action=Action.WITNESS, bit=bit)
                yield from _flip(evidence, step, ATTEMPTS_PER_FLIP)
                if not evidence.is_clean:
                    yield from _restore(evidence)


# -- single runs -----------------------------------------------------------------------------------


def _flip(evidence: PlaceEvidence, step: Step, attempts: int) -> Steps[None]:
    """Run the test with a flip, and again if the flip misses."""
    for _ in range(attempts):
        run = yield Probe(TEST, step)
        if evidence.add(step, run):
            return
        if run.failure is not None:
            yield from _restore(evidence)
        if evidence.is_broken or (step.action is Action.FLIP and _is_settled(evidence)):
            return


def _restore(evidence: PlaceEvidence) -> Steps[None]:
    """Run the test without a flip until it passes, unless it is known to be broken."""
    if evidence.is_broken:
        return
    for action in (Action.RUN, Action.RESTORE):
        step = Step(place=evidence.place, route=evidence.route, action=action)
        run = yield Probe(TEST, step)
        if evidence.add(step, run):
            return


# -- how many runs ---------------------------------------------------------------------------------


def _is_fruitless(evidence: PlaceEvidence) -> bool:
    """Return whether each flip missed, or vanished without a trace in the last service."""
    for flip, hit in zip(evidence.flips, judge_flips(evidence.flips), strict=True):
        has_complaint = any(sign.type < SignType.REQUEST for sign in flip.signs)
        has_changed_request = any(spot.kind.direction is Direction.UP for spot in flip.changes)
        if hit.rule != "route-ends" or has_complaint or has_changed_request or flip.changed_states:
            return False
    return True


def _needs_clean_run(evidence: PlaceEvidence) -> bool:
    """Return whether the latest flip may have effects that only the next run shows."""
    if evidence.is_clean or not evidence.flips:
        return False
    if _is_fruitless(evidence):
        return not any(step.action is Action.RUN for step, _ in evidence.steps)
    is_unnoticed = judge_flips(evidence.flips)[-1].verdict is HopVerdict.UNNOTICED
    has_reached_an_end = any(carrier.end for carrier in evidence.flips[-1].trail.carriers)
    return not (is_unnoticed and has_reached_an_end)


def _is_settled(evidence: PlaceEvidence) -> bool:
    """Return whether more flips would not change the verdict. A refusal needs them all."""
    if evidence.is_broken:
        return True
    if not evidence.flips:
        return len(evidence.misses) >= MAX_MISSES
    if _is_fruitless(evidence):
        return len(evidence.flips) + len(evidence.misses) >= MAX_FRUITLESS_RUNS

    hits = judge_flips(evidence.flips)
    if sum(hit.verdict in OPEN for hit in hits) >= MIN_FLIPS_FOR_VERDICT:
        return True
    if any(hit.is_refused for hit in hits):
        return False
    return len(hits) >= FLIPS_FOR_HARMLESS or len(evidence.misses) >= MAX_MISSES
