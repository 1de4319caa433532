"""Writes the receipts and events of one direction of one connection."""

from __future__ import annotations

from typing import Any, Protocol

import google_crc32c

from straybit_faults.flip import (
    MAX_BITS,
    Aim,
    DataAim,
    FieldAim,
    Flip,
    FlipIdError,
    Link,
    OffsetAim,
)
from straybit_faults.proxy.alteration import Alteration
from straybit_faults.proxy.events import Event, EventLog, Log
from straybit_faults.receipt import Receipt
from straybit_faults.toxics import Armed, Content, LineClock, Matcher, Whole
from straybit_faults.wire import Direction

CONTEXT = 32
"""Number of bytes in a receipt's context."""


class EditorStream(LineClock, Protocol):
    """The stream that an editor changes."""

    direction: Direction
    closing: bool
    held: int

    @property
    def number(self) -> int:
        """Return the connection's number within its proxy, from 0."""

    @property
    def accepted(self) -> int:
        """Return the number of bytes sent to the receiver or queued for it."""

    def resume(self) -> None:
        """Resume reading after `held` has fallen."""

    def add(self, offset: int, receipt: Receipt) -> None:
        """Track the receipt of the byte at `offset` in the stream that the receiver gets."""


class Recorder:
    """Writes receipts for applied changes and events for missed ones.

    It also remembers why toxics found no message.
    """

    def __init__(
        self, stream: EditorStream, book: Log[Receipt], events: EventLog, proxy: str
    ) -> None:
        self.stream = stream
        self.proxy = proxy
        self.unread: dict[str, str] = {}
        """Why a wire cannot read this direction, by the name of the wire."""
        self.unnamed: dict[str, str] = {}
        """Why the messages of a wire have no identity, by the name of the wire."""
        self._book = book
        self._events = events

    def explain(self, toxic: Content) -> str | None:
        """Return why `toxic` may not find its message here, if there is a reason."""
        wire = toxic.wire or ""
        return self.unread.get(wire) or (self.unnamed.get(wire) if toxic.needs_identity else None)

    def applied(self, step: Alteration, data: bytes | bytearray | memoryview, start: int) -> None:
        """Write the receipt for a toxic's changes to `data`.

        `start` is the stream offset at which `data` is forwarded.
        Changes that are not passed on are left out;
        if none is left, the toxic is reported as missed.
        """
        step.is_over = True
        is_flip = not isinstance(step.toxic, Whole)
        step.done = [changed for changed in step.done if changed.place is not None]
        if is_flip and not step.done:
            self.missed(step, "what it had changed was removed or restored before it was sent")
            return
        receipt = self._receipt(step, data, start)
        self._book.add(receipt)
        if is_flip or len(data):
            self.stream.add(step.last, receipt)
        else:
            receipt.dropped = True
            receipt.sent = receipt.delivered = self.stream.now()
        self._add(Event(event="applied", receipt=receipt.seq), step.matcher)

    def interrupted(
        self, step: Alteration, start: int, *, dropped: bool = False, last: int | None = None
    ) -> Receipt:
        """Write the receipt for an `Interruption` at the message that begins at offset `start`.

        It counts as delivered at once, unless `last` is given:
        the offset of the byte to wait for, in the stream that the receiver gets.
        """
        step.is_over = True
        receipt = self._receipt(step, b"", start)
        receipt.dropped = dropped
        self._book.add(receipt)
        if last is None:
            receipt.sent = receipt.delivered = self.stream.now()
        else:
            self.stream.add(last, receipt)
        self._add(Event(event="applied", receipt=receipt.seq), step.matcher)
        return receipt

    def missed(self, step: Alteration, reason: str) -> None:
        """Report that a toxic could not do what it was asked to."""
        step.is_over = True
        self._add(Event(event="missed", reason=reason), step.matcher)

    def lost(self, wire: str, reason: str) -> None:
        """Report that a wire cannot read this direction."""
        self.unread[wire] = reason
        self._add(Event(event="lost", reason=f"{wire}: {reason}"))

    def _add(self, event: Event, matcher: Matcher | None = None) -> None:
        """Add an event of this connection.

        For a toxic, connections are counted from when it was added.
        """
        event.proxy, event.direction, event.connection = (
            self.proxy,
            self.stream.direction,
            self.stream.number,
        )
        if matcher is not None:
            event.toxic = matcher.name
            event.connection -= matcher.since
        self._events.add(event)

    def _receipt(
        self, step: Alteration, data: bytes | bytearray | memoryview, start: int
    ) -> Receipt:
        message, field, span = step.message, step.field, step.span
        receipt = new_receipt(step.matcher, self._book, self.stream.number)
        receipt.control = step.decision.control
        receipt.process = step.matcher.caller_of(self.stream.number)
        receipt.offset, place = start, 0
        if message is not None:
            receipt.message, receipt.identity = message.kind, message.identity
            receipt.field = step.field_name
            receipt.ordinal = step.toxic.ordinal_of(
                step.matcher, step.decision, receipt.field or ""
            )
        if step.found_in is not None:
            message, field = step.found_in
            receipt.message, receipt.identity = message.kind, message.identity
            receipt.field, receipt.field_class = (
                (None, None) if field is None else (field.name, field.cls)
            )
        elif field is not None and not step.toxic.searches:
            receipt.field_class, receipt.field_size = field.cls, field.length
            receipt.number_size = field.length if field.is_number else None
            receipt.form, receipt.little = field.form, field.is_number and not field.number
        if step.value is not None:
            receipt.path, flip = step.value
            receipt.was = flip.was
            receipt.became = flip.was if receipt.control else flip.became
            receipt.refused_by = "" if receipt.control else flip.refused_by
        if step.done:
            first = step.done[0]
            receipt.bytes = tuple((one.offset, one.before, one.after) for one in step.done)
            receipt.offset, receipt.before, receipt.after = receipt.bytes[0]
            receipt.byte_bit = _lowest(first.mask)
            receipt.field_bits = step.bits()
            receipt.field_bit = receipt.field_bits[0] if receipt.field_bits else None
            place = (first.place or 0) if first.offset >= start else 0
        if span is not None and start <= span[0] and span[1] <= start + len(data):
            receipt.crc = (
                f"{google_crc32c.value(bytes(data[span[0] - start : span[1] - start])):08x}"
            )
        near = max(0, place - CONTEXT // 2)
        receipt.context = bytes(data[near : near + CONTEXT]).hex()
        receipt.context_at = max(start, receipt.offset) - place + near
        aim = _aim(step, receipt)
        if receipt.link and aim is not None:
            receipt.flip = str(
                Flip(Link.parse(receipt.link), receipt.direction, aim, receipt.control)
            )
        return receipt


def _aim(step: Alteration, receipt: Receipt) -> Aim | None:
    """Return how a flip id names the change, or None if it cannot."""
    toxic, kind, ordinal = step.toxic, receipt.message, receipt.ordinal or 0
    if toxic.searches or toxic.min_size or toxic.after is not None or step.value is not None:
        return None
    if kind is None:
        mask = step.done[0].mask
        if mask & (mask - 1) or receipt.connection < 0:
            return (
                None  # only one bit by offset, and no connection opened before the toxic was armed
            )
        return OffsetAim(receipt.connection, receipt.offset, _lowest(mask))
    if isinstance(toxic, Whole):
        is_named = (
            toxic.has_flip_id and step.is_taken
        )  # the id of a swap names only the first message
        return DataAim(kind, ordinal, toxic.fault, toxic.identity) if is_named else None
    if len(receipt.field_bits) > MAX_BITS:
        return None
    return FieldAim(
        kind, ordinal, receipt.field or "", receipt.field_bits, step.is_repaired, toxic.identity
    )


def new_receipt(armed: Armed[Any], book: Log[Receipt], number: int) -> Receipt:
    """Return a receipt about connection `number`; it has a link if the proxy is named after one."""
    try:
        link = str(Link.parse(armed.proxy))
    except FlipIdError:
        link = ""
    return Receipt(
        seq=book.next,
        toxic=armed.name,
        proxy=armed.proxy,
        link=link,
        flip=armed.flip,
        direction=armed.direction,
        connection=number - armed.since,
    )


def await_data(armed: Armed[Any], book: Log[Receipt]) -> None:
    """Write a receipt when the first bytes reach a toxic that changes no content."""

    def write(at: float) -> None:
        armed.on_data = None
        receipt = new_receipt(armed, book, armed.since)
        receipt.sent = receipt.delivered = at
        book.add(receipt)

    armed.on_data = write


def _lowest(mask: int) -> int:
    return (mask & -mask).bit_length() - 1
