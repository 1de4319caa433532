"""The spots in one kind of message where a flip leaves it well-formed; pure."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from straybit.capture.messages import CapturedMessage
from straybit_faults.about import drop_namesakes
from straybit_faults.values import Leaf, values_in
from straybit_faults.wire import Field, FieldClass
from straybit_faults.wires import find_wire

JUMP_BITS = 6
"""A flip this far above the highest bit of a counter makes a number that it would not reach."""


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
