"""The wire `gossip`: all fields of all frames by name, derived from the layout.

Fields of the header, and of messages without lists, have the names from the layout;
fields of entries, digest rows and requested owners are named `OWNER.field`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from straybit_faults.wire import (
    BaseParser,
    BaseWire,
    Conversation,
    Direction,
    Field,
    FieldClass,
    Message,
)
from straybit_nodes.gossip.codec import implied_length, reseal
from straybit_nodes.gossip.layout import (
    BODIES,
    BY_TYPE,
    HEADER,
    MAGIC,
    MAX_BODY,
    NAME_SIZE,
    PROTOCOL,
    Body,
)

_HEADER = HEADER.packed


class _Parser(BaseParser):
    """Parses either direction; a frame is recognised when it is complete."""

    def read(self, data: bytes) -> Message | int:
        """Return the next frame."""
        if not MAGIC.startswith(data[:2]):
            raise ValueError(f"magic is wrong: {data[:2].hex()}")
        size = _HEADER.size
        if len(data) < size:
            return size
        length: int
        _, _, number, _, _, length, *_, sender = _HEADER.unpack_from(data)
        body = BY_TYPE.get(number)
        if body is None or length > MAX_BODY:
            raise ValueError(f"there is no type {number} with {length} bytes")
        size += length
        if len(data) < size:
            return size
        if implied_length(data) != length:
            raise ValueError(f"a {body.kind} of {length} bytes should have {implied_length(data)}")
        return Message(body.kind, size, _layout(data, body), None, _name(sender))


class GossipWire(BaseWire):
    """The wire for the entry point; it has no state."""

    name = "gossip"
    kinds: Mapping[str, Direction | None] = {body.kind: body.way for body in BODIES.values()}
    identity = None
    opening = MAGIC + bytes([PROTOCOL])
    has_short_connections = True

    def open(self) -> Conversation:
        """Return a conversation for a new connection."""
        return Conversation(_Parser(), _Parser())

    def reseal(self, message: bytearray) -> bool:
        """Recompute the frame's CRC32C in place; return False if it has none."""
        return reseal(message)

    def fields(self, kind: str) -> tuple[tuple[str, FieldClass, int | None], ...]:
        """Return name, class and bits of every field of that kind.

        Raises ValueError for an unknown kind.
        """
        if kind not in BODIES:
            raise ValueError(f"gossip has no message {kind!r}; it has {', '.join(BODIES)}")
        body = BODIES[kind]
        tables = [("", HEADER), ("", body.fixed), *(("OWNER.", table) for _, table in body.lists)]
        return tuple(
            (owner + item.name, item.cls, 8 * item.size)
            for owner, table in tables
            for item in table.items
        )


def _layout(frame: bytes, body: Body) -> Iterator[Field]:
    yield from HEADER.fields(0)
    at = _HEADER.size
    yield from body.fixed.fields(at)
    fixed = dict(
        zip(
            (i.name for i in body.fixed.items),
            body.fixed.packed.unpack_from(frame, at),
            strict=True,
        )
    )
    at += body.fixed.packed.size
    for count, table in body.lists:
        for _ in range(fixed[count]):
            yield from table.fields(at, _name(frame[at : at + NAME_SIZE]) + ".")
            at += table.packed.size


def _name(packed: bytes) -> str:
    return packed.rstrip(b"\0").decode(errors="replace")


WIRE = GossipWire()
