"""The nodes of a message's tree of values, and the limits of reading it."""

from __future__ import annotations

from typing import Literal, NamedTuple

from straybit_faults.about import Value

LARGEST = 65_536
"""Number of bytes of a value on the wire that are searched for members, and flipped."""
MAX_UNPACKED = 262_144
"""Size limit of the content of one layer, in bytes."""
MAX_UNPACKED_PER_MESSAGE = 1_048_576
MAX_MEMBERS = 20_000
"""Number of members that are read in all containers of a message."""
MAX_DEPTH = 64
"""Depth limit within one container."""
MAX_NESTING = 16
"""Number of containers and layers around a leaf."""

LeafType = Literal["number", "text", "bytes", "time", "uuid"]


class LimitError(ValueError):
    """Raised for data that may be valid, but is not read. The message says why."""


class Member(NamedTuple):
    """`length` bytes at `at` in a container. `name` is their path in it, without indices.

    `encoding` names a scalar or an escape, if the container tells.
    `row` is the offset of the list item that the member belongs to, if any.
    """

    name: str
    at: int
    length: int
    encoding: str = ""
    row: int | None = None


class LayerStep(NamedTuple):
    """A layer in `length` bytes at `at` of the previous step's content, or of the message."""

    layer: str
    at: int
    length: int
    context: bytes = b""


class Leaf(Value, frozen=True, kw_only=True):
    """A value without members. `name` is its path in the innermost container.

    `path` has the names of all containers, such as `body/items.price`.
    `text` is the decoded value; of binary data, it is the size and a checksum.
    `row` is equal for the leaves of one list item.
    `unread` says why the leaf may hide other values.

    `at` and `length` locate it in the message. If it has `steps`, they locate the outermost layer,
    and the leaf's own bytes are `raw`, at `inner_at` in the content of the last step.
    """

    path: str
    type: LeafType
    text: str
    row: tuple[int, ...] = ()
    steps: tuple[LayerStep, ...] = ()
    inner_at: int = 0
    raw: bytes = b""
    unread: str = ""

    def bytes_in(self, data: bytes) -> bytes:
        """Return the leaf's own bytes, given those of its message."""
        return self.raw if self.steps else data[self.at : self.at + min(self.length, LARGEST)]
