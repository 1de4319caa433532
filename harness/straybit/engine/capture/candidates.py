"""Messages that can be flipped, the values in them, and planned flips.

This module does no I/O.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

import msgspec

from straybit.engine.capture.long_bodies import unrecorded_bytes
from straybit.engine.capture.messages import CapturedMessage
from straybit_faults.flip import FieldAim, Flip, Link, ToxicAim
from straybit_faults.identity import split_action
from straybit_faults.values import Leaf, about_wire, leaf_at, plausible_bits, values_in
from straybit_faults.wire import Direction, Field

ValueKey = tuple[str, str, Direction, str]
"""Identifies a value across tests: its link, kind of message, direction and name."""

ENCRYPTED = "encrypted data"
"""The name of the only value in an encrypted message."""


class MovingValue(msgspec.Struct, frozen=True):
    """A value that is not at the same bits in each run.

    `occurrence` counts the values with its path in all messages of the kind.
    `varies` means that the value itself differs between runs, not just its position.
    """

    leaf: Leaf
    occurrence: int
    varies: bool = False


class PathAim(msgspec.Struct, frozen=True):
    """A `MovingValue`, and which of its plausible flips the proxy chooses when it passes."""

    path: str
    occurrence: int
    choice: int
    varies: bool = False


class PlannedFlip(msgspec.Struct, frozen=True, kw_only=True):
    """One bit of one message of one test.

    The message is number `ordinal` of its `kind` in that direction over `link` while `test` runs.
    `bit` counts from the start of `field`. `value` names the value that contains the bit,
    such as `price`.
    With `by_path`, the receipt names the bit, and `bit` is merely one of that value's bits
    in the last baseline run.
    """

    test: str
    link: str
    direction: Direction
    wire: str
    message: str
    kind: str
    ordinal: int
    field: str
    bit: int
    control: bool = False
    value: str = ""
    by_path: PathAim | None = None

    @property
    def value_key(self) -> ValueKey:
        """Identifies the value."""
        return (self.link, self.kind, self.direction, self.value)

    @property
    def is_encrypted(self) -> bool:
        """Whether TLS protects the message.

        A connection may start without TLS, as in PostgreSQL.
        """
        return self.message in about_wire(self.wire).opaque

    @property
    def message_key(self) -> tuple[str, ...]:
        """Identifies the message; see `Candidate.key`."""
        return (self.test, self.link, self.direction, self.message, self.kind, str(self.ordinal))

    @property
    def flip(self) -> Flip:
        """The flip without the test; its text form is a flip id."""
        identity = None if self.kind == self.message else self.kind
        link = Link.parse(self.link)
        if self.by_path is None:
            aim = FieldAim(self.message, self.ordinal, self.field, (self.bit,), identity=identity)
            return Flip(link, self.direction, aim, self.control)
        attributes = {
            "choice": str(self.by_path.choice),
            "message": self.message,
            "ordinal": str(self.by_path.occurrence),
            "path": self.by_path.path,
        }
        if identity is not None:
            attributes["identity"] = identity
        toxic = ToxicAim("bitflip", tuple(sorted(attributes.items())))
        return Flip(link, self.direction, toxic, self.control)


class Candidate(msgspec.Struct, frozen=True, kw_only=True):
    """A message that every baseline run of `test` sends, as it was in the last of these runs.

    `values` are the parts of it that are worth flipping at fixed bits, and `moving` by path.
    `earlier` counts, for each path in the message, the values in earlier messages of the kind.
    It lacks the paths whose count is not known to be the same in each run.
    """

    test: str
    kind: str
    ordinal: int
    sent: CapturedMessage
    values: tuple[Leaf, ...] = ()
    moving: tuple[MovingValue, ...] = ()
    earlier: dict[str, int] = {}

    @property
    def all_values(self) -> tuple[Leaf, ...]:
        """The values that are worth flipping, however they are aimed at."""
        return (*self.values, *(value.leaf for value in self.moving))

    @property
    def row(self) -> tuple[str, str, Direction]:
        """Identifies the row of the report in which the message is counted."""
        return (self.sent.link, self.kind, self.sent.direction)

    @property
    def key(self) -> tuple[str, ...]:
        """Identifies the message; see `PlannedFlip.message_key`."""
        return (
            self.test,
            self.sent.link,
            self.sent.direction,
            self.sent.kind,
            self.kind,
            str(self.ordinal),
        )

    def flip_at(self, field: str, bit: int, value: str, *, control: bool) -> PlannedFlip:
        """Return the flip of a bit in this message."""
        return PlannedFlip(
            test=self.test,
            link=self.sent.link,
            direction=self.sent.direction,
            wire=self.sent.wire,
            message=self.sent.kind,
            kind=self.kind,
            ordinal=self.ordinal,
            field=field,
            bit=bit,
            control=control,
            value=value,
        )

    def flip_by_path(
        self, value: MovingValue, choice: int, bit: int, *, control: bool
    ) -> PlannedFlip:
        """Return a flip in a value of this message. `bit` is one of its bits in `sent`."""
        leaf = value.leaf
        planned = self.flip_at(leaf.field, bit, leaf.name, control=control)
        aim = PathAim(leaf.path, value.occurrence, choice, value.varies)
        return msgspec.structs.replace(planned, by_path=aim)


def planned_flips_of(flip: Flip, targets: Sequence[Candidate]) -> Iterator[PlannedFlip]:
    """Yield `flip` once for every test that sends the message at which it is aimed."""
    planned = list(_planned_in(flip, targets))
    yield from planned or _planned_in(flip, list(_without_actions(targets)))


def _without_actions(targets: Sequence[Candidate]) -> Iterator[Candidate]:
    """Yield the calls that have an action, named and counted as in flip ids of version 0.4."""
    groups: dict[tuple[str, ...], list[Candidate]] = defaultdict(list)
    for target in targets:
        kind, action = split_action(target.kind)
        if action:
            groups[kind, target.test, target.sent.link, target.sent.kind].append(target)
    for (kind, *_), group in groups.items():
        counts = Counter[str]()
        for ordinal, target in enumerate(sorted(group, key=lambda target: target.sent.at)):
            earlier = {path: counts[path] for path in target.earlier}
            yield msgspec.structs.replace(target, kind=kind, ordinal=ordinal, earlier=earlier)
            counts.update(leaf.path for leaf in data_in(target.sent))


def _planned_in(flip: Flip, targets: Sequence[Candidate]) -> Iterator[PlannedFlip]:
    if isinstance(flip.aim, ToxicAim):
        yield from _planned_by_path(flip, dict(flip.aim.attributes), targets)
    if not isinstance(flip.aim, FieldAim):
        return
    field_name = flip.aim.field
    bit = flip.aim.bits[0]
    for candidate in targets:
        planned = candidate.flip_at(field_name, bit, "", control=flip.control)
        field = candidate.sent.field(field_name)
        if planned.flip != flip or field is None:
            continue
        if bit < 8 * candidate.sent.size_of(field):
            value = value_at(candidate.sent, field_name, bit)
            yield msgspec.structs.replace(planned, value=value)
        elif bit // 8 in unrecorded_bytes(candidate.sent, field_name):
            yield msgspec.structs.replace(planned, value=field_name)


def _planned_by_path(
    flip: Flip, attributes: Mapping[str, str], targets: Sequence[Candidate]
) -> Iterator[PlannedFlip]:
    try:
        path = attributes["path"]
        occurrence = int(attributes["ordinal"])
        choice = int(attributes["choice"])
    except (KeyError, ValueError):
        return
    for candidate in targets:
        if path not in candidate.earlier:
            continue
        # A random value may happen to be the same in these baseline runs, or look like a counter.
        # So search all values, and assume that it varies unless it is known to move only.
        leaves = [leaf for leaf in data_in(candidate.sent) if leaf.path == path]
        index = occurrence - candidate.earlier[path]
        if not 0 <= index < len(leaves):
            continue
        leaf = leaves[index]
        varies = MovingValue(leaf, occurrence, varies=False) not in candidate.moving
        value = MovingValue(leaf, occurrence, varies)
        bit = next(iter(plausible_bits(candidate.sent, leaf)), 0)
        planned = candidate.flip_by_path(value, choice, bit, control=flip.control)
        if planned.flip == flip:
            yield planned


def value_at(
    message: CapturedMessage, field: str, bit: int, values: Iterable[Leaf] | None = None
) -> str:
    """Return the name of the value that contains a bit of `field`, or an empty string.

    Search `values`, by default all values of the message.
    """
    located = message.field(field)
    field_start = 0 if located is None else located.at
    offset = field_start + bit // 8
    if values is None:
        values = data_in(message)
    for value in values:
        if value.field != field or not value.at <= offset < value.at + value.length:
            continue
        if not value.steps:
            return value.name
        changed = leaf_at(message.wire, message, field, bit)  # several values may share the bytes
        return "" if changed is None else changed.name
    return ""


def data_in(message: CapturedMessage) -> Iterator[Leaf]:
    """Yield the values in a message. Encrypted content is one value."""
    if message.kind not in about_wire(message.wire).opaque:
        yield from values_in(message.wire, message)
    elif message.fields:
        yield encrypted_data(message, message.fields[-1])


def encrypted_data(message: CapturedMessage, field: Field) -> Leaf:
    """Return everything from the start of a field as one value."""
    length = len(message.data) - field.at
    return Leaf(ENCRYPTED, field.name, field.at, length, path=field.name, type="bytes", text="")
