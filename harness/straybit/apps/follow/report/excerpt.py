"""Show a value in its message, with secrets masked.

This module does no I/O.
"""

from __future__ import annotations

from straybit.apps.follow.hops import MarkedText
from straybit.apps.follow.route.places import Place
from straybit.quoting import gate

SHOWN_AROUND_BYTES = 40
MAX_MARKED_BYTES = 60


def mark_value(place: Place) -> MarkedText | None:
    """Return the bytes of a place and those around it; None if it must not be flipped."""
    if not place.flips:  # it may be part of a login
        return None
    data = gate.mask_bytes(place.sent.data)
    start, stop = place.span
    is_long = stop - start > MAX_MARKED_BYTES
    stop = min(stop, start + MAX_MARKED_BYTES)
    first = max(0, start - SHOWN_AROUND_BYTES)
    last = stop if is_long else stop + SHOWN_AROUND_BYTES
    return MarkedText(
        before=("..." if first else "") + _as_text(data[first:start]),
        marked=_as_text(data[start:stop]),
        after=_as_text(data[stop:last]) + ("..." if last < len(data) else ""),
    )


def _as_text(data: bytes) -> str:
    return gate.quote(data.decode(errors="backslashreplace"))
