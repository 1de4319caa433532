"""Choose the bits to flip, and their order, from the seed and the messages of unharmed runs.

Pure.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Iterator, Sequence

import msgspec

from straybit.capture.messages import CapturedMessage
from straybit_faults.about import Value
from straybit_faults.flip import FieldAim, Flip, Link
from straybit_faults.values import about_wire, plausible_bits, values_in
from straybit_faults.wire import Direction

ValueKey = tuple[str, str, Direction, str]
"""A link, a kind of message, its direction, and the name of a value in it,
whichever test sends it.
"""

ENCRYPTED = "encrypted data"
"""The name of whatever TLS carries."""

MAX_PLACES = 100
"""Maximum number of places of one value that are flipped, such as the prices in a long list."""

MAX_BITS = 10
"""Maximum number of bits that are flipped in each place."""


class PlannedFlip(msgspec.Struct, frozen=True, kw_only=True):
    """One bit of one message of one test.

    The message is number `ordinal` of its `kind` in that direction over `link` while `test` runs.
    `bit` is the number of the bit in `field`, and `value` is the name of the value that has it,
    such as `price`.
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
        aim = FieldAim(self.message, self.ordinal, self.field, (self.bit,), identity=identity)
        return Flip(Link.parse(self.link), self.direction, aim, self.control)


class Candidate(msgspec.Struct, frozen=True, kw_only=True):
    """A message that every unharmed run of `test` sends, as it was in the last of these runs.

    `values` has the data in it that is worth a flip.
    """

    test: str
    kind: str
    ordinal: int
    sent: CapturedMessage
    values: tuple[Value, ...] = ()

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

    def shot_at(self, field: str, bit: int, value: str, *, control: bool) -> PlannedFlip:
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


def shots_of(flip: Flip, targets: Sequence[Candidate]) -> Iterator[PlannedFlip]:
    """Yield that flip for every test that sends such a message."""
    if isinstance(flip.aim, FieldAim):
        name, bit = flip.aim.field, flip.aim.bits[0]
        for target in targets:
            shot, field = (
                target.shot_at(name, bit, "", control=flip.control),
                target.sent.field(name),
            )
            if shot.flip == flip and field is not None and bit < 8 * target.sent.size_of(field):
                yield msgspec.structs.replace(shot, value=value_at(target.sent, name, bit))


def value_at(
    sent: CapturedMessage, field: str, bit: int, values: Iterable[Value] | None = None
) -> str:
    """Return the name of the value that has this bit, or an empty string.

    By default, search the whole message.
    """
    start = next((one.at for one in sent.fields if one.name == field), 0)
    place = start + bit // 8
    every = data_in(sent) if values is None else values
    found = (one for one in every if one.field == field and one.at <= place < one.at + one.length)
    return next((one.name for one in found), "")


def data_in(sent: CapturedMessage) -> Iterator[Value]:
    """Yield the values in a message. Encrypted content is one value."""
    if sent.kind not in about_wire(sent.wire).opaque:
        yield from values_in(sent.wire, sent)
    elif sent.fields:
        last = sent.fields[-1]
        yield Value(ENCRYPTED, last.name, last.at, len(sent.data) - last.at)


def draw(
    targets: Sequence[Candidate],
    seed: int,
    *,
    is_settled: Callable[[ValueKey], bool] = lambda _: False,
    control: bool = False,
) -> Iterator[PlannedFlip]:
    """Yield a plausible flip in each value,
    in random order, then another in each that is not settled yet, and so on.

    This ends when all values are settled, or all their plausible bits were flipped.
    """
    chance = random.Random(seed)
    places: dict[ValueKey, list[tuple[Candidate, Value]]] = {}
    for target in sorted(targets, key=lambda one: one.key):
        for value in target.values:
            places.setdefault((*target.row, value.name), []).append((target, value))
    rest = {
        key: _bits(chance.sample(found, min(len(found), MAX_PLACES)), chance)
        for key, found in sorted(places.items())
    }
    while rest:
        for key in chance.sample(list(rest), len(rest)):
            found = None if is_settled(key) else next(rest[key], None)
            if found is None:
                del rest[key]
                continue
            target, value, bit = found
            yield target.shot_at(value.field, bit, value.name, control=control)


def _bits(
    places: Sequence[tuple[Candidate, Value]], chance: random.Random
) -> Iterator[tuple[Candidate, Value, int]]:
    """Yield plausible bits of a value:
    one in each of its places, then another in each, and so on.
    """
    rest: list[tuple[Candidate, Value, list[int]]] = []
    for target, value in places:
        every = list(plausible_bits(target.sent, value))
        bits = chance.sample(every, min(len(every), MAX_BITS))
        if bits:
            yield target, value, bits.pop()
            rest.append((target, value, bits))
    for number in range(MAX_BITS):
        yield from (
            (target, value, bits[number]) for target, value, bits in rest if number < len(bits)
        )
