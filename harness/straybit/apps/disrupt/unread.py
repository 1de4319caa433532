"""The traffic in which straybit cannot tell the messages apart, so a plan may lack them.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable

from straybit.apps.disrupt.model import Observation
from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.engine.capture.unread import UNKNOWN_WIRE, Unread, unread_in
from straybit_faults.values import about_wire


def unread_traffic(moves: Iterable[Observation]) -> tuple[Unread, ...]:
    """Return the connections that were not read.

    Unreadable values in a known message are left out: that message can still be disrupted.
    """
    captures = (
        Capture(messages=tuple(filter(_is_opaque, move.messages)), unreadable=move.unreadable)
        for move in moves
    )
    return tuple(unread_in(captures))


def _is_opaque(message: CapturedMessage) -> bool:
    return message.wire == UNKNOWN_WIRE or message.kind in about_wire(message.wire).opaque
