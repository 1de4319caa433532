"""Resolve a flip id from an earlier report to the messages of this run.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Sequence

from straybit.engine.capture.candidates import Candidate, PlannedFlip, planned_flips_of
from straybit_faults.flip import Flip, Link


def flips_to_repeat(flip: Flip, targets: Sequence[Candidate]) -> list[PlannedFlip]:
    """Return a planned flip for each subject that sends the message targeted by `flip`.

    A link is named after its server's address, which may have changed since the report.
    So if the named link does not carry the message, search all other links.
    """
    on_named_link = list(planned_flips_of(flip, targets))
    if on_named_link:
        return on_named_link
    on_other_links: list[PlannedFlip] = []
    for link in sorted({target.sent.link for target in targets}):
        moved = Flip(Link.parse(link), flip.direction, flip.aim, flip.control)
        on_other_links += planned_flips_of(moved, targets)
    return on_other_links
