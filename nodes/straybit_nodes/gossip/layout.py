"""The position of every field in a gossip frame.

The codec, the wire description and the docs all use this one table.
All numbers are big-endian; names are 16 bytes of ASCII, padded with NUL.
A frame is the header, followed by a body of `length` bytes:
the fixed fields of its kind, then its lists in order.
"""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct, calcsize

import msgspec

from straybit_faults.wire import Direction, Field
from straybit_faults.wire import FieldClass as C

MAGIC = b"sb"
PROTOCOL = 2
"""Version 1 had neither `guard` nor `digest`."""
NAME_SIZE = 16
MAX_BODY = 1 << 20
"""Maximum size of a frame's body in bytes:
enough for 22,000 entries, ten times the largest cluster.
"""


class Item(msgspec.Struct, frozen=True):
    """One field: its name, its `struct` code and its class."""

    name: str
    code: str
    cls: C = C.PAYLOAD

    @property
    def size(self) -> int:
        """Return its size in bytes."""
        return calcsize(">" + self.code)


class FieldTable:
    """Consecutive fields, without gaps; `packed` is the `struct` that reads and writes them."""

    def __init__(self, *items: Item) -> None:
        self.items = items
        self.packed = Struct(">" + "".join(item.code for item in items))

    def fields(self, at: int, prefix: str = "") -> Iterator[Field]:
        """Yield the fields of a record that begins at `at`; `prefix` is added before each name."""
        for item in self.items:
            yield Field(
                prefix + item.name, at, item.size, item.cls, number=not item.code.endswith("s")
            )
            at += item.size

    def offset(self, name: str) -> int:
        """Return the field's offset in bytes. Raises KeyError."""
        return {field.name: field.at for field in self.fields(0)}[name]


class Body(msgspec.Struct, frozen=True):
    """The body of one kind of message: fixed fields, then lists of rows.

    Each list is described by the name of its count field and its row format.
    `way` is the direction in which such frames travel, or None for both.
    """

    kind: str
    type: int
    fixed: FieldTable = FieldTable()
    lists: tuple[tuple[str, FieldTable], ...] = ()
    way: Direction | None = Direction.UP


HEADER = FieldTable(
    Item("magic", "2s", C.PROTOCOL),
    Item("protocol", "B", C.PROTOCOL),
    Item("type", "B", C.TYPE),
    Item("flags", "B", C.FLAGS),  # bit 0: a checksum is present
    Item("reserved", "B", C.FLAGS),
    Item("length", "I", C.LENGTH),  # size of the body
    Item(
        "guard", "I", C.CHECKSUM
    ),  # CRC32C of everything before it, which determines where the frame ends
    Item(
        "checksum", "I", C.CHECKSUM
    ),  # CRC32C of the whole frame, computed with this field set to 0
    Item("sender", "16s"),
)
GUARD_AT = HEADER.offset("guard")
CHECKSUM_AT = HEADER.offset("checksum")

_OWNER, _GENERATION, _VERSION = Item("owner", "16s"), Item("generation", "Q"), Item("version", "Q")
_ADDRESS = Item("address", "I", C.ADDRESS)
_ID = Item("id", "I")
_ENTRY = FieldTable(
    _OWNER,
    _ADDRESS,
    Item("status", "B"),
    Item("load", "H"),
    _GENERATION,
    _VERSION,
    Item("digest", "Q", C.CHECKSUM),  # computed by the owner, see `seal`
)
_DIGEST = FieldTable(
    Item("since", "Q"),
    Item("upto", "Q"),
    Item("heard", "Q"),
    Item("summary", "Q"),
    Item("rows", "H", C.LENGTH),
)
_STATE = FieldTable(
    Item("replace", "B", C.FLAGS),
    Item("everything", "B", C.FLAGS),
    Item("upto", "Q"),
    Item("entries", "H", C.LENGTH),
    Item("wants", "H", C.LENGTH),
)

BODIES: dict[str, Body] = {
    body.kind: body
    for body in (
        Body(
            "digest",
            1,
            _DIGEST,
            (("rows", FieldTable(_OWNER, _GENERATION, _VERSION, Item("hash", "Q"))),),
        ),
        Body(
            "state",
            2,
            _STATE,
            (("entries", _ENTRY), ("wants", FieldTable(Item("wanted", "16s")))),
            way=None,
        ),
        Body("failed", 3, FieldTable(_OWNER, _GENERATION, _VERSION)),
        Body("place", 4, FieldTable(_ID, Item("peer", "16s"))),
        Body("granted", 5, FieldTable(_ID, _ADDRESS), way=Direction.DOWN),
        Body("denied", 6, FieldTable(_ID, Item("reason", "B")), way=Direction.DOWN),
        Body("release", 7, FieldTable(_ID)),
        Body("subscribe", 8),
        Body("ok", 9, way=Direction.DOWN),
    )
}

BY_TYPE = {body.type: body for body in BODIES.values()}
"""The same bodies by the type byte in the header."""
