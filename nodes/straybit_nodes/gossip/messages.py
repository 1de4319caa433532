"""The messages that members exchange, one record per kind, and the entry that they contain."""

from __future__ import annotations

from enum import IntEnum
from hashlib import blake2b
from struct import Struct
from typing import get_args

import msgspec

UP = 1
"""The only status of a member that serves requests.

Every other value means "not serving" and is stored unchanged.
"""

LEFT = 0xFE
"""The status of a member that has announced its leave.

It takes eight flipped bits to turn `UP` into it.
"""

_HASHED = Struct(">IBHQQ")


class DigestRow(msgspec.Struct, frozen=True, gc=False):
    """A digest's row for one entry: its owner, generation, version and hash."""

    owner: str
    generation: int
    version: int
    hash: int


class GossipEntry(msgspec.Struct, frozen=True):
    """The state of one member as another one knows it; the generation is in seconds since 1970.

    `digest` is computed by the owner (see `seal`); it is 0 if `entry-digest` is off.
    `row` is derived from the other fields except `digest`.
    It is created with the entry, since every exchange needs it.
    """

    owner: str
    address: int
    status: int
    load: int
    generation: int
    version: int
    digest: int = 0
    row: DigestRow = DigestRow("", 0, 0, 0)

    def __post_init__(self) -> None:
        hashed = blake2b(self.packed + self.owner.encode(), digest_size=8).digest()
        row = DigestRow(self.owner, self.generation, self.version, int.from_bytes(hashed))
        msgspec.structs.force_setattr(self, "row", row)

    @property
    def packed(self) -> bytes:
        """Return all fields except owner and digest as bytes, for both hashes."""
        return _HASHED.pack(self.address, self.status, self.load, self.generation, self.version)


class Digest(msgspec.Struct, frozen=True):
    """The first message of an exchange.

    It has the caller's entries that changed after the mark `since`, or all of them if that is 0.
    `upto` is the caller's current mark,
    `heard` the receiver's mark up to which the caller has its changes,
    and `summary` a hash of all the caller's entries. `sync` explains their use.
    """

    rows: tuple[DigestRow, ...]
    since: int = 0
    upto: int = 0
    heard: int = 0
    summary: int = 0


class StateMessage(msgspec.Struct, frozen=True):
    """Entries for the receiver, and the owners whose entries the sender requests.

    `replace` tells a subscriber to forget all entries that are not included.
    `everything` requests all entries;
    `upto` is the sender's mark up to which the receiver now has its changes.
    """

    entries: tuple[GossipEntry, ...]
    wanted: tuple[str, ...] = ()
    replace: bool = False
    everything: bool = False
    upto: int = 0


class Failed(msgspec.Struct, frozen=True):
    """The sender could not exchange with `owner`, whose entry had this generation and version."""

    owner: str
    generation: int
    version: int


class PlaceMessage(msgspec.Struct, frozen=True):
    """A storage node requests a place for talking to `peer` from its gossip node.

    `id` is its own number for it.
    """

    id: int
    peer: str


class Granted(msgspec.Struct, frozen=True):
    """Place `id` is granted, and the peer is at `address`."""

    id: int
    address: int


class Reason(IntEnum):
    """Why a place was denied."""

    FULL = 1
    UNKNOWN = 2
    FAILED = 3
    STOPPED = 4


class Denied(msgspec.Struct, frozen=True):
    """Place `id` is denied; `reason` is a `Reason`, or a number that this version does not know."""

    id: int
    reason: int


class Release(msgspec.Struct, frozen=True):
    """Place `id` is no longer needed, whether it was granted or not."""

    id: int


class Subscribe(msgspec.Struct, frozen=True):
    """The sender requests all entries now, and every change from now on."""


class Ok(msgspec.Struct, frozen=True):
    """Confirms that `Failed` was received."""


Message = (
    Digest | StateMessage | Failed | PlaceMessage | Granted | Denied | Release | Subscribe | Ok
)
KIND_OF: dict[type, str] = {
    record: record.__name__.removesuffix("Message").lower() for record in get_args(Message)
}
"""The name of each kind of message, as in flip ids."""
