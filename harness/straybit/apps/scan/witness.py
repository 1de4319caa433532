"""Plan the witness of a flip, and compare the reactions; see `straybit.engine.capture.witness`.

Names and shapes do not identify a checksum: a wrong id is refused as well. So a check takes only
a checksum that can be computed again, and that is in the same message.

This module does no I/O.
"""

from __future__ import annotations

from itertools import islice

import msgspec

from straybit.apps.scan.observation import SubjectRun
from straybit.engine.capture.candidates import PlannedFlip, data_in
from straybit.engine.capture.messages import CapturedMessage
from straybit.engine.capture.replies import error_in
from straybit.engine.capture.witness import (
    MAX_PARTS,
    Span,
    counterparts_of,
    keeps_form,
    without_tokens,
)
from straybit.report.values import ChangedValue
from straybit_faults.values import Leaf, plausible_bits
from straybit_faults.wire import Direction

WITNESSED = "a checksum that the receiver verifies"
POSSIBLE_CHECK = "the test or a check: the test also fails if only the checksum is wrong"


def witness_of(flip: PlannedFlip, message: CapturedMessage) -> PlannedFlip | None:
    """Return the witness of a flip in `message`; None if the message has no checksum for it."""
    field = message.field(flip.field)
    if flip.by_path is not None or field is None or field.is_number:
        return None
    offset = field.at + flip.bit // 8
    for span in counterparts_of(message, offset):
        if place := _bit_in(message, span):
            field_name, bit = place
            return msgspec.structs.replace(flip, field=field_name, bit=bit)
    return None


def reaction_of(run: SubjectRun) -> tuple[object, ...]:
    """Return how a flip was refused, without the numbers and checksums that errors quote."""
    evidence = run.evidence
    failure = "" if evidence.failure is None else evidence.failure.what
    texts = [failure]
    for message in run.exchange.messages:
        if error_in(message):
            texts += [value.text for value in islice(data_in(message), MAX_PARTS)]
    return evidence.hung, evidence.wire, [without_tokens(text) for text in texts]


def may_be_dropped(flip: PlannedFlip, run: SubjectRun, change: ChangedValue | None) -> bool:
    """Return whether only a test noticed a flip in a reply, without quoting the wrong value."""
    evidence = run.evidence
    if flip.direction is not Direction.DOWN or evidence.is_impartial:
        return False
    if evidence.failure is None or evidence.failure.notices:
        return False
    if evidence.hung or evidence.wire or evidence.state_differs:
        return False
    wrong_value = "" if change is None else change.after
    # A single character could be in the text by chance.
    return len(wrong_value) <= 1 or wrong_value not in evidence.failure.what


def _bit_in(message: CapturedMessage, span: Span) -> tuple[str, int] | None:
    """Return a field and a bit in the span whose flip no parser refuses."""
    for value in message.leaves:
        field = message.field(value.field)
        if field is None or field.is_number or not _overlaps(value, span):
            continue
        for bit in plausible_bits(message, value):
            offset = field.at + bit // 8
            if span[0] <= offset < span[1] and keeps_form(message.data[offset], bit % 8):
                return field.name, bit
    return None


def _overlaps(value: Leaf, span: Span) -> bool:
    return not value.steps and value.at < span[1] and span[0] < value.at + value.length
