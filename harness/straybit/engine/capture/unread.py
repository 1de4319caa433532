"""The traffic that straybit could not read, and that may therefore carry any value.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

import msgspec

from straybit.engine.capture.messages import Capture, CapturedMessage, is_setup
from straybit_faults.values import LARGEST, about_wire, values_in
from straybit_faults.wires.registry import broken_wires

UNKNOWN_WIRE = "turns"

SAMPLED_ROWS = "most rows of a long result; flips go to a sample that is spread over all of it"

_QUOTED_BYTES = re.compile(r"""b(['"]).*\1""")
"""Bytes in the reason of a wire. They may be part of a secret, and differ in each run."""


class Unread(msgspec.Struct, frozen=True, order=True):
    """Traffic on a link that was not read. `advice` names the setting that helps, if one does."""

    link: str
    reason: str
    advice: str = ""

    def __str__(self) -> str:
        advice = f"; {self.advice}" if self.advice else ""
        return f"{self.link}: {self.reason}{advice}"


def unread_in(captures: Iterable[Capture]) -> list[Unread]:
    """Return what could not be read in these runs, sorted by link."""
    unread: set[Unread] = set()
    for capture in captures:
        for link, reason in capture.unreadable:
            cause, _, advice = _QUOTED_BYTES.sub("other bytes", reason).partition("; ")
            unread.add(Unread(link, f"a connection could not be read ({cause})", advice))
        for message in capture.messages:
            unread.update(_unread_parts(message))
    return sorted(unread)


def _advise_on_unknown_protocol() -> str:
    """Name the wires that cannot be loaded, since one of them may be meant for this traffic."""
    if problems := ", and ".join(broken_wires().values()):
        return f"describe it as a wire, or repair its wire ({problems})"
    return "describe it as a wire"


def _unread_parts(message: CapturedMessage) -> Iterator[Unread]:
    protocol = about_wire(message.wire)
    if message.kind in protocol.opaque:
        yield Unread(message.link, "it is encrypted with TLS", protocol.readable)
    elif message.wire == UNKNOWN_WIRE:
        reason = "its protocol is unknown, so only plain text and numbers are found"
        yield Unread(message.link, reason, _advise_on_unknown_protocol())
    elif not is_setup(message):
        if message.omitted_rows:
            yield Unread(message.link, SAMPLED_ROWS)
        has_long_value = len(message.data) > LARGEST and any(
            value.length > LARGEST for value in protocol.values(message)
        )
        if has_long_value or not message.is_complete:
            reason = f"only the first {LARGEST // 1024} KiB of a long message were read"
            yield Unread(message.link, reason)
        reasons = [leaf.unread for leaf in values_in(message.wire, message) if leaf.unread]
        for reason in (*reasons, *protocol.unread(message)):
            cause, _, advice = reason.partition("; ")
            yield Unread(message.link, f"a value could not be read ({cause})", advice)
