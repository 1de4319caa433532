"""Flips in the tail of a long body: the part that was not recorded. This module does no I/O."""

from __future__ import annotations

import random

from straybit.engine.capture.candidates import Candidate, PlannedFlip
from straybit.engine.capture.long_bodies import unrecorded_bytes
from straybit.report.values import ChangedValue, readable
from straybit_faults.receipt import Receipt
from straybit_faults.values import Leaf
from straybit_faults.wire import FieldClass

SECTIONS = 3
"""With one flip in the recorded part and one in the last byte, a value's five flips reach all."""


def flips_in_tail(candidate: Candidate, value: Leaf, rng: random.Random) -> list[PlannedFlip]:
    """Return a flip in the last byte and in each section, if the value is a whole long body."""
    tail = unrecorded_bytes(candidate.sent, value.field)
    if value.name != value.field or value.steps or len(tail) <= SECTIONS:
        return []
    size = len(tail) // SECTIONS
    offsets = [tail[section * size + rng.randrange(size)] for section in range(SECTIONS)]
    # The lowest bit turns a digit into a digit, and most letters into letters.
    return [
        candidate.flip_at(value.field, 8 * offset, value.name, control=False)
        for offset in dict.fromkeys([tail[-1], *offsets])
    ]


def change_in_tail(receipt: Receipt) -> ChangedValue:
    """Return the changed byte. Its neighbours were not recorded, so no secret in them is known."""
    before, after = readable(bytes([receipt.before or 0]), bytes([receipt.after or 0]), 0)
    about = receipt.identity or ""
    return ChangedValue(about=about, before=before, after=after, cls=FieldClass.PAYLOAD)
