"""Reads conversations that a test has written down, in the order in which they were sent."""

from __future__ import annotations

import msgspec

from straybit.testing import Connection
from straybit_faults.values import plausible_bits, values_in
from straybit_faults.wire import Direction, Field, Message, Wire
from straybit_faults.wires import find_wire


class Heard(msgspec.Struct, frozen=True):
    """A message with its bytes."""

    wire: str
    kind: str
    identity: str
    direction: Direction
    data: bytes
    fields: tuple[Field, ...]
    error: str = ""
    main_identity: str = ""

    @property
    def values(self) -> dict[str, bytes]:
        """The data in it that is worth a flip, by name."""
        return {
            one.name: self.data[one.at : one.at + one.length] for one in values_in(self.wire, self)
        }

    @property
    def texts(self) -> dict[str, bytes]:
        """The bytes of each field."""
        return {one.name: self.data[one.at :][: one.length] for one in self.fields}

    def flipped(self, name: str) -> set[bytes]:
        """What the value called `name` can become."""
        found = set()
        for value in values_in(self.wire, self):
            if value.name == name:
                field = next(one for one in self.fields if one.name == value.field)
                for bit in plausible_bits(self, value):
                    byte, place = field.locate(bit)
                    data = bytearray(self.data)
                    data[field.at + byte] ^= 1 << place
                    found.add(bytes(data[value.at : value.at + value.length]))
        return found


def heard(wire: str | Wire, *talk: bytes) -> list[Heard]:
    """The messages of a conversation.

    Each piece begins with `>` if the client sent it, and with `<` otherwise.
    """
    wire = find_wire(wire) if isinstance(wire, str) else wire
    connection = Connection(wire)
    streams = {
        b">": (Direction.UP, connection.up, bytearray()),
        b"<": (Direction.DOWN, connection.down, bytearray()),
    }
    found = []
    for piece in talk:
        direction, stream, sent = streams[piece[:1]]
        sent += piece[1:]
        for at, one in stream.feed_at(piece[1:]):
            if isinstance(one, Message):
                data = bytes(sent[at:] if one.size is None else sent[at : at + one.size])
                identity = one.identity or one.kind
                details = one.fields, one.error, one.main_identity
                found.append(Heard(wire.name, one.kind, identity, direction, data, *details))
    return found


def sides(*talk: bytes) -> tuple[bytes, bytes]:
    """Everything that the client sent, and everything that the server sent."""
    return tuple(
        b"".join(piece[1:] for piece in talk if piece[:1] == side) for side in (b">", b"<")
    )
