"""The judge of `straybit follow`: flip bits on one hop until its verdict is clear.

It runs nothing itself. Its generators yield steps, and are sent what the driver observed.
`findings.py` reads a run, and `verdicts.py` has the rules.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TypeVar

import msgspec

from straybit.experiment.model import Attempts, Probe
from straybit.follow.advice import describe_breakdown
from straybit.follow.baseline import Baseline
from straybit.follow.bits import order_flips
from straybit.follow.findings import FlipFindings, MissedFlipError, examine
from straybit.follow.history import RunHistory
from straybit.follow.hops import MIN_FLIPS_FOR_VERDICT, OPEN, Hop, HopVerdict, hop_of
from straybit.follow.model import Action, HopResult, RunObservation, Step
from straybit.follow.places import MAX_PLACES_PER_HOP, Place
from straybit.follow.route import Kind
from straybit.follow.signs import SignType
from straybit.follow.trail import Fate
from straybit.follow.value import count_in_text
from straybit.follow.verdicts import PlaceVerdicts, Reaction, may_be_dropped_in_command, signs_of
from straybit.follow.witness import find_witnesses
from straybit.quoting import gate
from straybit.targets.compose.traffic import TEST
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

MAX_UNPROTECTED_FLIPS = 4
"""A place is settled after this many flips that were harmless, or that proved nothing."""
ATTEMPTS_PER_FLIP = 2
"""A flip misses if the messages come in another order, so it gets a second chance."""

_WORST_FIRST = (*OPEN, HopVerdict.UNSEEN, HopVerdict.NOTICED, HopVerdict.HARMLESS)
_GOOD = (HopVerdict.NOTICED, HopVerdict.HARMLESS)
_ANY_WITNESS = "a witness"

T = TypeVar("T")
T_Flip = TypeVar("T_Flip", FlipFindings, None)
Steps = Attempts[Step, RunObservation, T]


class HopJudge:
    """Judges the hops of one value, one after another.

    `on_flip` is called before each flip, with the place of the value.
    For `max_unprotected`, see the constant that is its default.
    """

    def __init__(
        self,
        baseline: Baseline,
        value: str,
        *,
        seed: int = 0,
        max_unprotected: int = MAX_UNPROTECTED_FLIPS,
        on_flip: Callable[[Place], None] = lambda _: None,
    ) -> None:
        self._history = RunHistory(baseline, value)
        self._seed = seed
        self._max_unprotected = max_unprotected
        self._on_flip = on_flip
        self._is_clean = True
        """Whether a run has passed without a flip since the last flip."""
        self._runs: list[RunObservation] = []
        """The runs for the current place."""
        self._breakdown = ""
        self._changes: dict[Kind, tuple[bytes, bytes]] = {}

    def __call__(self, probe: Probe[Step]) -> Steps[HopResult]:
        """Return the worst verdict on the places of the value on the probe's hop."""
        key = probe.fault.place.hop
        places = [place for place in probe.fault.route if place.hop == key]
        hops: list[Hop] = []
        receipts: list[Receipt] = []
        behind_check: list[Kind] = []
        for place in places:
            hop, flips = yield from self._judge_place(_with(probe, place=place))
            receipts += [flip.receipt for flip in flips]
            if hop.noticed:
                behind_check += _lost_requests_with_amounts(flips)
            # The number of polls differs between runs, so an earlier one may not come again.
            if flips or not hops or place.sent.direction is Direction.UP:
                hops.append(hop)
            if hop.verdict in OPEN or self._breakdown:
                break
        worst = min(hops, key=lambda hop: _WORST_FIRST.index(hop.verdict))
        if worst.verdict in _GOOD and places[0].copies > MAX_PLACES_PER_HOP:
            reason = f"only {MAX_PLACES_PER_HOP} of {places[0].copies} copies were tried"
            worst = worst.without_verdict(reason)
        changes = dict(self._changes)
        return HopResult(key, worst, tuple(receipts), changes, self._breakdown, tuple(behind_check))

    # -- one place ---------------------------------------------------------------------------------

    def _judge_place(self, probe: Probe[Step]) -> Steps[tuple[Hop, list[FlipFindings]]]:
        """Flip bits of the value in one message until it is clear what becomes of the damage."""
        place = probe.fault.place
        flips: list[FlipFindings] = []
        misses: list[str] = []
        for bit, became in order_flips(place.flips, self._seed, self._history.is_left_over):
            self._on_flip(place)
            try:
                flips.append((yield from self._flip(_with(probe, bit=bit, became=became))))
            except MissedFlipError as miss:
                misses.append(str(miss))
            if flips and not self._is_clean and _needs_clean_run(flips):
                flips[-1] = yield from self._restore(probe, flips[-1])
                if len(flips) == MIN_FLIPS_FOR_VERDICT and self._goes_on(flips):
                    # Break the rhythm, or two replicas that take turns would share the runs
                    # so that one of them gets all flips.
                    yield from self._restore(probe, None)
            gives_up = len(misses) >= MIN_FLIPS_FOR_VERDICT and not flips
            if gives_up or not self._goes_on(flips):
                break
        if not self._is_clean and not self._breakdown:
            yield from self._restore(probe, None)

        flips = [self._with_hindsight(flip) for flip in flips]
        self._runs.clear()
        witness = ""
        if not self._breakdown:
            witness = yield from self._find_witness(probe, flips)
        verdicts = PlaceVerdicts(flips, witness)
        self._remember_changes(flips, verdicts)
        hits = [verdicts.judge(flip) for flip in flips]
        unseen = misses[0] if misses else place.obstacle
        hop = hop_of(place.kind, place.value, place.spelling, hits=hits, unseen=unseen)
        if hop.verdict is HopVerdict.NOTICED and all(map(_is_hidden_by_state, flips)):
            hop = hop.without_verdict("a `state` already has each wrong value; add a `reset`")
        if not self._breakdown and flips and all(map(may_be_dropped_in_command, flips)):
            hop = yield from self._unless_command_verifies(probe, hop)
        if self._breakdown and hop.verdict not in OPEN:
            hop = msgspec.structs.replace(hop.without_verdict("the test broke"), finished=False)
        return hop, flips

    def _with_hindsight(self, flip: FlipFindings) -> FlipFindings:
        """Add what all later runs for this place have shown about a flip."""
        if not any(carrier.end for carrier in flip.trail.carriers):
            for run in self._runs[self._runs.index(flip.run) + 1 :]:
                is_repetition = (
                    run.receipt is not None and run.receipt.became == flip.receipt.became
                )
                if not is_repetition:
                    requests = [sent for sent in run.messages if sent.direction is Direction.UP]
                    flip = flip.with_late_uses(run, requests)
        return flip.without_changes_in(self._history.clean)

    def _goes_on(self, flips: Sequence[FlipFindings]) -> bool:
        return not self._breakdown and not self._is_settled(flips)

    def _is_settled(self, flips: Sequence[FlipFindings]) -> bool:
        """Return whether more flips would not change the verdict. A refusal needs them all."""
        verdicts = PlaceVerdicts(flips, _ANY_WITNESS)
        hits = [verdicts.judge(flip) for flip in flips]
        counts = Counter(hit.verdict for hit in hits)
        if sum(counts[verdict] for verdict in OPEN) >= MIN_FLIPS_FOR_VERDICT:
            return True
        is_uneventful = len(counts) == 1 and not any(hit.by for hit in hits)
        return is_uneventful and len(hits) >= self._max_unprotected

    def _remember_changes(self, flips: Sequence[FlipFindings], verdicts: PlaceVerdicts) -> None:
        """Remember the messages that have the value in another form. They become hops."""
        contents = self._history.baseline.contents
        for flip in flips:
            for spot in verdicts.computed_spots(flip):
                self._changes.setdefault(spot[0], (flip.changes[spot], min(contents[spot])))

    # -- the witness -------------------------------------------------------------------------------

    def _find_witness(self, probe: Probe[Step], flips: Sequence[FlipFindings]) -> Steps[str]:
        """Describe a checksum whose flip causes the same reaction as a wrong value, if one does."""
        verdicts = PlaceVerdicts(flips, _ANY_WITNESS)
        refused = [flip for flip in flips if verdicts.judge(flip).verdict is HopVerdict.NOTICED]
        is_open = any(verdicts.judge(flip).verdict in OPEN for flip in flips)
        if is_open or all(flip.receipt.refused_by for flip in refused):
            return ""
        # The second flip is the smallest change, which no check of the range refuses first.
        reaction = verdicts.reaction_to(refused[min(1, len(refused) - 1)])
        assert reaction is not None
        words = "\n".join([reaction.words, *(sign.text for sign in reaction.signs)])
        name = yield from self._flip_witnesses(
            probe, lambda flip: _reacts_alike(flip, reaction), words=words
        )
        if not name:
            return ""
        return f"{reaction.service} reacted alike to the right value with a damaged check ({name})"

    def _unless_command_verifies(self, probe: Probe[Step], hop: Hop) -> Steps[Hop]:
        """Withdraw the verdict if the test may only have missed a value that a check dropped."""
        name = yield from self._flip_witnesses(
            probe, lambda flip: flip.run.failure is not None, words=""
        )
        if not name:
            return hop
        return hop.without_verdict(
            f"the command also fails after a flip in {name}, so may verify it"
        )

    def _flip_witnesses(
        self, probe: Probe[Step], is_wanted: Callable[[FlipFindings], bool], *, words: str
    ) -> Steps[str]:
        """Flip the checksums beside the value. Return the first that has the wanted effect.

        For `words`, see `find_witnesses`.
        """
        place = probe.fault.place
        for witness in find_witnesses(place, self._history.baseline.runs, words):
            for bit, _ in witness.flips:
                self._on_flip(place)
                flip = None
                with suppress(MissedFlipError):
                    flip = yield from self._flip(_with(probe, place=witness, bit=bit), place)
                yield from self._restore(probe, None)
                if self._breakdown:
                    return ""
                if flip is not None and is_wanted(flip):
                    return gate.quote(witness.path)
        return ""

    # -- single runs -------------------------------------------------------------------------------

    def _flip(self, probe: Probe[Step], beside: Place | None = None) -> Steps[FlipFindings]:
        """Run the test with a flip. Raises MissedFlipError."""
        for attempt in range(1, ATTEMPTS_PER_FLIP + 1):
            run = yield probe
            self._runs.append(run)
            self._is_clean = False
            try:
                return examine(probe.fault, run, self._history, beside=beside)
            except MissedFlipError:
                if attempt == ATTEMPTS_PER_FLIP:
                    raise
            finally:
                self._history.add(run)
            if run.failure is not None:
                yield from self._restore(probe, None)
        raise AssertionError("the last attempt returns or raises")

    def _restore(self, probe: Probe[Step], flip: T_Flip) -> Steps[T_Flip]:
        """Run the test without a flip until it passes. Add what that shows to the latest flip."""
        for action in (Action.RUN, Action.RESTORE):
            run = yield _with(probe, action=action)
            self._runs.append(run)
            if flip is not None:
                flip = flip.with_next_run(run)
            if run.failure is None:
                self._history.add_clean(run)
                self._is_clean = True
                return flip
            self._history.add(run)
        assert run.failure is not None
        step, baseline = probe.fault, self._history.baseline
        self._breakdown = describe_breakdown(step.place, step.route, run.failure.what, baseline)
        return flip


def _needs_clean_run(flips: Sequence[FlipFindings]) -> bool:
    """Return whether the latest flip may have effects that only the next run shows."""
    latest = flips[-1]
    verdict = PlaceVerdicts(flips, _ANY_WITNESS).judge(latest).verdict
    return verdict is not HopVerdict.UNNOTICED or not any(one.end for one in latest.trail.carriers)


def _lost_requests_with_amounts(flips: Sequence[FlipFindings]) -> list[Kind]:
    lost = (trait for flip in flips for trait in flip.lost_traits if trait.amount is not None)
    return list(dict.fromkeys(trait.kind for trait in lost if trait.kind[1] is Direction.UP))


def _is_hidden_by_state(flip: FlipFindings) -> bool:
    """Return whether a state would look the same if it had taken the wrong value once more."""
    is_stored = any(count_in_text(flip.finder.wrong, state) for state in flip.run.states.values())
    return is_stored and not flip.trail.is_fresh


def _reacts_alike(witness: FlipFindings, reaction: Reaction) -> bool:
    """Return whether a service treated a damaged checksum as it treats a wrong value."""
    signs = signs_of(witness)
    complaints = {
        sign for sign in signs if sign.service == reaction.service and sign.type <= SignType.REFUSAL
    }
    if not complaints <= reaction.signs <= signs.keys():
        return False
    if reaction.service == TEST:
        return True
    # The right value is no evidence of a repair here, so only compare whether it was stopped.
    is_stopped = witness.trail.fate_at(reaction.service) is Fate.STOPPED
    return is_stopped == (reaction.fate is Fate.STOPPED)


def _with(probe: Probe[Step], **changes: object) -> Probe[Step]:
    """Return a probe whose step has these changes."""
    return Probe(probe.subject, replace(probe.fault, **changes))  # type: ignore[arg-type]
