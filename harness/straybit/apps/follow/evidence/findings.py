"""Everything that one run with a flip showed, before it is judged.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from decimal import Decimal

from straybit.apps.follow.evidence.memory import RunMemory
from straybit.apps.follow.evidence.shapes import Trait, traits_of
from straybit.apps.follow.evidence.signs import (
    Normaliser,
    Sign,
    SignType,
    count_signs,
    sign_of_reply,
)
from straybit.apps.follow.evidence.states import StateChanges, compare_states
from straybit.apps.follow.evidence.trail import Fate, Trail, TrailFinder
from straybit.apps.follow.model import RunObservation, Step
from straybit.apps.follow.route.kinds import Spot, find_changes, kind_of
from straybit.apps.follow.route.places import UNKNOWN, Place
from straybit.apps.follow.route.requests import is_removal, request_behind
from straybit.apps.follow.route.spelling import Excerpt
from straybit.apps.follow.route.value import (
    VaryingValue,
    carries,
    count_in_text,
    damaged_excerpts,
    value_in_run,
)
from straybit.engine.capture.message_names import general_name
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.replies import refusal_in, status_of
from straybit.engine.capture.run_index import replies_to
from straybit.quoting import gate
from straybit.targets.compose.network.traffic import TEST, ends_of
from straybit_faults.receipt import Receipt
from straybit_faults.values.flips import CHANGED_BYTE, DAMAGED, to_decimal
from straybit_faults.wire import Direction


class MissedFlipError(Exception):
    """Raised if a flip did not change the value on its hop. The message says why."""


@dataclass(frozen=True, kw_only=True)
class FlipFindings:
    """The findings in a `run` with a flip, and in the runs without one that followed.

    `shown` is the wrong value as a report shows it.
    `signs` has the signs that baseline runs lack, each with the words to quote.
    `changes` has the new content of fields that are otherwise constant,
    and `changed_states` that of such states.
    `lasting_changes` are fields that stayed changed in the next run. They may be times or damage.
    `new_traits` and `lost_traits` say how the messages of the value's holders changed their shape.
    `odd_sums` has the step of each running sum that took an unusual one.
    `is_superseded` means that a later message on the same hop had the right value.
    `next_failure` says why the next run failed without a flip, if it did.
    """

    run: RunObservation
    receipt: Receipt
    shown: str
    finder: TrailFinder
    trail: Trail
    signs: dict[Sign, str]
    changes: dict[Spot, bytes]
    changed_states: dict[str, bytes] = field(default_factory=dict)
    new_traits: tuple[Trait, ...] = ()
    lost_traits: tuple[Trait, ...] = ()
    state_changes: StateChanges
    lasting_changes: tuple[Spot, ...] = ()
    odd_sums: dict[str, Decimal] = field(default_factory=dict)
    is_superseded: bool = False
    next_failure: str = ""

    @property
    def memory(self) -> RunMemory:
        """What all runs so far have shown."""
        return self.finder.memory

    def with_next_run(self, run: RunObservation) -> FlipFindings:
        """Add what a later run without a flip showed. Call this before the memory learns of it."""
        failure = "" if run.failure is None else gate.quote(run.failure.what)
        known = self.with_late_uses(run, run.messages).without_changes_in(run)
        memory = self.finder.memory
        memory.learn_amount(value_in_run(self.finder.place.value, run.messages) or "")
        late_amounts = [
            trait
            for trait in _new_traits(self.finder, self.trail.holders, run.messages)
            if trait.amount is not None and trait.kind.direction is Direction.UP
        ]
        return replace(
            known,
            new_traits=(*self.new_traits, *late_amounts),
            next_failure=self.next_failure or failure,
        )

    def with_late_uses(
        self, run: RunObservation, messages: Sequence[CapturedMessage]
    ) -> FlipFindings:
        """Add where the wrong value turned up in a later run, as it may after a retry."""
        trail, wrong = self.trail, self.finder.wrong
        if not trail.is_fresh:
            return self
        carriers = (*trail.carriers, *self.finder.find_later(run, messages))
        states = {
            name: Fate.WRONG for name, text in run.states.items() if count_in_text(wrong, text)
        }
        return replace(self, trail=replace(trail, carriers=carriers, states=trail.states | states))

    def without_changes_in(self, run: RunObservation) -> FlipFindings:
        """Forget the fields that also change in a run without a flip, such as the time of day."""
        if not self.changes:
            return self
        anyway = find_changes(self.memory.baseline.contents, run.messages)
        changes = {spot: data for spot, data in self.changes.items() if spot not in anyway}
        lasting = (*self.lasting_changes, *(spot for spot in self.changes if spot in anyway))
        return replace(self, changes=changes, lasting_changes=lasting)


def examine(
    step: Step, run: RunObservation, memory: RunMemory, *, beside: Place | None = None
) -> FlipFindings:
    """Return the findings in a run with a flip. Raises MissedFlipError.

    If the flip was aimed at a witness, `beside` is the place of the value, which stayed right.
    """
    receipt = run.receipt
    flipped = None if receipt is None else _find_flipped(run.messages, step.place, receipt)
    if receipt is None or flipped is None:
        raise MissedFlipError("the message was not sent again")
    has_siblings = any(other.key == step.place.key and other.during for other in step.route)
    if has_siblings and request_behind(flipped, run.messages) != step.place.during:
        raise MissedFlipError("the flip hit the same message for another request")
    place = beside or step.place
    right = value_in_run(place.value, run.messages)
    if not right:
        raise MissedFlipError("the value was not sent again")

    shown = wrong = ""
    if beside is None:
        shown, wrong = _wrong_value(step, receipt, right, run, memory)
    finder = TrailFinder(
        memory=memory,
        route=step.route,
        place=place,
        run=run,
        flipped=flipped,
        right=right,
        wrong=wrong,
    )
    after_flip = [sent for sent in run.messages if sent.at > flipped.at]
    later = [sent for sent in after_flip if not refusal_in(sent)]
    others = [sent for sent in later if kind_of(sent) != place.kind and not is_removal(sent)]
    same_hop = [sent for sent in later if kind_of(sent) == place.kind]
    memory.learn_amount(right)
    memory.learn_amount(wrong)
    trail = finder.find()
    return FlipFindings(
        run=run,
        receipt=receipt,
        shown=shown,
        finder=finder,
        trail=trail,
        new_traits=_new_traits(finder, trail.holders, after_flip),
        lost_traits=_lost_traits(finder, trail.holders),
        state_changes=compare_states(memory, run.states, right),
        signs=dict(_new_signs(finder)),
        changes=find_changes(memory.baseline.contents, others, memory.clean.messages),
        changed_states=memory.changed_states(run),
        odd_sums=memory.sums.unusual_steps(run, right),
        is_superseded=any(carries(sent, right) for sent in same_hop),
    )


def _find_flipped(
    messages: Sequence[CapturedMessage], place: Place, receipt: Receipt
) -> CapturedMessage | None:
    """Return the message that a receipt is about, if it is of the same kind as that of `place`."""
    same_kind = [message for message in messages if kind_of(message) == place.kind]
    if receipt.sent is not None:
        same_kind = [message for message in same_kind if message.at <= receipt.sent] or same_kind
    for message in reversed(same_kind):
        at = receipt.offset - message.offset
        if 0 <= at < len(message.data) and message.data[at] == receipt.before:
            return message
    # Offsets cannot tell if the message is chunked.
    named = (receipt.message, general_name(receipt.identity or receipt.message or ""))
    if same_kind and named == (place.kind.name, place.kind.identity):
        return same_kind[-1]
    return None


# -- the wrong value -------------------------------------------------------------------------------


def _wrong_value(
    step: Step, receipt: Receipt, right: str, run: RunObservation, memory: RunMemory
) -> tuple[str, str]:
    """Return the wrong value as it is shown, and as it is searched for. Raises MissedFlipError."""
    place = step.place
    was = place.in_units_of_the_value(receipt.was)
    # The proxy chooses the bit of a decoded value, so only the receipt knows the result.
    became = place.in_units_of_the_value(receipt.became) or step.became
    if isinstance(right, Excerpt):
        old = set(damaged_excerpts(right, memory.clean.messages))
        new = [
            one for data, one in damaged_excerpts(right, run.messages).items() if data not in old
        ]
        return became, next(iter(new), "")

    number = to_decimal(right)
    is_the_value = was in right if number is None else to_decimal(was) == number
    if was and not is_the_value and became != CHANGED_BYTE:
        raise MissedFlipError("another value stood in its place")
    is_unknown = became in (CHANGED_BYTE, DAMAGED) or place.spelling == UNKNOWN
    if is_unknown:
        return became, ""
    is_part = bool(was) and number is None
    wrong = right.replace(was, became, 1) if is_part else became
    shown = became
    if isinstance(place.value, VaryingValue):
        shown = f"{wrong} instead of {right if is_part else was}"
    is_control = receipt.before == receipt.after
    return shown, "" if is_control else wrong


# -- shapes ----------------------------------------------------------------------------------------


def _new_traits(
    finder: TrailFinder, holders: Sequence[str], messages: Sequence[CapturedMessage]
) -> tuple[Trait, ...]:
    """Return the traits of these messages that runs without a flip lack."""
    return _relevant(finder, holders, traits_of(messages) - finder.memory.allowed_traits)


def _lost_traits(finder: TrailFinder, holders: Sequence[str]) -> tuple[Trait, ...]:
    """Return the traits that only the run with the flip lacks."""
    lost = finder.memory.required_traits - traits_of(finder.run.messages)
    return _relevant(finder, holders, lost)


def _relevant(finder: TrailFinder, holders: Sequence[str], traits: set[Trait]) -> tuple[Trait, ...]:
    is_number = to_decimal(finder.right) is not None

    def matters(trait: Trait) -> bool:
        is_other_amount = is_number and trait.amount not in finder.memory.known_amounts
        is_downstream = trait.kind.sender in holders or trait.kind.receiver == TEST
        return is_downstream and (trait.amount is None or is_other_amount)

    return tuple(sorted(filter(matters, traits), key=str))


# -- signs -----------------------------------------------------------------------------------------


def _new_signs(finder: TrailFinder) -> Iterator[tuple[Sign, str]]:
    run, memory = finder.run, finder.memory
    signs = count_signs(run, finder.right, finder.wrong)
    for sign, count in signs.counts.items():
        usual = memory.usual_signs[sign]
        # Routine lines come any number of times. Errors are counted, because tests provoke some.
        if count > usual and not (usual and sign.type is SignType.LOG):
            is_repeated = usual and sign.type is SignType.REQUEST
            yield sign, f"{signs.words[sign]} again" if is_repeated else signs.words[sign]

    normalise = Normaliser(finder.right, finder.wrong)
    usual_refusals = dict(_refusals(finder.place.sent, memory.baseline.messages, normalise))
    for sign, words in _refusals(finder.flipped, run.messages, normalise):
        if sign not in usual_refusals:
            yield sign, words
    replies = replies_to(finder.flipped, run.messages)
    status = status_of(replies)
    usual_status = status_of(replies_to(finder.place.sent, memory.baseline.messages))
    is_http = any(reply.protocol.http_status(reply) for reply in replies)
    if is_http and status and usual_status and status != usual_status:
        words = f"answered with HTTP {status.decode()}xx instead of {usual_status.decode()}xx"
        if not any(map(refusal_in, replies)):
            yield Sign(ends_of(finder.flipped)[1], SignType.CHANGE, words), words

    if run.failure is not None and not run.hung:
        what = run.failure.what
        yield Sign(TEST, SignType.FAILURE, normalise(what)), gate.quote(what)


def _refusals(
    request: CapturedMessage, run: Sequence[CapturedMessage], normalise: Normaliser
) -> Iterator[tuple[Sign, str]]:
    """Yield the errors that were sent from a request up to its answer."""
    replies = replies_to(request, run)
    for message in run if replies else ():
        if request.at <= message.at <= replies[-1].at and (words := refusal_in(message)):
            yield sign_of_reply(message, SignType.REFUSAL, normalise), words
