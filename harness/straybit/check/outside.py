"""Who noticed a flip, as far as the end of a command shows: its process cannot be watched; pure."""

from __future__ import annotations

import msgspec

from straybit.check.judge import FlipEvidence
from straybit.report.values import ChangedValue


def seen_from_outside(
    evidence: FlipEvidence, change: ChangedValue | None, *, is_impartial: bool, is_compared: bool = False
) -> FlipEvidence:
    """Complete the evidence about a command. `is_compared` tells whether what it leaves behind is known.

    If it reports success and the result is wrong, nobody noticed: an error page that is saved as a file is damage, too.
    A test whose message names both the wrong value and the right one has compared them.
    """
    failure = evidence.failure
    is_accepted = evidence.state_differs if failure is None else failure.silent
    has_compared = (
        not is_impartial
        and failure is not None
        and change is not None
        and all(len(text) > 1 and text in failure.what for text in (change.before, change.after))
    )
    return msgspec.structs.replace(
        evidence,
        wire=() if is_accepted and not evidence.hung else evidence.wire,
        is_impartial=is_impartial,
        is_harmless=is_impartial and is_compared and not evidence.has_effect,
        is_wrong=has_compared or (failure is not None and not failure.notices and not failure.silent),
    )
