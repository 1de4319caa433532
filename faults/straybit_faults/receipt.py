"""Receipts: proof that a fault left the proxy and reached its receiver."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from straybit_faults.wire import Direction, FieldClass, Form


class Receipt(msgspec.Struct, kw_only=True):
    """One application of a toxic.

    Times are CLOCK_MONOTONIC seconds of the proxy's machine;
    in a journal, they count from the start of the run.

    A toxic that changes no content has a single receipt, written when the first bytes reach it.

    `connection` counts from 0, starting when the toxic was armed;
    it is negative for connections opened earlier.
    `offset` is the position of the first changed byte in the stream as the sender counts it.
    `byte_bit` is the first changed bit of that byte, `before` and `after` are the byte's values;
    `bytes` holds [offset, before, after] for every changed byte.
    `field_bits` are the same bits, numbered within the field; `field_bit` is the first of them.
    `field_class` is the field's class, and `field_size` its size in bytes if it is known.
    `number_size` is the same if the field is a number in binary form, else None.
    `form` says how that number is written, None for an unsigned integer,
    and `little` that its lowest byte is first.
    `link` is empty if the proxy's name is not a link.
    `flip` is the flip id of exactly this change, also if the toxic chose it at random.
    Otherwise it is the id that the
    toxic was given, if any:
    without a link, and for changes such as latency, several bits by offset, or a flip by value.
    `crc` is the CRC32C of the whole message as sent, in hex;
    None if the proxy did not hold the complete message.
    `context` is hex of up to 32 bytes around the change as sent,
    starting at stream offset `context_at`.
    `sent` is None until the byte was passed to the kernel,
    `delivered` is None until the receiver's kernel acknowledged it,
    and `felt` is None until an observer of the receiver sets it.
    `process` is the process group that opened the connection,
    if the toxic has a `group` or a `process`.
    If the toxic was aimed at a decoded value, `path` is its place, and `was` and `became` its text.
    `refused_by` then names the format's own check, such as gzip's checksum, if the flip fails it.
    `dropped` means that nothing of the message was passed on;
    `sent` and `delivered` are then the time of the drop.
    `in_datagram` means that the changed message was passed on over UDP.
    Offsets then count from the start of its datagram.
    """

    seq: int = 0
    toxic: str = ""
    proxy: str = ""
    link: str
    direction: Direction
    connection: int = 0
    message: str | None = None
    ordinal: int | None = None
    identity: str | None = None
    field: str | None = None
    field_bit: int | None = None
    field_bits: tuple[int, ...] = ()
    offset: int = 0
    byte_bit: int | None = None
    before: int | None = None
    after: int | None = None
    bytes: tuple[tuple[int, int, int], ...] = ()
    control: bool = False
    flip: str = ""
    field_class: FieldClass | None = None
    field_size: int | None = None
    number_size: int | None = None
    form: Form | None = None
    little: bool = False
    crc: str | None = None
    context: str = ""
    context_at: int = 0
    sent: float | None = None
    delivered: float | None = None
    felt: float | None = None
    process: int | None = None
    dropped: bool = False
    path: str = ""
    was: str = ""
    became: str = ""
    refused_by: str = ""
    in_datagram: bool = False

    @property
    def is_about_content(self) -> bool:
        """Whether the toxic acted on a message; other toxics delay or stop whatever passes."""
        return self.message is not None or bool(self.bytes)

    @property
    def field_offset(self) -> int | None:
        """The stream offset at which the changed field begins, if it is in one piece.

        It is `field_size` bytes long.
        """
        if self.field_bit is None:
            return None
        place = self.field_bit // 8
        return self.offset - (
            place if self.number_size is None or self.little else self.number_size - 1 - place
        )

    def relative_to(self, start: float) -> Receipt:
        """Return a copy whose times are seconds since `start`."""
        sent, delivered, felt = (
            None if at is None else round(at - start, 6)
            for at in (self.sent, self.delivered, self.felt)
        )
        return msgspec.structs.replace(self, sent=sent, delivered=delivered, felt=felt)


def undone(receipts: Iterable[Receipt]) -> bool:
    """Return whether the changes cancel each other, so that every byte arrived as it was sent.

    `receipts` must be sorted by `seq`. Controls are ignored, since they change nothing.
    """
    sent: dict[tuple[str, str, int, int], int] = {}
    arrived: dict[tuple[str, str, int, int], int] = {}
    for receipt in receipts:
        if receipt.control or not receipt.bytes:
            return False
        for offset, before, after in receipt.bytes:
            place = (receipt.proxy, receipt.direction, receipt.connection, offset)
            sent.setdefault(place, before)
            arrived[place] = after
    return bool(sent) and sent == arrived
