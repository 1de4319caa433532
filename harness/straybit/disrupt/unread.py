"""The traffic in which straybit cannot tell the messages apart, so a plan may lack them.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable

from straybit.capture.messages import Capture, CapturedMessage
from straybit.capture.unread import UNKNOWN_WIRE, Unread, unread_in
from straybit.disrupt.model import MoveResult
from straybit.targets.compose.traffic import link_ends
from straybit_faults.values import about_wire


def unread_traffic(moves: Iterable[MoveResult]) -> tuple[Unread, ...]:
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


def describe_unread(unread: Iterable[Unread]) -> list[str]:
    """Return a sentence for each kind of traffic that was not read."""
    sentences = []
    for traffic in unread:
        caller, callee = link_ends(traffic.link)
        advice = f"; {traffic.advice}" if traffic.advice else ""
        sentences.append(f"Not read between {caller} and {callee}: {traffic.reason}{advice}.")
    return list(dict.fromkeys(sentences))
