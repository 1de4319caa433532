"""One flip and its effect."""

from __future__ import annotations

import msgspec

from straybit.check.judge import Ending, FlipEvidence
from straybit.check.plan import Shot
from straybit.report.values import ChangedValue
from straybit_faults.receipt import Receipt


class Repetition(msgspec.Struct, frozen=True, kw_only=True):
    """One flip and its effect.

    `change` is what it did to a value; `differences` is what the subject left behind, unlike in unharmed runs.
    `confirmed` is False for a finding that the same flip did not produce again, or could not.
    """

    shot: Shot
    ending: Ending
    evidence: FlipEvidence
    receipt: Receipt | None = None
    change: ChangedValue | None = None
    differences: tuple[str, ...] = ()
    confirmed: bool = True
