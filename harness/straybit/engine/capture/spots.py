"""Where one kind of message can be flipped, and which bits to try there; pure.

A *field* is any part that the wire names. A *spot* is a value whose flip leaves it well-formed.
"""

from __future__ import annotations

import random
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import zip_longest

import msgspec

from straybit.engine.capture.messages import CapturedMessage
from straybit_faults.about import drop_namesakes
from straybit_faults.values import Leaf, plausible_bits, values_in
from straybit_faults.wire import Field, FieldClass, Form
from straybit_faults.wires import find_wire

JUMP_BITS = 6
"""A flip this far above the highest bit of a counter makes a number that it would not reach."""
MAX_LENGTH_BITS = 12
"""Number of low bits that may be flipped in a length field.

Higher bits could make a server allocate a huge buffer.
"""
MAX_OPEN_BYTES = 64
"""Number of leading bytes that may be flipped in a field of unknown length."""


def sized_fields(fields: Iterable[Field], size: int) -> list[Field]:
    """Return the non-empty fields of a message of `size` bytes. An open one extends to its end."""
    sized = []
    for field in fields:
        length = size - field.at if field.length is None else field.length
        if length > 0:
            sized.append(msgspec.structs.replace(field, length=length))
    return sized


def leaf_fields(message: CapturedMessage) -> Iterator[Field]:
    """Yield the non-empty leaf fields. An open one gets `MAX_OPEN_BYTES`, the same in every run."""
    for field, following in zip_longest(message.fields, message.fields[1:]):
        length = MAX_OPEN_BYTES if field.length is None else field.length
        contains_others = following is not None and following.at == field.at
        if length and not contains_others:
            yield msgspec.structs.replace(field, length=length)


def common_fields(layouts: Sequence[Iterable[Field]]) -> list[Field]:
    """Return the fields that most of these messages have, each with its smallest size."""
    occurrences: dict[str, list[Field]] = defaultdict(list)
    for layout in layouts:
        for field in layout:
            occurrences[field.name].append(field)
    return [
        min(fields, key=lambda field: field.length or 0)
        for fields in occurrences.values()
        if 2 * len(fields) > len(layouts)
    ]


def nonzero_fields(samples: Iterable[CapturedMessage]) -> set[str]:
    """Return the names of the fields that are not always zero."""
    names = set()
    for sample in samples:
        for field in sample.fields:
            value = sample.data[field.at :][: field.length]
            if any(value):
                names.add(field.name)
    return names


def order_bits(field: Field, rng: random.Random) -> list[int]:
    """Return the bits of a field in the order in which they are tried.

    For a number, start with a high bit, which changes the value a lot.
    Then try a low bit, which leaves the value nearly right.
    """
    size = 7 if field.form is Form.VARINT else 8 * (field.length or 0)
    if field.is_number:
        if field.cls is FieldClass.LENGTH:
            size = min(size, MAX_LENGTH_BITS)
        first = rng.choice(range(size * 2 // 3 + 1, size))
        second = rng.choice(range(2))
    else:
        first = rng.choice(range(3))  # the first character stays plausible
        second = rng.choice(range(size // 2, size))
    rest = rng.sample(range(size), size)
    return list(dict.fromkeys([first, second, *rest]))


def plausible_flips(message: CapturedMessage) -> Iterator[tuple[str, int]]:
    """Yield a field and one of its bits for each value that a flip can leave plausible."""
    for value in values_in(message.wire, message):
        if bits := list(plausible_bits(message, value)):
            yield value.field, bits[len(bits) // 2]


@dataclass(frozen=True)
class SpotSample:
    """A value in one message: a `leaf` in a field, or else the whole field."""

    message: CapturedMessage
    field: Field
    leaf: Leaf | None = None

    @property
    def path(self) -> str:
        """The name by which a flip finds it."""
        return self.field.name if self.leaf is None else self.leaf.path

    @property
    def content(self) -> bytes:
        """Its bytes, without any compression."""
        if self.leaf is None:
            return self.message.content_of(self.field.name)
        return self.leaf.bytes_in(self.message.data)


@dataclass(frozen=True)
class Spot:
    """A value that messages of one kind have. `is_common` means that most of them do."""

    samples: Sequence[SpotSample]
    is_common: bool

    @property
    def latest(self) -> SpotSample:
        """The value in the last message that had it."""
        return self.samples[-1]

    def jump_bit(self) -> int:
        """Return the bit of a number that makes it much larger, or 0 if it has no room for that.

        The highest bit is spared, because it may be a sign or a mark of the format.
        """
        used = max(int.from_bytes(sample.content).bit_length() for sample in self.samples)
        highest = min(8 * len(sample.content) for sample in self.samples) - 2
        return min(used + JUMP_BITS, highest) if used <= highest else 0


def find_spots(messages: Sequence[CapturedMessage]) -> list[Spot]:
    """Return the spots of these messages, in the order in which they were first seen."""
    by_path: dict[str, list[SpotSample]] = defaultdict(list)
    for message in messages:
        samples = {sample.path: sample for sample in _samples_in(message)}
        for path, sample in samples.items():
            by_path[path].append(sample)
    return [Spot(samples, 2 * len(samples) > len(messages)) for samples in by_path.values()]


def _samples_in(message: CapturedMessage) -> Iterator[SpotSample]:
    leaves: dict[str, list[Leaf]] = defaultdict(list)
    for leaf in values_in(message.wire, message):
        leaves[leaf.field].append(leaf)
    for field in drop_namesakes(message.fields):
        is_counter = field.cls is FieldClass.PAYLOAD and field.number and field.form is None
        if field.length and (is_counter or field.cls is FieldClass.ADDRESS):
            yield SpotSample(message, field)
        else:
            yield from (SpotSample(message, field, leaf) for leaf in leaves[field.name])


def bare_name(path: str) -> str:
    """Return a value's own name, without owners and indices: `name` for `body/node-1.name`."""
    parts = [part for part in re.split(r"[./]", path) if part and not part.isdecimal()]
    return parts[-1] if parts else path


def identity_pattern(message: CapturedMessage) -> str | None:
    """Return a pattern such as `PUT *`. The rest of an identity may differ in each run."""
    if find_wire(message.wire).identity is None or message.identity == message.kind:
        return None
    first_word, space, _ = message.identity.partition(" ")
    return f"{first_word} *" if space else first_word
