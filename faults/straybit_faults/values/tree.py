"""Read the tree of values in a message, and yield its leaves."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from zlib import crc32

from straybit_faults.about import Value, WholeMessage
from straybit_faults.values import layers
from straybit_faults.values.binary_containers import (
    binary_members,
    kafka_members,
    list_item_of,
    memberlist_members,
    protobuf_members,
)
from straybit_faults.values.leaf import (
    LARGEST,
    MAX_MEMBERS,
    MAX_NESTING,
    MAX_UNPACKED,
    MAX_UNPACKED_PER_MESSAGE,
    LayerStep,
    Leaf,
    LeafType,
    LimitError,
    Member,
)
from straybit_faults.values.pickles import pickle_members
from straybit_faults.values.protocols import about_wire
from straybit_faults.values.scalars import SCALARS, encoding_of
from straybit_faults.values.text import ESCAPES, NUMBER, is_text, unescape
from straybit_faults.values.text_containers import multipart_members, text_members
from straybit_faults.wires.kafka.records import RECORDS
from straybit_faults.wires.memberlist.envelope import COMPRESSED_PACKET, COMPRESSED_STREAM

MIN_BASE64 = 8
MIN_UNPADDED_BASE64 = 16
MIN_BINARY_BASE64 = 128
"""Lengths from which text counts as base64. Shorter binary data is a key or a checksum."""

MAX_SHORT_SIZE = 256
MAX_REMEMBERED_SHORT = 8_192
MAX_REMEMBERED_LONG = 8
"""Numbers of messages whose leaves are kept, with values up to `MAX_SHORT_SIZE` and beyond."""
MAX_REMEMBERED_PATHS = 4_096

_UNREAD = "unread: "
_DATA_URL = re.compile(rb"data:[\w/+.;=-]{0,100};base64,")
_WRAPPED_BASE64 = re.compile(rb"(?:[A-Za-z0-9+/]{60,76}+\r?\n)++[A-Za-z0-9+/=]*+(?:\r?\n)?")
_PRINTABLE = re.compile(rb"[\x20-\x7e\t\r\n]+")
_SHORT_PLAIN_TEXT = re.compile(rb"[\w.-]{1,7}|-?\d+\.\d+")
"""The most common leaves, which can be neither a layer nor a container."""
_UUID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_GENERATED_KEY = re.compile(
    r"(?<![^.])(?!sha|iso|crc|utf|x509)"
    r"(?:[A-Za-z_-]{0,6}\d{3,}|(?=[^.]{0,11}\d)[\da-f-]{12,}"
    r"|![^.]{16,}|(?=[^.]{0,60}[a-z][A-Z]+\d)[\w-]{20,})"
    r"(?![^.])"
)
"""The name of a member in an object that maps ids to their data."""


def values_in(wire: str, message: WholeMessage) -> Iterator[Leaf]:
    """Yield the leaves of all values in a message of that wire.

    The name of a member is its path without indices:
    in `{"items": [{"price": 19.99}]}`, it is `items.price`.
    """
    return leaves_of(message, list(about_wire(wire).values(message)))


def leaves_of(message: WholeMessage, values: list[Value]) -> Iterator[Leaf]:
    """Yield the leaves of these values of a message. Equal messages may share their leaves."""
    numbers = {field.name: encoding_of(field) for field in message.fields if field.is_number}
    roots = []
    size = 0
    for value in values:
        encoding = value.encoding or numbers.get(value.field, "")
        if not encoding and value.field == "target":
            encoding = "percent"
        data = message.data[value.at : value.at + min(value.length, LARGEST)]
        roots.append((value, bytes(data), encoding))
        size += len(data) + len(value.context)
    read = _read_short if size <= MAX_SHORT_SIZE else _read_long
    return iter(read(tuple(roots)))


def _read(roots: Sequence[tuple[Value, bytes, str]]) -> list[Leaf]:
    """Return the leaves of a message's values, each given with its bytes and its encoding."""
    name_counts = Counter(value.name for value, _, _ in roots)
    reader = _TreeReader()
    items: dict[str, int] = {}
    leaves = []
    for value, data, encoding in roots:
        # Values with the same name are the items of a list.
        item = list_item_of(value.field)
        row = items.setdefault(item, value.at) if item else value.at
        node = _Node(
            root=value,
            data=data,
            at=value.at,
            name=value.name,
            path=_UUID.sub("*", value.name),  # such as the field of a hash in Redis
            former=value.former or value.name,
            row=(row,) if name_counts[value.name] > 1 else (),
        )
        leaves += reader.read(node, encoding)
    return leaves


# A message is read for its credentials, its values and its unread parts, and most messages
# of a test are the same in each run.
_read_short = lru_cache(maxsize=MAX_REMEMBERED_SHORT)(_read)
_read_long = lru_cache(maxsize=MAX_REMEMBERED_LONG)(_read)


def decode(encoding: str, data: bytes) -> tuple[LeafType, str]:
    """Return the type and the text of a leaf's bytes. Raises ValueError for an invalid scalar."""
    if encoding in SCALARS:
        return SCALARS[encoding].type, SCALARS[encoding].read(data)
    if not is_text(data):
        return "bytes", f"{len(data):,} bytes with the CRC {crc32(data):08x}"
    content = unescape(encoding, data) if encoding in ESCAPES else data
    text = content.decode(errors="replace")
    return "number" if NUMBER.fullmatch(text) else "text", text


@dataclass(slots=True, kw_only=True)
class _Node:
    """The bytes `data` of a value, at `at` in the content of the last step, or in the message."""

    root: Value
    data: bytes
    at: int
    name: str
    path: str
    former: str
    row: tuple[int, ...]
    steps: tuple[LayerStep, ...] = ()
    depth: int = 0

    def leaf(self, encoding: str = "", unread: str = "") -> Leaf:
        try:
            type, text = decode(encoding, self.data)
        except ValueError:  # such as NaN
            encoding = ""
            type, text = decode("", self.data)
        at, length = self.at, len(self.data) if self.depth else self.root.length
        if self.steps:
            at, length = self.steps[0].at, self.steps[0].length
        return Leaf(
            self.name,
            self.root.field,
            at,
            length,
            encoding,
            former="" if self.former == self.name else self.former,
            path=self.path,
            type=type,
            text=text,
            row=self.row,
            steps=self.steps,
            inner_at=self.at if self.steps else 0,
            raw=self.data if self.steps else b"",
            unread=unread,
        )


class _TreeReader:
    """Reads the values of one message, which share the limits of size."""

    def __init__(self) -> None:
        self._bytes_left = MAX_UNPACKED_PER_MESSAGE
        self._members_left = MAX_MEMBERS

    def read(self, node: _Node, encoding: str) -> list[Leaf]:
        """Return the leaves of a node. Beyond a limit, it is one leaf, which is unread."""
        if not node.data:
            return []
        if encoding in SCALARS:
            return [node.leaf(encoding)]
        if encoding.startswith(_UNREAD):
            return [node.leaf(unread=encoding.removeprefix(_UNREAD))]
        try:
            leaves = self._open(node, encoding)
        except LimitError as error:
            return [node.leaf(unread=str(error))]
        return [node.leaf(encoding if encoding in ESCAPES else "")] if leaves is None else leaves

    def _open(self, node: _Node, encoding: str) -> list[Leaf] | None:
        """Return the leaves inside a node, or None if it is neither a layer nor a container."""
        if node.depth > MAX_NESTING:
            raise LimitError("it is nested too deeply")
        if encoding in ESCAPES:
            has_escapes = ESCAPES[encoding][0].search(node.data)
            return self._open(self._unpack(node, encoding) if has_escapes else node, "")
        if encoding == "protobuf":
            return self._read_members(node, protobuf_members(node.data) or None)
        if encoding:
            return self._open_declared(node, encoding.split())
        if _SHORT_PLAIN_TEXT.fullmatch(node.data):
            return None
        if compression := layers.compression_of(node.data):
            inner = self._try_unpack(node, compression)
            return None if inner is None else self.read(inner, "")
        leaves = self._open_container(node)
        return self._open_base64(node) if leaves is None else leaves

    def _open_container(self, node: _Node) -> list[Leaf] | None:
        data = node.data
        members: Iterable[Member] | None = multipart_members(data) or pickle_members(data)
        if members is None and not is_text(data):
            members = binary_members(data)
        if members is not None:
            return self._read_members(node, members)
        return self._read_members(node, text_members(data), is_released=not node.depth)

    def _open_declared(self, node: _Node, names: list[str]) -> list[Leaf] | None:
        if names in ([COMPRESSED_PACKET], [COMPRESSED_STREAM]):
            return self._open_memberlist(node, names[0])
        context = node.root.context
        for name in names:
            if name == RECORDS:
                # Clients compress a batch only if that pays, so paths must not depend on it.
                return self._read_members(replace(node, path=""), kafka_members(node.data))
            layer = "zlib" if name == "deflate" and layers.compression_of(node.data) else name
            inner = self._try_unpack(node, layer, context)
            if inner is None:
                raise LimitError(f"it is not valid {name}")
            node = inner
            if name == "mask":
                context = context[layers.MASK_SIZE :]
        return self.read(node, "")

    def _open_memberlist(self, node: _Node, encoding: str) -> list[Leaf] | None:
        inner = self._try_unpack(node, "lzw")
        if inner is None:
            raise LimitError("it is not valid lzw")
        return self._read_members(inner, memberlist_members(encoding, inner.data))

    def _open_base64(self, node: _Node) -> list[Leaf] | None:
        if prefix := _DATA_URL.match(node.data):
            rest = node.data[prefix.end() :]
            node = replace(node, data=rest, at=node.at + prefix.end(), depth=node.depth + 1)
        if len(node.data) < MIN_BASE64:
            return None
        if _WRAPPED_BASE64.fullmatch(node.data):
            node = self._unpack(node, "lines")
        alphabet = layers.base64_alphabet(node.data)
        # Many words and ids are valid base64, so the content has to show that it is meant.
        is_long = len(node.data) >= MIN_UNPADDED_BASE64 or node.data.endswith(b"=")
        has_both_cases = node.data not in (node.data.lower(), node.data.upper())
        if alphabet is None or not (prefix or is_long or has_both_cases):
            return None
        inner = self._try_unpack(node, "base64", alphabet)
        if inner is None:
            return None

        is_file = len(node.data) >= MIN_BINARY_BASE64 and has_both_cases
        if prefix or is_file or (is_long and _PRINTABLE.fullmatch(inner.data)):
            return self.read(inner, "")
        return self._open(inner, "") if has_both_cases else None

    def _read_members(
        self, node: _Node, members: Iterable[Member] | None, *, is_released: bool = False
    ) -> list[Leaf] | None:
        """`is_released` means that version 0.3 read this container, too."""
        if members is None:
            return None
        leaves = []
        for member in members:
            self._members_left -= 1
            if self._members_left < 0:
                raise LimitError("it has too many members")
            child = _Node(
                root=node.root,
                data=node.data[member.at : member.at + member.length],
                at=node.at + member.at,
                name=member.name or node.name,
                path=_path_of(node.path, member.name),
                former=member.name if is_released and member.name else node.former,
                row=node.row if member.row is None else (*node.row, node.at + member.row),
                steps=node.steps,
                depth=node.depth + 1,
            )
            leaves += self.read(child, member.encoding)
        return leaves

    def _try_unpack(self, node: _Node, layer: str, context: bytes = b"") -> _Node | None:
        """Return the content of a layer, or None if it is not valid. Raises LimitError."""
        try:
            inner = self._unpack(node, layer, context)
        except LimitError:
            raise
        except ValueError:
            return None
        return inner if inner.data else None

    def _unpack(self, node: _Node, layer: str, context: bytes = b"") -> _Node:
        if self._bytes_left <= 0:
            raise LimitError(f"it unpacks to more than {MAX_UNPACKED_PER_MESSAGE // 1024} KiB")
        step = LayerStep(layer, node.at, len(node.data), context)
        try:
            content = layers.unpack(step, node.data).content
        except LimitError:
            self._bytes_left -= MAX_UNPACKED
            raise
        self._bytes_left -= len(content)
        return replace(node, data=content, at=0, steps=(*node.steps, step), depth=node.depth + 1)


@lru_cache(maxsize=MAX_REMEMBERED_PATHS)
def _path_of(parent: str, name: str) -> str:
    """Return the path of a member, with `*` for each id, so that it is the same in every run."""
    if not name:
        return parent
    general = _GENERATED_KEY.sub("*", name)
    return f"{parent}/{general}" if parent else general
