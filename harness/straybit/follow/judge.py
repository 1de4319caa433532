"""The judge of `straybit follow`: flip bits on one hop until its verdict is clear.

It runs nothing itself. Its generators yield steps, and are sent what the driver observed.
From the outside in, it judges a hop, a place of the value in a message, and a single flip.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import TypeVar

import msgspec

from straybit.capture.messages import CapturedMessage
from straybit.capture.recording import generalise
from straybit.experiment.confirm import happens_again, untainted, until_valid
from straybit.experiment.model import Attempts, Probe
from straybit.experiment.rerun import ServiceStates
from straybit.follow.aims import LeafAim
from straybit.follow.baseline import Baseline
from straybit.follow.bits import choose_flips
from straybit.follow.hops import MIN_FLIPS_FOR_VERDICT, OPEN, FlipVerdict, Hop, HopVerdict, hop_of
from straybit.follow.model import Action, HopResult, Signature, Step, StepObservation
from straybit.follow.places import UNKNOWN, Place
from straybit.follow.route import Kind, find_changes, kind_of
from straybit.follow.spelling import Excerpt, find_value
from straybit.follow.value import VaryingValue, find_matches, kinds_with, value_in_run
from straybit.targets.compose.traffic import TEST, ends_of
from straybit_faults.receipt import Receipt
from straybit_faults.values.flips import CHANGED_BYTE, DAMAGED, to_decimal
from straybit_faults.values.layers import is_compression

MAX_UNPROTECTED_FLIPS = 4
"""A place is settled after this many flips that only the test noticed, or that were harmless."""

_CANNOT_UNPACK = re.compile(r"\bcrc|gzip|zlib|zstd|brotli|inflat|decompress|data check", re.I)
"""Words with which libraries refuse damaged compressed data."""

_WORST_FIRST = (*OPEN, HopVerdict.NOTICED, HopVerdict.UNSEEN, HopVerdict.HARMLESS)

T = TypeVar("T")
Steps = Attempts[Step, StepObservation, T]


class HopJudge:
    """Judges the hops of one value, one after another.

    `on_flip` is called after each flip, with the hop as far as it is known.
    For `max_unprotected`, see the constant that is its default.
    """

    def __init__(
        self,
        baseline: Baseline,
        *,
        seed: int = 0,
        max_unprotected: int = MAX_UNPROTECTED_FLIPS,
        on_flip: Callable[[Hop], None] = lambda _: None,
    ) -> None:
        self._baseline = baseline
        self._seed = seed
        self._max_unprotected = max_unprotected
        self._on_flip = on_flip
        self._is_clean = True
        """Whether the application was restored after the last flip that may have left damage."""
        self._old_damage: ServiceStates = {}
        """Wrong states that earlier hops have left behind."""
        self._confirmed: set[Signature] = set()
        """Complaints that came again when their flip was repeated."""
        self._changes: dict[Kind, tuple[bytes, bytes]] = {}

    def __call__(self, probe: Probe[Step]) -> Steps[HopResult]:
        """Return the worst verdict on the places of the value on the probe's hop."""
        key = probe.fault.place.key
        places = [place for place in probe.fault.route if place.key == key]
        hops = []
        receipts = []
        for place in places:
            at_place = _with(probe, place=place)
            hits = yield from self._flip_place(at_place)
            hops.append(_hop_at(place, hits))
            receipts += [hit.receipt for hit in hits if hit.receipt is not None]
            if not self._is_clean:
                yield from self._restore(at_place)
            self._old_damage = (yield _with(at_place, action=Action.READ_STATE)).wrong_states
            if hops[-1].verdict in OPEN:
                break
        worst = min(hops, key=lambda hop: _WORST_FIRST.index(hop.verdict))
        return HopResult(key, worst, tuple(receipts), dict(self._changes))

    # -- one place ---------------------------------------------------------------------------------

    def _flip_place(self, probe: Probe[Step]) -> Steps[list[FlipVerdict]]:
        """Flip bits of the value in one message until it is clear what becomes of the damage."""
        place = probe.fault.place
        flips = [
            _with(probe, bit=bit, became=became)
            for bit, became in choose_flips(place.flips, self._seed)
        ]
        hits: list[FlipVerdict] = []
        for flip in flips:
            hits.append((yield from self._flip(flip)))
            self._on_flip(_hop_at(place, hits))
            if self._is_settled(hits):
                break

        tried = list(zip(flips, hits, strict=False))
        missed = [(flip, hit) for flip, hit in tried if hit.verdict in OPEN]
        decisive = missed or tried
        if len(decisive) == 1:  # a single flip may be a coincidence
            flip, first = decisive[0]
            repeat = happens_again(flip, first, lambda hit: hit.verdict)
            _, second = yield from _each_attempt(repeat, self._flip)
            hits.append(second)
        return hits

    def _is_settled(self, hits: Sequence[FlipVerdict]) -> bool:
        counts = Counter(hit.verdict for hit in hits)
        if counts[HopVerdict.UNNOTICED] >= MIN_FLIPS_FOR_VERDICT:
            return True
        if counts[HopVerdict.TEST] >= self._max_unprotected:
            return True
        return len(counts) == 1 and (
            counts[HopVerdict.UNSEEN] >= MIN_FLIPS_FOR_VERDICT
            or counts[HopVerdict.HARMLESS] >= self._max_unprotected
        )

    # -- one flip ----------------------------------------------------------------------------------

    def _flip(self, probe: Probe[Step]) -> Steps[FlipVerdict]:
        """Flip one bit, and restore the application after an effect."""
        began_clean = self._is_clean
        # A flip misses if the messages come in another order, so it gets a second chance.
        delivery: Attempts[Step, FlipVerdict, FlipVerdict] = until_valid(
            probe, lambda hit: hit.verdict is not HopVerdict.UNSEEN, attempts=2
        )
        hit = yield from _each_attempt(delivery, self._try)
        if _has_effect(hit):
            yield from self._restore(probe)
            hit = msgspec.structs.replace(hit, began_clean=began_clean)
            return (
                yield from _each_attempt(untainted(probe, hit, _has_effect), self._try_and_restore)
            )
        if hit.verdict is not HopVerdict.HARMLESS:
            self._is_clean = False
            return hit
        next_run = yield _with(probe, action=Action.RUN)
        if next_run.failure is None:
            return hit
        yield from self._restore(probe)
        words = f"the next run failed: {next_run.failure}"
        return FlipVerdict(hit.now, HopVerdict.TEST, TEST, words, hit.receipt)

    def _restore(self, probe: Probe[Step]) -> Steps[None]:
        yield _with(probe, action=Action.RESTORE)
        self._is_clean = True

    def _try_and_restore(self, probe: Probe[Step]) -> Steps[FlipVerdict]:
        hit = yield from self._try(probe)
        yield from self._restore(probe)
        return hit

    def _try(self, probe: Probe[Step]) -> Steps[FlipVerdict]:
        """Run the test with a flip, and say what became of it."""
        step = probe.fault
        run = yield probe
        # A new complaint may be about something other than the flip.
        if run.complaints and run.complaints[0].kind not in self._confirmed:
            first = run
            again = _with(probe, action=Action.RESTORE_AND_FLIP)
            _, run = yield from happens_again(again, first, lambda run: run.signatures)
            self._is_clean = True
            self._confirmed |= first.signatures & run.signatures

        receipt = run.receipt
        if receipt is None or not _is_hit(run.messages, step.place, receipt):
            return FlipVerdict(
                step.became, HopVerdict.UNSEEN, words="the message was not sent again"
            )
        if receipt.was and not _was_the_value(step.place, run.messages, receipt):
            words = "another value stood in its place"
            return FlipVerdict(step.became, HopVerdict.UNSEEN, words=words)
        if receipt.became:  # the proxy has chosen the bit
            probe = _with(probe, became=step.place.in_units_of_the_value(receipt.became))
        hit = self._judge_complaints(probe.fault, run)
        if hit is None:
            is_changed = receipt.before != receipt.after
            hit = yield from self._judge_effects(probe, run, is_changed=is_changed)
            if receipt.refused_by and hit.verdict in OPEN:
                hit = _judge_refusal(hit, run.messages, receipt.refused_by)
        return msgspec.structs.replace(
            hit, now=_shown(step.place, hit.now, receipt), receipt=receipt
        )

    def _judge_complaints(self, step: Step, run: StepObservation) -> FlipVerdict | None:
        """Return what the complaints say about a flip, or None if they say nothing."""
        for complaint in run.complaints:
            if complaint.kind in self._confirmed - run.doubtful:
                return FlipVerdict(
                    step.became, HopVerdict.NOTICED, complaint.service, complaint.brief
                )
        for complaint in run.complaints:
            if complaint.kind in run.doubtful:
                words = (
                    f'{complaint.service} also reported "{complaint.brief}" without a flip; '
                    "add a `reset`, or configure its `notices`"
                )
                return FlipVerdict(step.became, HopVerdict.UNSEEN, words=words)
        return None

    def _judge_effects(
        self, probe: Probe[Step], run: StepObservation, *, is_changed: bool
    ) -> Steps[FlipVerdict]:
        """Return what became of a flip that no service complained about."""
        place, route, now = probe.fault.place, probe.fault.route, probe.fault.became
        is_stored = False
        if run.failure is None:
            states = (yield _with(probe, action=Action.READ_STATE)).wrong_states
            is_stored = states not in ({}, self._old_damage)
        messages = run.messages
        fewer = kinds_with(place.value, self._baseline.messages) - kinds_with(place.value, messages)
        lost = {other.kind for other in route if other.spelling != UNKNOWN} & fewer.keys()
        replaced = lost.intersection(kinds_with(now, messages) - kinds_with(now, run.earlier))
        is_passed_on = (yield from self._trace(probe, run)) or bool(replaced)

        if run.failure is not None:
            return FlipVerdict(now, HopVerdict.TEST, TEST, run.failure)
        if is_stored or is_passed_on or (is_changed and self._ends_at(place, route)):
            return FlipVerdict(now, HopVerdict.UNNOTICED)
        if lost or {other.kind for other in route} - set(map(kind_of, messages)):
            doubt = "the value was missing from the messages that usually follow"
        else:
            doubt = self._doubt_about_harmless(place, run)
        if doubt:
            return FlipVerdict(now, HopVerdict.UNSEEN, words=doubt)
        return FlipVerdict(now, HopVerdict.HARMLESS)

    def _doubt_about_harmless(self, place: Place, run: StepObservation) -> str:
        """Return why a flip may have had an effect that was not seen, or an empty string."""
        if self._old_damage:
            return f"{min(self._old_damage)} still holds earlier damage; add a `reset`"
        if isinstance(place.aim, LeafAim) and place.aim.aim.start is not None:
            return "only a part of a long value is compared"
        if run.gaps:
            return f"{run.gaps[0]} had connections before it had a proxy"
        return ""

    def _trace(self, probe: Probe[Step], run: StepObservation) -> Steps[bool]:
        """Remember the other messages that a flip has changed, and return whether there are any."""
        step, contents = probe.fault, self._baseline.contents
        others = (message for message in run.messages if kind_of(message) != step.place.kind)
        changes = find_changes(contents, others, run.earlier)
        sure = {kind for (kind, _), data in changes.items() if any(find_value(step.became, data))}
        # Some fields change without a flip, such as the time of day.
        if any(kind not in sure and kind not in self._changes for kind, _ in changes):
            without_flip = yield _with(probe, action=Action.RUN)
            anyway = find_changes(contents, without_flip.messages)
            changes = {
                spot: data
                for spot, data in changes.items()
                if spot[0] in sure or spot not in anyway
            }
        for (kind, field), data in changes.items():
            self._changes.setdefault(kind, (data, min(contents[kind, field])))
        return bool(changes)

    def _ends_at(self, place: Place, route: Sequence[Place]) -> bool:
        """Return whether the value cannot be traced beyond the receiver.

        Accepting a wrong value is then the damage. A reply may only repeat what its receiver
        knows, so it counts if no other message of that service has the value.
        """
        if place.receiver == TEST:
            return True
        later = (other for other in route if other.sent.at > place.sent.at)
        goes_on = any(
            other.sender == place.receiver and other.receiver != place.sender for other in later
        )
        is_only = all(
            other.kind == place.kind for other in route if place.receiver in ends_of(other.sent)
        )
        return (
            not goes_on
            and not self._baseline.state_shows(place.receiver, place.text)
            and (place.sent.direction == "up" or is_only)
        )


def _each_attempt(
    rule: Attempts[Step, FlipVerdict, T], attempt: Callable[[Probe[Step]], Steps[FlipVerdict]]
) -> Steps[T]:
    """Follow a rule of `confirm` for which each attempt takes several steps."""
    try:
        probe = next(rule)
        while True:
            probe = rule.send((yield from attempt(probe)))
    except StopIteration as finished:
        result: T = finished.value
        return result


def _with(probe: Probe[Step], **changes: object) -> Probe[Step]:
    """Return a probe whose step has these changes."""
    return Probe(probe.subject, replace(probe.fault, **changes))  # type: ignore[arg-type]


def _hop_at(place: Place, hits: Sequence[FlipVerdict]) -> Hop:
    return hop_of(
        place.kind,
        place.value,
        place.spelling,
        hits=hits,
        unseen=place.obstacle if not hits else "",
    )


def _was_the_value(place: Place, messages: Sequence[CapturedMessage], receipt: Receipt) -> bool:
    """Return whether the flip changed the value that this run has, or a word of it."""
    text = value_in_run(place.value, messages)
    if text is None or isinstance(text, Excerpt):
        return text is not None
    was = place.in_units_of_the_value(receipt.was)
    number = to_decimal(text)
    return was in text if number is None else to_decimal(was) == number


def _judge_refusal(
    hit: FlipVerdict, messages: Sequence[CapturedMessage], check: str
) -> FlipVerdict:
    """Judge a flip that no service reported, although a format's own check can notice it.

    The receiver may have ignored that check, so it only counts if the test's failure names it.
    """
    leaves = (match.leaf for message in messages for match in find_matches(hit.now, message))
    was_unpacked = any(not any(is_compression(step.layer) for step in one.steps) for one in leaves)
    if was_unpacked or hit.now in hit.words:
        return hit
    if _CANNOT_UNPACK.search(hit.words):
        return FlipVerdict(hit.now, HopVerdict.NOTICED, TEST, f"{check} refused the flip")
    words = f"{check} refuses the flip, but no service reported that"
    return FlipVerdict(hit.now, HopVerdict.UNSEEN, words=words)


def _shown(place: Place, became: str, receipt: Receipt) -> str:
    """Return what a value became. If it differs in each run, also say what it was."""
    if isinstance(place.value, VaryingValue) and became not in (CHANGED_BYTE, DAMAGED):
        return f"{became} instead of {place.in_units_of_the_value(receipt.was) or place.text}"
    return became


def _has_effect(hit: FlipVerdict) -> bool:
    return hit.verdict in (HopVerdict.TEST, HopVerdict.NOTICED)


def _is_hit(messages: Sequence[CapturedMessage], place: Place, receipt: Receipt) -> bool:
    """Return whether a message of the same kind as that of `place` was flipped."""
    if receipt.message:
        identity = generalise(receipt.identity or receipt.message)
        if (receipt.message, identity) == place.kind[2:]:
            return True  # offsets cannot tell if the message is chunked
    for message in messages:
        at = receipt.offset - message.offset
        is_inside = kind_of(message) == place.kind and 0 <= at < len(message.data)
        if is_inside and message.data[at] == receipt.before:
            return True
    return False
